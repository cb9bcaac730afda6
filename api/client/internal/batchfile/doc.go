// Package batchfile writes receipt files. A [File] is locked while it receives salted items, batches and
// receipts, and a [Batcher] records the lines of one log in it once in each block interval. Package archive
// offers this to users, and package follower carries it across the rotations of a log.
package batchfile
