package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/node"
)

// receiptConfirmations is how many a record needs before its receipt is written. A short reorg
// then leaves the record, and the block that the receipt leads to, in the chain.
const receiptConfirmations = 6

func newReceipt(t *terminal, s *settings) *cobra.Command {
	c := &command{t: t, settings: s}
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
		if out != "" {
			return show(c, printWritten)(c.writeReceipt(ctx, node, id, out))
		}
		r, err := c.awaitReceipt(ctx, node, id)
		if err == nil {
			_, err = fmt.Fprintf(t.out, "%s\n", r.Canonical())
		}
		return err
	})
}

// awaitReceipt waits for the confirmations of a transaction that the node knows, and returns
// its receipt.
func (c *command) awaitReceipt(ctx context.Context, node *client.Client, id chain.Hash) (*chain.Receipt, error) {
	about, err := node.Status(ctx)
	if err != nil {
		return nil, err
	}
	confirmations := uint64(receiptConfirmations)
	if about.Final != nil {
		confirmations = client.UntilFinal
	}
	blocks := uint64(2) // a receipt leads to a later block than that of the transaction
	for {
		status, err := node.Transaction(ctx, id)
		if err != nil {
			return nil, err
		}
		in := status.Included
		if status.Pending != nil || in != nil && in.Confirmations < confirmations && !in.Final {
			if _, err := c.wait(ctx, node, id, confirmations, unknownTimeout, 0); err != nil {
				return nil, err
			}
			continue
		}
		if in != nil && in.Confirmations < blocks { // the transaction is final, so nothing can go wrong any more
			line := c.t.progress("")
			line.line(id.Short() + ": final; waiting for the next final block, to which the receipt leads")
			_, err := node.WaitFor(ctx, id, blocks, nil)
			line.end()
			if err != nil {
				return nil, err
			}
			continue
		}
		r, err := node.Receipt(ctx, id)
		if err == nil && in != nil && about.Final != nil && r.Finality == nil {
			blocks = in.Confirmations + 1 // the later block is not final yet
			continue
		}
		if err != nil || in == nil || r.Header.Hash == in.Block {
			return r, err
		}
		// A reorg has moved the transaction to another block meanwhile.
	}
}

// writeReceipt writes the receipt of a transaction to a new file.
func (c *command) writeReceipt(ctx context.Context, node *client.Client, id chain.Hash, path string) (*written, error) {
	if err := checkNew(path); err != nil {
		return nil, err
	}
	r, err := c.awaitReceipt(ctx, node, id)
	if err != nil {
		return nil, err
	}
	w := &written{File: path, Transaction: id, Tip: r.Tip.Cursor(), Final: r.Finality != nil, genesis: genesisOf(ctx, node), recoveries: recoveriesOf(r)}
	return w, writeNew(path, writeBytes(r.Canonical()))
}

// genesisOf returns the path of the genesis file of a node on this machine, or FILE.
func genesisOf(ctx context.Context, api *client.Client) string {
	status, err := api.Status(ctx)
	if err != nil || localDir(api, status) == "" {
		return "FILE"
	}
	return filepath.Join(status.DataDir, node.GenesisFile)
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

// written is the JSON about a receipt in a file.
type written struct {
	File        string       `json:"file"`
	Transaction chain.Hash   `json:"transaction"`
	Tip         chain.Cursor `json:"tip"`
	Final       bool         `json:"final"` // the receipt proves that Tip is final

	recorded   string       // path of the recorded file, if known
	genesis    string       // path of the genesis file, or a placeholder
	recoveries []chain.Hash // that the receipt depends on
}

func printWritten(out io.Writer, w *written) error {
	file := ""
	if w.recorded != "" {
		file = " --file " + shellWord(w.recorded)
	}
	who, trust := fmt.Sprintf("trusts the hash of block %d", w.Tip.Height), "--trust "+w.Tip.Hash.String()
	if w.Final {
		who, trust = "has the genesis file of the chain", "--genesis "+shellWord(w.genesis)+recoveryFlags(w.recoveries)
	}
	_, err := fmt.Fprintf(out, "wrote %s\nEverybody who %s can check it:\n\n    lp2pnode verify %s%s %s\n", w.File, who, shellWord(w.File), file, trust)
	return err
}

// verifier is the verify command.
type verifier struct {
	command
	trust      string   // --trust
	genesis    string   // --genesis
	recoveries []string // --recovery
	html       bool     // --html
	file       string   // --file
}

func newVerify(t *terminal, s *settings) *cobra.Command {
	v := &verifier{command: command{t: t, settings: s}}
	cmd := &cobra.Command{
		Use:   "verify [RECEIPT]",
		Short: "Check a receipt, from a file or from standard input (-).",
		Long: `Check that a record is in a chain, from its receipt and the hash of one block that you
trust. With --trust HASH you need no node and no network. Without it, the command compares
the hash with your own node, or with the one that --api names.

If the chain has validators, --genesis FILE replaces HASH: the receipt then proves that they made
its last block final.

The first line is the verdict, and so is the exit status: 0 VALID, 1 NOT VALID, 2 NOT PROVED
YET.

--html prints a web page that does the same in a browser without a network. The page knows the
chain of your node and its latest blocks, the final ones if the chain has validators. So people who
trust you have nothing to compare. With --genesis FILE it needs no node.`,
		Example: "  lp2pnode verify report.json --file report.pdf\n  lp2pnode verify report.json --file report.pdf --trust HASH\n  lp2pnode verify report.json --genesis our-lab.json\n  lp2pnode verify --html > verify.html",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && (v.file != "" || v.trust != "" || v.genesis != "" && !v.html) {
				return usagef("RECEIPT is missing; see lp2pnode verify --help")
			}
			if v.trust != "" && v.genesis != "" {
				return usagef("want either --trust or --genesis; see lp2pnode verify --help")
			}
			if v.html == (len(args) > 0) {
				return usagef("want either RECEIPT or --html; see lp2pnode verify --help")
			}
			if v.html {
				return v.writePage(cmd.Context())
			}
			return v.run(cmd.Context(), args[0])
		},
	}
	cmd.Flags().StringVar(&v.trust, "trust", "", "`HASH` of the last block of the receipt, from somebody you trust.")
	cmd.Flags().StringVar(&v.genesis, "genesis", "", "Genesis `FILE` of a chain with validators.")
	cmd.Flags().StringSliceVar(&v.recoveries, "recovery", nil, "`HASH` of a recovery of the validators that you trust, with --genesis.")
	cmd.Flags().StringVar(&v.file, "file", "", "`FILE` to compare with the recorded one.")
	cmd.Flags().BoolVar(&v.html, "html", false, "Print a web page that checks receipts.")
	v.addFlags(cmd.Flags())
	return cmd
}

// pageBlocks is how many blocks the page of verify --html knows.
const pageBlocks = 2000

// writePage prints a web page that checks receipts.
func (v *verifier) writePage(ctx context.Context) error {
	known, err := v.pageTrust(ctx)
	if err != nil {
		return err
	}
	page, err := web.Checker(known)
	if err == nil {
		_, err = v.t.out.Write(page)
	}
	return err
}

// pageTrust returns what the page knows: the genesis file, or the chain of a node. It returns nil if
// there is neither.
func (v *verifier) pageTrust(ctx context.Context) (*web.Trusted, error) {
	known := &web.Trusted{At: time.Now().UTC().Format("2 January 2006")}
	if v.genesis != "" {
		params, err := readGenesis(v.genesis, nil)
		if err != nil {
			return nil, usagef("--genesis: %w", err)
		}
		known.Genesis = params.Canonical()
		return known, nil
	}
	values, err := v.settings.resolve()
	if err != nil || values["api"].text == "off" {
		return nil, err
	}
	node, err := v.client()
	if err != nil {
		return nil, err
	}
	status, err := node.Status(ctx)
	if err != nil && ctx.Err() == nil && values["api"].source == fromDefault && values["data-dir"].source == fromDefault {
		_, err := fmt.Fprintf(v.t.err, "lp2pnode: no node answers at %s, so the page knows no chain: its users have to compare a hash\n", node.URL())
		return nil, err
	}
	if err != nil {
		return nil, err
	}
	if !status.Synced {
		return nil, fmt.Errorf("the node at %s is still catching up: try again when lp2pnode status says that it is synced", node.URL())
	}
	params, err := node.Genesis(ctx)
	if err != nil {
		return nil, err
	}
	last := status.Height - min(status.Height, receiptConfirmations-1) // newer blocks may still be reverted
	if status.Final != nil {
		last = status.Final.Height
	}
	known.Genesis, known.From = params.Canonical(), last+1-min(last+1, pageBlocks)
	headers, err := node.Headers(ctx, known.From, int(last+1-known.From))
	for _, h := range headers {
		known.Hashes = append(known.Hashes, h.Hash[:]...)
	}
	return known, err
}

// result is the first word of a verdict.
type result string

const (
	resultValid     result = "VALID"
	resultNotValid  result = "NOT VALID"
	resultNotProved result = "NOT PROVED YET"
)

// verdict is the answer of verify.
type verdict struct {
	Result  result `json:"result"`
	Summary string `json:"summary"` // what is proved, or why not
	Basis   string `json:"basis"`   // what the result depends on, or what to do
	Final   bool   `json:"final"`   // validators have made the last block final
	*evidence
}

// evidence is what a consistent receipt says.
type evidence struct {
	Transaction chain.Hash    `json:"transaction"`
	From        chain.Address `json:"from"`
	Data        string        `json:"data"`
	Block       chain.Hash    `json:"block"`
	Height      uint64        `json:"height"`
	Timestamp   uint64        `json:"timestamp"` // of the block, Unix ms
	Index       uint64        `json:"index"`
	Tip         chain.Cursor  `json:"tip"`
	Work        chain.Work    `json:"work"` // of both headers, in hashes

	receipt *chain.Receipt
}

func newEvidence(r *chain.Receipt) *evidence {
	tx := chain.NewTransaction(r.Transaction)
	return &evidence{
		Transaction: tx.ID(), From: tx.From, Data: tx.Data,
		Block: r.Header.Hash, Height: r.Header.Height, Timestamp: r.Header.Timestamp, Index: r.TxIndex, Tip: r.Tip.Cursor(),
		Work: chain.Work{}.Add(r.Header.Difficulty).Add(r.Tip.Difficulty), receipt: r,
	}
}

func (v *verifier) run(ctx context.Context, path string) error {
	trusted, err := v.trusted()
	if err != nil {
		return err
	}
	raw, err := readInput(path, v.t.in, 2*chain.MaxReceiptBytes) // people may have added white space
	if err != nil {
		return asUsage(err)
	}
	found, err := v.judge(ctx, path, raw, trusted)
	if err != nil {
		return err
	}
	if err := show(&v.command, printVerdict)(found, nil); err != nil {
		return asUsage(err) // status 1 means NOT VALID
	}
	switch found.Result { // the verdict is on stdout, so there is no message
	case resultValid:
		return nil
	case resultNotValid:
		return problems{}
	}
	return usageError{problems{}}
}

// trusted is what the user trusts: a block, or the genesis of a chain with validators. If there is
// neither, a node decides.
type trusted struct {
	tip        *chain.Hash
	rules      *chain.Rules
	recoveries []chain.Hash
}

func (v *verifier) trusted() (t trusted, err error) {
	if v.trust != "" {
		tip, err := chain.ParseHash(strings.ToLower(v.trust))
		if err != nil {
			return t, usagef("--trust: %w", err)
		}
		t.tip = &tip
	}
	for _, text := range v.recoveries {
		hash, err := chain.ParseHash(strings.ToLower(text))
		if err != nil {
			return t, usagef("--recovery: %w", err)
		}
		t.recoveries = append(t.recoveries, hash)
	}
	if v.genesis == "" {
		return t, nil
	}
	params, err := readGenesis(v.genesis, nil)
	if err == nil && len(params.Validators) == 0 {
		err = fmt.Errorf("chain %s has no validators: pass --trust HASH instead", params.ChainID)
	}
	if err == nil {
		t.rules, err = chain.NewRules(params)
	}
	if err != nil {
		return t, usagef("--genesis: %w", err)
	}
	return t, nil
}

// judge returns the verdict on the receipt in a file.
func (v *verifier) judge(ctx context.Context, path string, raw []byte, t trusted) (*verdict, error) {
	r := &chain.Receipt{}
	raw, err := canonical.FromJSON(raw, r)
	if err != nil {
		return &verdict{Result: resultNotValid, Summary: path + " is not a receipt, or a part of it is damaged", Basis: "The reason: " + oneLine(err) + ". Pass the file that lp2pnode record --receipt wrote, and the recorded file with --file."}, nil
	}
	if r, err = chain.DecodeReceipt(raw); err != nil {
		return &verdict{Result: resultNotValid, Summary: path + " was changed or forged: its parts do not fit together", Basis: "The reason: " + oneLine(err) + "."}, nil
	}
	found := &verdict{evidence: newEvidence(r)}
	subject := recorded(&r.Transaction)
	if v.file != "" {
		_, err := checkFile(v.file, r.Transaction.Data)
		if errors.As(err, new(usageError)) {
			return nil, err
		}
		if err != nil {
			found.Result, found.Summary = resultNotValid, err.Error()
			found.Basis = "The receipt may be valid for another file."
			return found, nil
		}
		subject = v.file
	}
	switch {
	case t.tip != nil:
		found.compareTip(*t.tip)
	case t.rules != nil && r.Finality != nil:
		found.checkFinality(t, v.genesis)
	default:
		if err := v.askNode(ctx, found); err != nil {
			return nil, err
		}
	}
	if found.Result == resultValid {
		// A miner can date its block back to the one before. So this is the time of the last
		// block, which holds if one miner since the record was honest. It is rounded up.
		by := time.UnixMilli(int64(r.Tip.Timestamp)).UTC().Add(time.Second - time.Millisecond).Truncate(time.Second)
		found.Summary = fmt.Sprintf("%s was on record by %s", subject, by.Format("2 Jan 2006 15:04:05 UTC"))
	}
	return found, nil
}

// aboutTime says on whose clocks the time in the summary depends.
func aboutTime(e *evidence) string {
	return fmt.Sprintf("The time is that of block %d. It holds if at least one miner of blocks %d to %[1]d had the right time.", e.Tip.Height, e.Height)
}

// recorded says in a few words what a transaction records.
func recorded(tx *chain.Transaction) string {
	var file fileRecord
	switch {
	case canonical.Unmarshal([]byte(tx.Data), &file) == nil:
		return fmt.Sprintf("a file %s with SHA-256 %s", shorten(strconv.Quote(file.Name), 60), file.SHA256)
	case tx.Data != "":
		return "the text " + shorten(strconv.Quote(tx.Data), 60)
	}
	return fmt.Sprintf("a payment of %s to %s", count(tx.Amount, "unit"), tx.To)
}

// compareTip compares the last block of the receipt with the trusted hash. It sets the result.
func (v *verdict) compareTip(trusted chain.Hash) {
	tip := v.Tip
	if trusted != tip.Hash {
		v.Result, v.Summary = resultNotValid, "the receipt does not lead to the block that you trust"
		v.Basis = fmt.Sprintf("It leads to block %d, %s. Make sure that you gave the hash of block %[1]d, or ask for a new receipt.", tip.Height, tip.Hash)
		return
	}
	v.Result = resultValid
	v.Basis = fmt.Sprintf("This depends on the hash of block %d, which you gave. %s", tip.Height, aboutTime(v.evidence))
}

// checkFinality checks that validators made the last block of the receipt final. It sets the result.
func (v *verdict) checkFinality(t trusted, genesis string) {
	name := t.rules.Params.ChainID
	if err := t.rules.VerifyFinality(v.receipt, t.recoveries...); err != nil {
		if all := recoveriesOf(v.receipt); t.rules.VerifyFinality(v.receipt, all...) == nil {
			v.Result, v.Summary = resultNotProved, "if you trust this recovery of the validators, pass"+recoveryFlags(all)
			v.Basis = fmt.Sprintf("The receipt depends on a recovery, by which the operators of chain %s replaced validators that were gone for good. Anybody can make such a file, so compare its hash with that of an operator: lp2pnode validator recover recovery.json --check shows it.", name)
			return
		}
		v.Result, v.Summary = resultNotValid, fmt.Sprintf("the receipt does not prove that chain %s has its block %d", name, v.Tip.Height)
		v.Basis = fmt.Sprintf("The reason: %s. Make sure that %s is the genesis file of the receipt's chain.", oneLine(err), genesis)
		return
	}
	v.Result, v.Final = resultValid, true
	v.Basis = fmt.Sprintf("This depends on the genesis file %s: the validators of chain %s made block %d final. %s", genesis, name, v.Tip.Height, aboutTime(v.evidence))
}

// askNode compares the last block of the receipt with the chain of a node. It sets the result.
func (v *verifier) askNode(ctx context.Context, found *verdict) error {
	tip := found.Tip
	found.Result, found.Summary = resultNotProved, fmt.Sprintf("compare this hash with somebody you trust: %s", tip.Hash)
	found.Basis = fmt.Sprintf("The receipt is consistent, but anybody can make such a receipt. It is proved if block %d of the chain has this hash: a node shows it with lp2pnode block %[1]d.", tip.Height)
	if found.receipt.Finality != nil {
		found.Basis += " The genesis file of the chain proves it too: pass it with --genesis."
	} else if v.genesis != "" {
		found.Basis += " The receipt does not prove that this block is final. Ask for a new one."
	}
	values, err := v.settings.resolve()
	if err != nil {
		return err
	}
	if values["api"].text == "off" {
		return nil
	}
	node, err := v.client()
	if err != nil {
		return err
	}
	headers, err := node.Headers(ctx, tip.Height, 1)
	named := values["api"].source != fromDefault
	switch {
	case ctx.Err() != nil:
		return err
	case err != nil:
		if named {
			found.Basis += " " + oneLine(err) + "."
		}
	case len(headers) == 0:
		found.Basis += fmt.Sprintf(" The node at %s does not have block %d yet.", node.URL(), tip.Height)
	case headers[0].Hash == tip.Hash:
		found.Result = resultValid
		found.Basis = fmt.Sprintf("This depends on the node at %s, which has the receipt's block %d in its chain. %s", node.URL(), tip.Height, aboutTime(found.evidence))
	case named:
		found.Result, found.Summary = resultNotValid, fmt.Sprintf("the chain of the node at %s does not have the receipt's block %d", node.URL(), tip.Height)
		found.Basis = fmt.Sprintf("The receipt has %s there, the node has %s. The node may belong to another chain.", tip.Hash, headers[0].Hash)
	default:
		found.Basis += fmt.Sprintf(" The node at %s has another block %d. It may belong to another chain.", node.URL(), tip.Height)
	}
	return nil
}

func printVerdict(out io.Writer, v *verdict) error {
	if _, err := fmt.Fprintf(out, "%s: %s\n\n%s\n", v.Result, printable(v.Summary), printable(v.Basis)); err != nil || v.evidence == nil {
		return err
	}
	r := v.receipt
	fmt.Fprintln(out)
	about := newTable(out)
	about.row("transaction", v.Transaction)
	about.transaction(&r.Transaction)
	about.row("block", fmt.Sprintf("%d, %s", v.Height, v.Block))
	about.row("position", fmt.Sprintf("transaction %d of %d in the block", r.TxIndex+1, r.TxCount))
	about.row("block time", time.UnixMilli(int64(v.Timestamp)).UTC().Format("2006-01-02 15:04:05 UTC"))
	about.row("leads to", fmt.Sprintf("block %d, %s", v.Tip.Height, v.Tip.Hash))
	if r.Tip.Signature == (chain.Signature{}) {
		about.row("work", fmt.Sprintf("to forge both blocks takes %s hashes", v.Work))
	}
	about.row("not checked", "signature and balance, which the nodes of the chain check")
	return about.flush()
}
