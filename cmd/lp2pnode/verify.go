package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// verifier is the verify command.
type verifier struct {
	*cli
	trust      string   // --trust
	genesis    string   // --genesis
	recoveries []string // --recovery
	html       bool     // --html
	file       string   // --file
}

func newVerify(c *cli) *cobra.Command {
	v := &verifier{cli: c}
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
			switch {
			case len(args) == 0 && (v.file != "" || v.trust != "" || v.genesis != "" && !v.html):
				return usagef("RECEIPT is missing; see lp2pnode verify --help")
			case v.trust != "" && v.genesis != "":
				return usagef("want either --trust or --genesis; see lp2pnode verify --help")
			case v.html == (len(args) > 0):
				return usagef("want either RECEIPT or --html; see lp2pnode verify --help")
			case v.html:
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
	return c.withAPI(cmd)
}

// client returns a client of the user's node, or nil if the API is off.
func (v *verifier) client() (_ *client.Client, err error) {
	if v.options, err = v.settings.options("data-dir"); err != nil || v.options.values["api"].text == "off" {
		return nil, err
	}
	return v.options.client()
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
		_, err = v.out.Write(page)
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
	node, err := v.client()
	if node == nil {
		return nil, err
	}
	status, err := node.Status(ctx)
	if err != nil && ctx.Err() == nil && !v.options.given("api") && !v.options.given("data-dir") {
		_, err := fmt.Fprintf(v.err, "lp2pnode: no node answers at %s, so the page knows no chain: its users have to compare a hash\n", node.URL())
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
	deprecatedVerdict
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
	raw, err := readInput(path, v.in, 2*chain.MaxReceiptBytes) // people may have added white space
	if err != nil {
		return asUsage(err)
	}
	found, err := v.check(ctx, path, raw, trusted)
	if err != nil {
		return err
	}
	if err := show(v.cli, printVerdict)(found, nil); err != nil {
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

// check returns the verdict on the receipt in a file.
func (v *verifier) check(ctx context.Context, path string, raw []byte, t trusted) (*verdict, error) {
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
		if err := checkFile(v.file, r.Transaction.Data); errors.As(err, new(usageError)) {
			return nil, err
		} else if err != nil {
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
		err = v.askNode(ctx, found)
	}
	if found.Result == resultValid {
		found.setDeprecated(v.file)
		// A miner can date its block back to the one before. So this is the time of the last
		// block, which holds if one miner since the record was honest. It is rounded up.
		by := time.UnixMilli(int64(r.Tip.Timestamp)).UTC().Add(time.Second - time.Millisecond).Truncate(time.Second)
		found.Summary = fmt.Sprintf("%s was on record by %s", subject, by.Format("2 Jan 2006 15:04:05 UTC"))
		found.Basis += fmt.Sprintf(" The time is that of block %d. It holds if at least one miner of blocks %d to %[1]d had the right time.", r.Tip.Height, r.Header.Height)
	}
	return found, err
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
	v.Basis = fmt.Sprintf("This depends on the hash of block %d, which you gave.", tip.Height)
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
	v.Basis = fmt.Sprintf("This depends on the genesis file %s: the validators of chain %s made block %d final.", genesis, name, v.Tip.Height)
}

// askNode compares the last block of the receipt with the chain of a node. It sets the result.
func (v *verifier) askNode(ctx context.Context, found *verdict) error {
	tip := found.Tip
	found.Result, found.Summary = resultNotProved, fmt.Sprintf("compare this hash with somebody you trust: %s", tip.Hash)
	found.Basis = fmt.Sprintf("The receipt is consistent, but anybody can make such a receipt. It is proved if block %d of the chain has this hash: a running node shows it with lp2pnode block %[1]d.", tip.Height)
	if found.receipt.Finality != nil {
		found.Basis += " The genesis file of the chain proves it too: pass it with --genesis."
	} else if v.genesis != "" {
		found.Basis += " The receipt does not prove that this block is final. Ask for a new one."
	}
	node, err := v.client()
	if node == nil {
		return err
	}
	headers, err := node.Headers(ctx, tip.Height, 1)
	named := v.options.given("api")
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
		found.Basis = fmt.Sprintf("This depends on the node at %s, which has the receipt's block %d in its chain.", node.URL(), tip.Height)
	case named:
		found.Result, found.Summary = resultNotValid, fmt.Sprintf("the chain of the node at %s does not have the receipt's block %d", node.URL(), tip.Height)
		found.Basis = fmt.Sprintf("The receipt has %s there, the node has %s. The node may belong to another chain.", tip.Hash, headers[0].Hash)
	default:
		found.Basis += fmt.Sprintf(" The node at %s has another block %d. It may belong to another chain.", node.URL(), tip.Height)
	}
	return nil
}

func printVerdict(out *printer, v *verdict) {
	out.printf("%s: %s\n\n%s\n", v.Result, v.Summary, v.Basis)
	if v.evidence == nil {
		return
	}
	r := v.receipt
	out.printf("\n")
	out.row("transaction", v.Transaction)
	printTransaction(out, &r.Transaction)
	out.row("block", fmt.Sprintf("%d, %s", v.Height, v.Block))
	out.row("position", fmt.Sprintf("transaction %d of %d in the block", r.TxIndex+1, r.TxCount))
	out.row("block time", time.UnixMilli(int64(v.Timestamp)).UTC().Format("2006-01-02 15:04:05 UTC"))
	out.row("leads to", fmt.Sprintf("block %d, %s", v.Tip.Height, v.Tip.Hash))
	if r.Tip.Signature == (chain.Signature{}) {
		out.row("work", fmt.Sprintf("to forge both blocks takes %s hashes", v.Work))
	}
	out.row("not checked", "signature and balance, which the nodes of the chain check")
}
