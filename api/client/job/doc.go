// Package job does what the commands of lp2pnode do, for Go programs: it records files, texts,
// directories and logs, verifies every kind of receipt, withdraws records, sends orders and counts
// votes. The commands call these functions, so both give the same results.
//
// Start with [Record] and [Verify]. Package client has the single requests below them, and package
// record the forms of records and the codes of a verdict.
package job
