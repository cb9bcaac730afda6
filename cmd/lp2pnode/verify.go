package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// verifier is the verify command.
type verifier struct {
	*cli
	trust      string   // --trust
	genesis    string   // --genesis
	recoveries []string // --recovery
	html       bool     // --html
	file       string   // --file
	from       string   // --from
	current    bool     // --current
	apiFlag    bool     // --api is on the command line
	askedNode  bool     // check has asked what became of the record
}

const aboutVerify = `Check that a record is in a chain, from its receipt and the hash of one block that you
trust. With --trust HASH you need no node and no network. Without it, the command compares
the hash with your own node, or with the one that --api names.

With --genesis FILE the command checks that the sender has signed the record for that chain. If
the chain has validators, FILE replaces HASH: their signatures in the receipt prove the record
and its date. Pass both to rule out keys of former validators.

For the receipt file of an archive, --file is its directory or one of its files. For that of a
log, it is the log. The command names each file that differs, or the first line.

The first line is the verdict, and so is the exit status: 0 VALID, 1 NOT VALID, 2 NOT PROVED
YET. A node also says whether the issuer has replaced or withdrawn the record. Such a receipt is
still VALID, unless you pass --current.

On a chain with organisations, the first line names the one that wrote the record. A node also
says whether it has reported the key as stolen for that time, which fails --current too.

--html prints a web page that does the same in a browser without a network. The page knows the
chain of your node and its latest blocks, the final ones if the chain has validators. So people who
trust you have nothing to compare. With --genesis FILE it needs no node.`

func newVerify(c *cli) *cobra.Command {
	v := &verifier{cli: c}
	cmd := &cobra.Command{
		Use:     "verify [RECEIPT]",
		Short:   "Check a receipt, from a file or from standard input (-).",
		Long:    aboutVerify,
		Example: "  lp2pnode verify report.json --file report.pdf\n  lp2pnode verify report.json --file report.pdf --trust HASH\n  lp2pnode verify report.json --genesis our-lab.json\n  lp2pnode verify report.json --genesis union.json --from north\n  lp2pnode verify --html > verify.html",
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) == 0 && (v.file != "" || v.from != "" || v.trust != "" || v.current || v.genesis != "" && !v.html):
				return usagef("RECEIPT is missing; see lp2pnode verify --help")
			case v.from == "" && cmd.Flags().Changed("from"):
				return usagef("--from is empty: pass the address that must have signed the record, or its organisation")
			case v.file == "" && cmd.Flags().Changed("file"):
				return usagef("--file is empty: pass the file to compare with the recorded one")
			case v.trust == "" && cmd.Flags().Changed("trust"):
				return usagef("--trust is empty: pass the hash of a block that you trust")
			case v.genesis == "" && cmd.Flags().Changed("genesis"):
				return usagef("--genesis is empty: pass the genesis file of the chain")
			case v.html == (len(args) > 0):
				return usagef("want either RECEIPT or --html; see lp2pnode verify --help")
			case v.html:
				return v.writePage(cmd.Context())
			}
			v.apiFlag = cmd.Flags().Changed("api")
			return v.run(cmd.Context(), args[0])
		},
	}
	cmd.Flags().StringVar(&v.trust, "trust", "", "`HASH` of the last block of the receipt, from somebody you trust.")
	cmd.Flags().StringVar(&v.genesis, "genesis", "", "Genesis `FILE` of the chain.")
	cmd.Flags().StringVar(&v.from, "from", "", "`ADDRESS` that must have signed the record, or name of the organisation that must have written it.")
	cmd.Flags().StringSliceVar(&v.recoveries, "recovery", nil, "`HASH` of a recovery of the validators that you trust.")
	cmd.Flags().StringVar(&v.file, "file", "", "`FILE` or directory to compare with the recorded one.")
	cmd.Flags().BoolVar(&v.current, "current", false, "Demand that the record is neither replaced nor withdrawn nor of a stolen key, and that a log has no later batch. This asks a node.")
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

// verdict is the answer of verify.
type verdict struct {
	Result  record.Result `json:"result"`
	Summary string        `json:"summary"`       // what is proved, or why not
	Basis   string        `json:"basis"`         // what the result depends on, or what to do
	Final   bool          `json:"final"`         // validators have made the last block final
	Signed  bool          `json:"signed"`        // the signature of the sender was checked, and is valid
	Date    time.Time     `json:"date,omitzero"` // by which the record existed, if that is proved

	Organisation string `json:"organisation,omitempty"` // for which the sender wrote, if that is proved

	Status record.Status `json:"status,omitempty"` // whether the record still holds
	Notice string        `json:"notice,omitempty"` // the same in words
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
	o, err := v.parseFlags()
	if err != nil {
		return err
	}
	if handled, err := v.runBatch(ctx, path, o); handled {
		return err
	}
	raw, err := readInput(path, v.in, record.MaxInputBytes)
	if err != nil {
		return asUsage(err)
	}
	o.Name = path
	found, err := v.check(ctx, raw, o)
	if err != nil {
		return err
	}
	if err := show(v.cli, printVerdict)(v.newVerdict(found), nil); err != nil {
		return asUsage(err) // status 1 means NOT VALID
	}
	switch found.Result { // the verdict is on stdout, so there is no message
	case record.Valid:
		return nil
	case record.NotValid:
		return problems{}
	}
	return usageError{problems{}}
}

// parseFlags returns what the user trusts and demands.
func (v *verifier) parseFlags() (o record.Options, err error) {
	if v.trust != "" {
		hash, err := input.Hash(v.trust)
		if err != nil {
			return o, usagef("--trust: %w", err)
		}
		o.Trust = &hash
	}
	for _, text := range v.recoveries {
		hash, err := input.Hash(text)
		if err != nil {
			return o, usagef("--recovery: %w", err)
		}
		o.Recoveries = append(o.Recoveries, hash)
	}
	if v.from != "" {
		if o.From, o.Organisation, err = input.Issuer(v.from); err != nil {
			return o, usagef("--from: %w", err)
		}
	}
	if v.genesis != "" {
		params, err := readGenesis(v.genesis, nil)
		if err == nil {
			o.Genesis, err = chain.NewRules(params)
		}
		if err != nil {
			return o, usagef("--genesis: %w", err)
		}
	}
	return o, nil
}

func (v *verifier) hashFile() (*record.File, error) {
	f, err := os.Open(v.file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	file, err := record.HashFile(v.file, f)
	return &file, err
}

// prove returns the verdict. It asks a node unless the flags settle it, and adds file and node to o.
func (v *verifier) prove(ctx context.Context, raw []byte, o *record.Options) (alone record.Verdict, err error) {
	if info, err := os.Stat(v.file); err == nil && info.IsDir() {
		if alone = record.Verify(raw, *o); alone.Receipt == nil {
			return alone, nil
		}
		return alone, usagef("--file: %s is a directory, but %s is the receipt of one record: pass the recorded file, or the receipt file of the archive", v.file, o.Name)
	}
	if v.file != "" {
		if o.File, err = v.hashFile(); err != nil {
			return alone, asUsage(err)
		}
	}
	alone = record.Verify(raw, *o)
	if alone.Result == record.NotValid || o.Trust != nil {
		return alone, nil
	}
	node, err := v.client()
	if alone.Result == record.Valid && (err != nil || !v.options.given("api")) {
		return alone, nil // the genesis file needs neither a node nor its settings
	}
	if node == nil {
		return alone, err
	}
	named := v.options.given("api")
	if o.Node, err = askAboutBlock(ctx, node, alone.Receipt.Tip.Height); err != nil {
		o.Node = nil
		if named {
			alone.Basis += " " + oneLine(err) + "."
		}
		return alone, ctx.Err()
	}
	found := record.Verify(raw, *o)
	if !found.Signed && !named { // the user has not said that the receipt is of this node's chain
		o.Node = nil
		alone.Basis += fmt.Sprintf(" The record is not signed for the chain of the node at %s. It may belong to another chain.", node.URL())
		return alone, nil
	}
	return found, nil
}

// askAboutBlock returns what a node knows about the block at a height.
func askAboutBlock(ctx context.Context, node *client.Client, height uint64) (*record.Node, error) {
	status, err := node.Status(ctx) // before the block, which cannot change once it is final
	if err != nil {
		return nil, err
	}
	params, err := node.Genesis(ctx)
	if err != nil {
		return nil, err
	}
	known := &record.Node{Name: "the node at " + node.URL(), Final: status.Final != nil && height <= status.Final.Height}
	if known.Genesis, err = chain.NewRules(*params); err != nil {
		return nil, err
	}
	headers, err := node.Headers(ctx, height, 1)
	if len(headers) > 0 {
		known.Block = headers[0].Hash
	}
	return known, err
}

func (v *verifier) newVerdict(found record.Verdict) *verdict {
	out := &verdict{Result: found.Result, Summary: found.Summary, Basis: found.Basis, Final: found.Final, Signed: found.Signed, Date: found.Date}
	out.Status, out.Notice, out.Organisation = found.Status, found.Notice, found.Organisation
	if found.Receipt != nil {
		out.evidence = newEvidence(found.Receipt)
	}
	if found.Result == record.Valid {
		out.setDeprecated(v.file)
	}
	return out
}

func printVerdict(out *printer, v *verdict) {
	out.printf("%s: %s\n\n%s\n", v.Result, v.Summary, v.Basis)
	if v.Notice != "" {
		out.printf("\n%s\n", v.Notice)
	}
	if v.evidence == nil {
		return
	}
	r := v.receipt
	out.printf("\n")
	out.row("transaction", v.Transaction)
	printTransaction(out, &r.Transaction, v.Organisation, v.Organisation != "" || r.Writer != nil)
	out.row("block", fmt.Sprintf("%d, %s", v.Height, v.Block))
	out.row("position", fmt.Sprintf("transaction %d of %d in the block", r.TxIndex+1, r.TxCount))
	out.row("block time", time.UnixMilli(int64(v.Timestamp)).UTC().Format("2006-01-02 15:04:05 UTC"))
	out.row("leads to", fmt.Sprintf("block %d, %s", v.Tip.Height, v.Tip.Hash))
	if r.Tip.Signature == (chain.Signature{}) {
		out.row("work", fmt.Sprintf("to forge both blocks takes %s hashes", v.Work))
	}
	if v.Signed {
		out.row("signature", "valid for this chain")
	} else if v.Result != record.NotValid {
		out.row("not checked", "signature and balance, which the nodes of the chain check")
	}
}
