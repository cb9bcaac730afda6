// Package record has the forms of records, and the verdict on a receipt. It uses no network, disk
// or clock. docs/verdicts.md says what a verdict claims.
//
// # Forms
//
// A record is a transaction that carries data. Its data is a text, a [File], or the root of a
// [Batch] of files or lines, with or without a subject. [HashFile] describes a file, and [Parse]
// reads the data of a record.
//
// # Verdicts
//
// [Verify] checks the receipt of one record. [Options] say what you trust, such as the genesis file,
// and what you demand, such as the file or its sender.
//
//	verdict := record.Verify(receipt, record.Options{Genesis: rules, File: &file})
//
// Only the result [Valid] proves a record. [Verdict.Code] says why a verdict has its result, and only
// [CodeValid] has no reservation. Decide by these two, because the sentences may change.
//
// [VerifyBatch] checks the receipt file of an archive or a log, or the proof of one item. [BatchReader]
// and [BatchWriter] read and write receipt files. Most programs call Verify of package api/client/job
// instead, which takes every kind of receipt, opens the files, and can ask a node.
package record
