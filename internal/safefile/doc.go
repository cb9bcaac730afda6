// Package safefile writes files so that, after a crash, each has all of its new content or none.
//
//   - [Write] makes a file that a user asks for, such as a key or a receipt. It never replaces one.
//   - [Replace] changes a file that belongs to the program.
//   - [Locked] is a file that one program at a time appends to, or rewrites.
//   - [Retry] waits for a file that another program has open.
//
// What root writes gets the owner of its directory. The package does not import the database, so
// that programs with only the client stay small. Package datadir has the functions for a vfs.FS.
package safefile
