package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/newfile"
)

func newRecord(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "record [FILE]",
		Short: "Record the name, size and SHA-256 of a file, or a text.",
		Long: `Record the name, size and SHA-256 of a file in the chain, or with --text a text. Everybody
can read a record, and nobody can remove it. If FILE is a directory, the command records each
file in it and below it.

With --receipt the command waits until the record has 6 confirmations, or is final on a chain
with validators. Then it writes a receipt, which proves the record to people without a node. If you interrupt it, the record stays.` + aboutSending,
		Example: "  lp2pnode record report.pdf --receipt report.json\n  lp2pnode record archive\n  lp2pnode record --text 'experiment 7: 23.5 °C'",
	}
	text := cmd.Flags().String("text", "", "Record this `TEXT` and no file.")
	embed := cmd.Flags().Bool("embed", false, "Record the content of the file too.")
	receipt := cmd.Flags().String("receipt", "", "Wait for confirmation, and write the receipt to this new `FILE`.")
	return c.withSender(cmd, func(ctx context.Context, s *sender, args []string) error {
		r, file := recorder{c, s, *embed, *receipt}, first(args)
		info, err := os.Stat(file)
		switch {
		case (*text == "") == (file == ""):
			return usagef("want either FILE or --text TEXT; see lp2pnode record --help")
		case file == "" && r.embed:
			return usagef("--embed is only for a file")
		case file == "":
			return r.recordOne(ctx, *text, "")
		case err == nil && info.IsDir():
			return r.recordAll(ctx, file)
		}
		data, err := recordFile(file, r.embed)
		if errors.Is(err, fs.ErrNotExist) {
			return usagef("%w (to record a text, pass --text %s)", err, shellQuote(file))
		} else if err != nil {
			return asUsage(err)
		}
		return r.recordOne(ctx, data, file)
	})
}

// recorder is the record command.
type recorder struct {
	*cli
	*sender
	embed   bool   // --embed
	receipt string // --receipt
}

// recordOne records a text, or the data about a file.
func (r *recorder) recordOne(ctx context.Context, data, file string) error {
	if r.receipt != "" {
		if err := newfile.Check(r.receipt); err != nil {
			return usagef("--receipt: %w", err)
		}
	}
	tx, err := r.send(ctx, chain.Transaction{Data: data})
	if r.embed && problemOf(err).Rule == string(chain.RuleData) {
		return fmt.Errorf("%s is too large for this chain: %w (leave out --embed)", file, err)
	}
	if err != nil || r.receipt == "" {
		return r.showSent(tx, err)
	}
	if !r.json {
		if err := show(r.cli, printSent)(tx, nil); err != nil {
			return err
		}
	}
	if tx.Receipt, err = newWaiter(r.cli, r.node, tx.ID).writeReceipt(ctx, r.receipt); err != nil {
		fmt.Fprintf(r.err, "The record is sent, but there is no receipt yet. To get it later:\n\n    lp2pnode receipt %s --out %s\n\n", tx.ID, shellQuote(r.receipt))
		return err
	}
	tx.Receipt.recorded = file
	return show(r.cli, func(out *printer, tx *sent) { printReceiptFile(out, tx.Receipt) })(tx, nil)
}

// recordedFile is the JSON of a file of a directory that was recorded.
type recordedFile struct {
	File string     `json:"file"`
	ID   chain.Hash `json:"id"` // of the transaction
}

// recordAll records the files of a directory. If more wait for a block than the node takes, it
// goes on after the next one.
func (r *recorder) recordAll(ctx context.Context, dir string) error {
	if r.receipt != "" {
		return usagef("--receipt is for one file: record the directory without it, and pass the id of a record to lp2pnode receipt")
	}
	var files []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		return asUsage(err)
	}
	if len(files) == 0 {
		return usagef("%s has no files", dir)
	}
	var t chain.Transaction
	if err := r.prepare(ctx, &t); err != nil {
		return err
	}
	done := []recordedFile{}
	for err == nil && len(done) < len(files) {
		before := len(done)
		done, err = r.recordSome(ctx, t, files, done)
		if problemOf(err).Status == http.StatusTooManyRequests && len(done) > before {
			_, err = newWaiter(r.cli, r.node, done[len(done)-1].ID).wait(ctx, 1, waitText(1))
		}
	}
	if err != nil {
		err = fmt.Errorf("%d of %s are recorded: %w", len(done), count(len(files), "file"), r.explainBalance(ctx, err))
	}
	return errors.Join(show(r.cli, printRecorded)(done, nil), err)
}

// Limits of one request of recordSome.
const (
	maxBatch      = 1000
	maxBatchBytes = 4 << 20
)

// recordSome records the next files in one request, and adds them to done. The error is about
// the first one that the node refused.
func (r *recorder) recordSome(ctx context.Context, t chain.Transaction, files []string, done []recordedFile) (_ []recordedFile, err error) {
	if t.Nonce, err = r.nextNonce(ctx); err != nil {
		return done, err
	}
	var txs []*chain.Transaction
	for size := 0; len(txs) < maxBatch && size < maxBatchBytes && len(done)+len(txs) < len(files); t.Nonce++ {
		if t.Data, err = recordFile(files[len(done)+len(txs)], r.embed); err != nil {
			return done, err
		}
		tx, err := r.sign(ctx, t)
		if err != nil {
			return done, err
		}
		txs, size = append(txs, tx), size+len(tx.Raw())
	}
	outcomes, err := r.node.SubmitAll(ctx, txs)
	if err != nil {
		return done, err
	}
	for i, outcome := range outcomes {
		if outcome.Problem != nil {
			return done, fmt.Errorf("%s: %w", files[len(done)], outcome.Problem)
		}
		done = append(done, recordedFile{files[len(done)], txs[i].ID()})
	}
	return done, nil
}

func printRecorded(out *printer, done []recordedFile) {
	for _, f := range done {
		out.row(f.ID, f.File)
	}
}

// fileRecord is the data of a transaction that records a file, as canonical JSON
// (protocol §1). Text or Base64 is the content, if it is recorded too.
type fileRecord struct {
	Base64 string     `json:"base64,omitzero"` // standard, padded
	Name   string     `json:"name"`            // without directories
	SHA256 chain.Hash `json:"sha256"`          // of the content
	Size   uint64     `json:"size"`            // of the content, in bytes
	Text   string     `json:"text,omitzero"`
}

// maxEmbedBytes bounds a file that is recorded with its content: no chain takes more.
const maxEmbedBytes = 8 << 20

// recordFile returns the record of a file, with its content if embed is true.
func recordFile(path string, embed bool) (string, error) {
	r, err := readFileRecord(path, embed)
	if err != nil {
		return "", err
	}
	data, err := canonical.Marshal(r)
	if err != nil {
		return "", fmt.Errorf("record %s: %w", path, err)
	}
	return string(data), nil
}

func readFileRecord(path string, embed bool) (r fileRecord, err error) {
	f, err := os.Open(path)
	if err != nil {
		return r, err
	}
	defer f.Close()
	var content bytes.Buffer
	from, sum := io.Reader(f), sha256.New()
	if embed {
		from = io.TeeReader(io.LimitReader(f, maxEmbedBytes+1), &content)
	}
	size, err := io.Copy(sum, from)
	r = fileRecord{Name: filepath.Base(path), SHA256: chain.Hash(sum.Sum(nil)), Size: uint64(size)}
	switch raw := content.Bytes(); {
	case len(raw) > maxEmbedBytes:
		return r, fmt.Errorf("%s has more than %d bytes: leave out --embed", path, maxEmbedBytes)
	case utf8.Valid(raw):
		r.Text = string(raw)
	default:
		r.Base64 = base64.StdEncoding.EncodeToString(raw)
	}
	return r, err
}

// checkFile compares a file with the record in a transaction's data. If it cannot read the file, it
// returns a usageError.
func checkFile(path, data string) error {
	var want fileRecord
	if err := canonical.Unmarshal([]byte(data), &want); err != nil {
		return fmt.Errorf("the transaction records no file, but %s", shorten(strconv.Quote(data), 60))
	}
	switch got, err := readFileRecord(path, false); {
	case err != nil:
		return asUsage(err)
	case got.Size != want.Size:
		return fmt.Errorf("%s is not the file on record: it has %d bytes, the file on record has %d", path, got.Size, want.Size)
	case got.SHA256 != want.SHA256:
		return fmt.Errorf("%s is not the file on record: its SHA-256 is %s, not %s", path, got.SHA256, want.SHA256)
	}
	return nil
}

// receiptConfirmations is how many a record needs before its receipt is written. A short reorg
// then leaves the record, and the block that the receipt leads to, in the chain.
const receiptConfirmations = 6

func newReceipt(c *cli) *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "receipt ID",
		Short: "Get the receipt of a transaction, which proves it without a node.",
		Long: `Get the receipt of a transaction. Everybody who knows the hash of one block can check it
with lp2pnode verify. On a chain with validators, the genesis file is enough. The command waits
until the transaction is final there, and elsewhere until it has 6 confirmations.`,
		Example: "  lp2pnode receipt ID --out report.json",
	}
	cmd.Flags().StringVar(&out, "out", "", "New `FILE` for the receipt. Without it, the command prints the receipt.")
	return c.withNode(cmd, func(ctx context.Context, node *client.Client, args []string) error {
		id, err := parseID(args[0])
		if err != nil {
			return err
		}
		w := newWaiter(c, node, id)
		if out != "" {
			return show(c, printReceiptFile)(w.writeReceipt(ctx, out))
		}
		r, err := w.receipt(ctx)
		if err == nil {
			c.out.printf("%s\n", r.Canonical())
		}
		return err
	})
}

// receipt waits for the confirmations of a transaction that the node knows, and returns its receipt.
func (w *waiter) receipt(ctx context.Context) (*chain.Receipt, error) {
	about, err := w.node.Status(ctx)
	if err != nil {
		return nil, err
	}
	confirmations := uint64(receiptConfirmations)
	if w.final = about.Final != nil; w.final {
		confirmations = client.UntilFinal
	}
	blocks := uint64(2) // a receipt leads to a later block than that of the transaction
	for {
		status, err := w.node.Transaction(ctx, w.id)
		if err != nil {
			return nil, err
		}
		switch in := status.Included; {
		case status.Pending != nil || in != nil && in.Confirmations < confirmations && !in.Final:
			_, err = w.wait(ctx, confirmations, waitText(confirmations))
		case in != nil && in.Confirmations < blocks:
			_, err = w.wait(ctx, blocks, "the next final block, to which the receipt leads")
		default:
			r, err := w.node.Receipt(ctx, w.id)
			if err == nil && in != nil && w.final && r.Finality == nil {
				blocks = in.Confirmations + 1 // the later block is not final yet
			} else if err != nil || in == nil || r.Header.Hash == in.Block { // or else a reorg has moved the transaction
				return r, err
			}
		}
		if err != nil {
			return nil, err
		}
	}
}

// writeReceipt waits for the receipt, and writes it to a new file.
func (w *waiter) writeReceipt(ctx context.Context, path string) (*receiptFile, error) {
	if err := newfile.Check(path); err != nil {
		return nil, err
	}
	r, err := w.receipt(ctx)
	if err != nil {
		return nil, err
	}
	f := &receiptFile{File: path, Transaction: w.id, Tip: r.Tip.Cursor(), Final: r.Finality != nil, genesis: "FILE", recoveries: recoveriesOf(r)}
	if status, err := localStatus(ctx, w.node); err == nil && status.DataDir != "" {
		f.genesis = filepath.Join(status.DataDir, node.GenesisFile)
	}
	return f, newfile.Write(path, r.Canonical(), 0o666)
}

// recoveriesOf returns the hashes of the recoveries in the proof of a receipt.
func recoveriesOf(r *chain.Receipt) (hashes []chain.Hash) {
	if r.Finality == nil {
		return nil
	}
	for _, h := range r.Finality.Handovers {
		if h.Recovery != nil {
			hashes = append(hashes, h.Recovery.Hash())
		}
	}
	return hashes
}

// recoveryFlags returns the flags by which a user of verify trusts recoveries.
func recoveryFlags(hashes []chain.Hash) (flags string) {
	for _, h := range hashes {
		flags += " --recovery " + h.String()
	}
	return flags
}

// receiptFile is the JSON about a receipt in a file.
type receiptFile struct {
	File        string       `json:"file"`
	Transaction chain.Hash   `json:"transaction"`
	Tip         chain.Cursor `json:"tip"`
	Final       bool         `json:"final"` // the receipt proves that Tip is final

	recorded   string       // path of the recorded file, if known
	genesis    string       // path of the genesis file, or a placeholder
	recoveries []chain.Hash // that the receipt depends on
}

func printReceiptFile(out *printer, w *receiptFile) {
	file := ""
	if w.recorded != "" {
		file = " --file " + shellQuote(w.recorded)
	}
	who, trust := fmt.Sprintf("trusts the hash of block %d", w.Tip.Height), "--trust "+w.Tip.Hash.String()
	if w.Final {
		who, trust = "has the genesis file of the chain", "--genesis "+shellQuote(w.genesis)+recoveryFlags(w.recoveries)
	}
	out.printf("wrote %s\nEverybody who %s can check it:\n\n    lp2pnode verify %s%s %s\n", w.File, who, shellQuote(w.File), file, trust)
}
