// Package follower records a log through its rotations. The catalog knows the rotated files by their
// content and says which one comes next, the tail reads that file while it grows, and the series signs
// how the logs follow each other (protocol §9.10).
package follower
