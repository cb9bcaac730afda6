// Package client calls the HTTP API of a node. It has the types of the API's JSON and a Go client.
// Programs that use it do not include a node. docs/develop.md is the manual.
//
//	node := client.New("http://127.0.0.1:9471").UseLocalToken("")
//	sender := client.NewSender(node, key, client.SenderConfig{})
//	receipt, err := sender.RecordFile(ctx, "report.pdf")
//
// Package api/client/job has the whole jobs of the commands, such as recording a directory or
// verifying any kind of receipt.
//
// # Recording
//
// A [Sender] signs with one key, and handles nonces, fees and retries. Share one between your
// goroutines, and it sends several of their transactions in one request.
//
//   - [Sender.Record] records a text, and [Sender.RecordFile] a file. Both return the receipt.
//   - [Sender.Send] sends many records or payments, with a result for each. With
//     [SendOptions.Receipt], it gets their receipts in the same wait.
//   - To continue after a crash, set [SenderConfig.Dir], and use RecordFile or [SendOptions.Once].
//   - If an error matches [ErrUndecided], the call may still take effect. [Sender.Resume] finishes it.
//   - [Client.Stuck] reports a transaction that blocks leave out, and [Sender.Replace] raises its fee.
//   - [Client.Budget] and [Budget.Wait] say how long records without a fee will wait.
//
// # Reading
//
//   - [Client.FindRecords] and [Client.RecordPages] find the records of a file or a subject.
//   - [Client.WaitForReceipt] gets a receipt later, and [Client.ReceiptAt] one that leads to a certain block.
//   - [Client.Events] follows the chain.
//
// The client verifies every hash that it can compute, and the certificate of each receipt. Blocks, receipts
// and events that do not match are errors. To outlive a node, give [New] several addresses.
// If the node demands a token, set [Client.Token] or call [Client.UseLocalToken].
//
// # Errors and waiting
//
// Errors have codes ([CodeOf]). The calls that wait go on after an error that may pass ([MayPass]),
// and [Client.Diagnose] says why a wait takes long. The other calls repeat a request only if a proxy
// limits requests. With [KeepTrying], reads also outlast a restart of a node behind a proxy. No call
// sends a request before the time that a proxy has named in Retry-After.
//
// No error has the password of the URL. For your own messages, use [Client.Redacted].
package client
