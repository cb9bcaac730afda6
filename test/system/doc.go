// Package system holds the tests and benchmarks that run lp2pnode as real processes. They
// build the program instead of importing it, so Go's test cache does not notice a change to
// it: always run them with -count=1.
//
// The API of this package may change in any release.
package system
