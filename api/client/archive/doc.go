// Package archive records a directory or the lines of a log in a few transactions, and verifies
// them. The chain gets only the salted root of each batch of files or lines. Names, hashes and lines
// stay in a receipt file, which cannot be made again if it is lost.
//
//   - [Record] records a directory as an archive. [RecordVersion] does so only if the directory has
//     changed, and keeps the receipt files in a folder.
//   - [RecordLog] records a log from a file, and [RecordLines] from a stream.
//   - [Verify] compares a directory, a log or one file with its receipt file. It asks no node.
//   - [Extract] returns the proof of one item, and [Erase] removes items from a receipt file.
//
// The functions that record take a [Sender], such as a *client.Sender. Package api/client/job adds
// what needs further answers of a node: subjects, withdrawals, and whether a log goes on.
// docs/archives.md, docs/logs.md and docs/verifying.md are the manual.
package archive
