package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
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
	text       string   // --text
	from       string   // --from
	name       string   // --name
	subject    string   // --subject
	current    bool     // --current
	complete   bool     // --complete
	witnesses  witnessFlags
	exclude    []string // --exclude
	export     gaplessFlags
}

const aboutVerify = `Check that a record is in a chain, from its receipt. RECEIPT is a file, or - for standard input.
With --trust HASH, the hash of the receipt's last block, you need no node and no network. Without
it, the command compares that hash with your own node, or with the one that --api names.

With --genesis FILE the command checks that the sender has signed the record for that chain. If
the chain has validators, FILE replaces HASH: their signatures in the receipt prove the record
and its date. Pass both to rule out keys of former validators.

With --policy FILE the receipt must also be in a checkpoint that outside witnesses have cosigned,
so that not even all validators together can forge it. Add --checkpoints, or --tlog-proof.

Pass what was recorded with --file, or with --text. If you do not, the first line says that no
file was compared. It also says if the record has another name than your file, and if items
are erased. Such a receipt is VALID, unless it fails --name, --subject or --complete.

For the receipt file of an archive, --file is its directory or one of its files. For that of a
log, it is the log. The command names each file that differs, or the first line. A folder of
record --receipts stands for its newest receipt file.

RECEIPT may be a proof in HTML, as record --proof writes it. Its maker chose its code and its
genesis file, so the command uses neither.

RECEIPT may be an RFC 3161 time-stamp of lp2pnode serve, or the reply that has it. If it carries
no receipt, the command asks a node for one. A time-stamp that was dated back is NOT VALID.

The first line is the verdict, and so is the exit status: 0 VALID, 1 NOT VALID, 2 NOT PROVED
YET. With --json, the field code says why, and findings has all reasons. A node also says whether the issuer has replaced or
withdrawn the record. Such a receipt is still VALID, unless you pass --current.

On a chain with organisations, the first line names the one that wrote the record. A node also
says whether it has reported the key as stolen for that time, which fails --current too.

With --gapless, RECEIPT is the directory that records --gapless has written. The command then
checks that no transaction of the key --from is missing, and names each missing nonce.

With --series, RECEIPT is a receipt file of record --follow, and --file the directory of the logs.
The command says from when to when the rotated logs are unbroken, or names each log that is
missing, swapped, changed or begun again. The oldest logs may be gone, unless you pass --since.

--html prints a web page that does the same in a browser without a network. The page knows the
chain of your node and its latest blocks, the final ones if the chain has validators. So people who
trust you have nothing to compare. With --genesis FILE it needs no node.`

func newVerify(c *cli) *cobra.Command {
	v := &verifier{cli: c}
	cmd := &cobra.Command{
		Use:     "verify [RECEIPT]",
		Short:   "Check a receipt, and compare a file, a directory or a log with it.",
		Long:    aboutVerify,
		Example: "  lp2pnode verify report.json --file report.pdf\n  lp2pnode verify report.json --file report.pdf --trust HASH\n  lp2pnode verify report.json --genesis our-lab.json\n  lp2pnode verify report.json --genesis union.json --from north\n  lp2pnode verify --html > verify.html",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := v.checkUse(cmd, args); err != nil {
				return err
			}
			switch { // status 1 means NOT VALID, so no error may have it
			case v.html:
				return asUsage(v.writePage(cmd.Context()))
			case v.export.gapless:
				return v.verifyExport(cmd.Context(), args[0])
			case v.export.series:
				return v.verifySeries(cmd.Context(), args[0])
			}
			return v.run(cmd.Context(), args[0])
		},
	}
	cmd.Flags().StringVar(&v.trust, "trust", "", "`HASH` of the last block of the receipt, from somebody you trust.")
	cmd.Flags().StringVar(&v.genesis, "genesis", "", "Genesis `FILE` of the chain.")
	cmd.Flags().StringVar(&v.from, "from", "", "`ADDRESS` that must have signed the record, or name of the organisation that must have written it.")
	cmd.Flags().StringSliceVar(&v.recoveries, "recovery", nil, "`HASH` of a recovery of the validators that you trust.")
	cmd.Flags().StringVar(&v.file, "file", "", "`FILE` or directory to compare with the recorded one, or - for standard input.")
	cmd.Flags().StringVar(&v.text, "text", "", "`TEXT` to compare with the recorded one.")
	cmd.Flags().StringVar(&v.name, "name", "", "`NAME` that the file must have on record. In an archive, it is the path.")
	cmd.Flags().StringVar(&v.subject, "subject", "", "`NAME` of the subject that the record must be about. For an archive or a log, this asks a node.")
	cmd.Flags().StringArrayVar(&v.exclude, "exclude", nil, "Leave the files that match this `PATTERN` out of the comparison with an archive. The verdict names it.")
	cmd.Flags().BoolVar(&v.complete, "complete", false, "Demand that no item of an archive or a log is erased.")
	cmd.Flags().BoolVar(&v.current, "current", false, "Demand that the record is neither replaced nor withdrawn nor of a stolen key, and that a log has no later batch and no earlier branch. This asks a node.")
	cmd.Flags().BoolVar(&v.html, "html", false, "Print a web page that checks receipts.")
	v.witnesses.add(cmd)
	v.export.add(cmd)
	refuseRepeats(cmd, "current", "complete", "file", "text", "from", "name", "subject", "trust", "genesis", "policy", "since", "until", "numbering")
	return c.withAPI(cmd)
}

// checkUse refuses an empty value, because an unset variable must not drop a demand.
func (v *verifier) checkUse(cmd *cobra.Command, args []string) error {
	if len(args) == 0 && (v.file+v.text+v.from+v.name+v.subject+v.trust != "" || v.current || v.complete || v.genesis != "" && !v.html) {
		return usagef("RECEIPT is missing; see lp2pnode verify --help")
	}
	for _, flag := range [][3]string{
		{"from", v.from, "the address that must have signed the record, or its organisation"},
		{"file", v.file, "the file to compare with the recorded one"},
		{"text", v.text, "the text to compare with the recorded one"},
		{"name", v.name, "the name that the file must have on record"},
		{"subject", v.subject, "the subject that the record must be about"},
		{"trust", v.trust, "the hash of a block that you trust"},
		{"genesis", v.genesis, "the genesis file of the chain"},
	} {
		if flag[1] == "" && cmd.Flags().Changed(flag[0]) {
			return usagef("--%s is empty: pass %s", flag[0], flag[2])
		}
	}
	switch {
	case v.html == (len(args) > 0):
		return usagef("want either RECEIPT or --html; see lp2pnode verify --help")
	case v.file != "" && v.text != "":
		return usagef("want either --file or --text; see lp2pnode verify --help")
	}
	if err := v.export.checkUse(cmd); err != nil {
		return err
	}
	return v.witnesses.checkUse(cmd, args)
}

// client returns a client of the user's node, or nil if the API is off.
func (v *verifier) client() (_ *client.Client, err error) {
	if v.options, err = v.settings.options("data-dir"); err != nil || v.options.values["api"].text == "off" {
		return nil, err
	}
	return v.options.client()
}

func (v *verifier) run(ctx context.Context, path string) (err error) {
	o := job.VerifyOptions{Path: v.file, LeftOut: func(path string, why error) { v.progress("").note(fmt.Sprintf("left out %q: %v", path, why)) }}
	if o.Options, err = v.parseFlags(); err != nil {
		return err
	}
	if err := v.witnesses.apply(&o); err != nil {
		return err
	}
	if len(v.exclude) > 0 {
		if o.Exclude, err = record.ParsePatterns(v.exclude...); err != nil {
			return usagef("--exclude: %w", err)
		}
	}
	if path == "-" {
		o.Receipt = v.in
	}
	if _, err := os.Stat(v.file); v.file == "-" && err != nil { // as in record, a file with that name comes first
		if path == "-" {
			return usagef("standard input cannot be both RECEIPT and --file: save one of them in a file")
		}
		o.Path, o.Content = "stdin", v.in
	}
	noNode := v.chooseNode(&o)
	defer v.collectSooner()()
	found, err := job.Verify(ctx, path, o)
	if err != nil {
		return asUsage(err) // status 1 means NOT VALID
	}
	if noNode != nil && (found.Code == record.CodeNoTrust || found.Code == record.CodeUntrustedRecovery) {
		return asUsage(noNode)
	}
	if err := v.showVerdict(found, o.Path); err != nil {
		return asUsage(err)
	}
	return resultError(found.Result)
}

// resultError returns the error that gives a result its exit status. It has no message, because the
// verdict is on standard output.
func resultError(result record.Result) error {
	switch result {
	case record.NotValid:
		return problems{}
	case record.NotProved:
		return usageError{problems{}}
	}
	return nil
}

// chooseNode adds the user's node to o. Its error matters only if nothing else proves the receipt.
func (v *verifier) chooseNode(o *job.VerifyOptions) (err error) {
	o.Client, err = v.client()
	switch {
	case o.Client != nil && o.Trust != nil:
		o.IfNeeded = !v.options.isFlag("api")
	case o.Client != nil:
		o.IfNeeded = !v.options.given("api")
	case o.Current && err != nil:
		o.Unanswered.Standing = errors.New(oneLine(err))
	case o.Current:
		o.Unanswered.Standing = errors.New("the API is off: name a node with --api")
	}
	return err
}

// parseFlags returns what the user trusts and demands.
func (v *verifier) parseFlags() (o record.Options, err error) {
	o = record.Options{Text: v.text, FileName: v.name, Current: v.current, Complete: v.complete}
	if v.subject != "" {
		if o.Subject, err = record.CleanSubject(v.subject); err != nil {
			return o, usagef("--subject: %w", err)
		}
	}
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
