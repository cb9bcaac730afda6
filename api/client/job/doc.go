// Package job does what the commands of lp2pnode do, for Go programs. The commands call these
// functions, so both give the same results. Start with [Record] and [Verify].
//
//   - [Record] records a text, files, a directory as an archive, or a log, and writes the receipt.
//   - [Verify] returns the verdict on every kind of receipt, with or without a node.
//   - [Withdraw] records that a record no longer holds.
//   - [Order] sends a vote or a change of a writer, and [Count] counts open votes.
//
// A job that writes needs a [client.Client] and a [Sender]. Give the sender the directory of
// [OutboxDir]. Your program then shares the outbox of the command, and can repeat a job after a crash.
//
//	outbox, err := job.OutboxDir("")
//	sender := client.NewSender(node, key, client.SenderConfig{Dir: outbox})
//	result, err := job.Record(ctx, node, sender, job.RecordOptions{Path: "report.pdf", Receipt: "report.json"})
//
// If a job refuses or fails for a reason of its own, the error is an [*Error] with a [Code].
// Package client has the single requests below the jobs, and package record the codes of a verdict.
package job
