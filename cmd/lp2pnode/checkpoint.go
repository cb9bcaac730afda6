package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

func newCheckpoint(c *cli) *cobra.Command {
	return group(&cobra.Command{
		Use:   "checkpoint",
		Short: "Have outside witnesses cosign the history of the chain.",
		Example: "  lp2pnode checkpoint publish /var/www/union --origin north.example.org/union --policy union.policy\n" +
			"  lp2pnode checkpoint proof report.json --policy union.policy --checkpoints /var/www/union --out report.tlog-proof",
	}, newPublish(c), newCheckpointProof(c))
}

// witnessFlags say whose cosignatures a user demands, and where they are.
type witnessFlags struct {
	policy      string // --policy
	checkpoints string // --checkpoints
	tlogProof   string // --tlog-proof
}

func (w *witnessFlags) addLog(cmd *cobra.Command) {
	cmd.Flags().StringVar(&w.policy, "policy", "", "Require the receipt to be in a checkpoint signed by the transparency log and the witnesses in this policy `FILE`.")
	cmd.Flags().StringVar(&w.checkpoints, "checkpoints", "", "Read the checkpoints from this `DIR|URL`, as written by lp2pnode checkpoint publish.")
}

// add adds the flags of verify.
func (w *witnessFlags) add(cmd *cobra.Command) {
	w.addLog(cmd)
	cmd.Flags().StringVar(&w.tlogProof, "tlog-proof", "", "Use this `FILE` from lp2pnode checkpoint proof instead of --checkpoints.")
}

// checkUse takes the arguments of a command whose first one is a receipt.
func (w *witnessFlags) checkUse(cmd *cobra.Command, args []string) error {
	switch err := refuseEmpty(cmd, "policy", "checkpoints", "tlog-proof"); {
	case err != nil:
		return err
	case *w != witnessFlags{} && len(args) == 0:
		return usagef("RECEIPT is missing; see %s --help", cmd.CommandPath())
	case w.checkpoints != "" && w.tlogProof != "":
		return usagef("want either --checkpoints or --tlog-proof; see %s --help", cmd.CommandPath())
	case w.policy == "" && w.checkpoints+w.tlogProof != "":
		return usagef("--policy is missing: a checkpoint proves nothing unless you name the log and the witnesses that you trust")
	}
	return nil
}

// apply reads the files into o.
func (w *witnessFlags) apply(o *job.VerifyOptions) (err error) {
	if w.policy == "" {
		return nil
	}
	o.Checkpoints = w.checkpoints
	if o.Policy, _, err = readPolicy(w.policy, checkpoint.ParseTrust); err != nil || w.tlogProof == "" {
		return err
	}
	if o.TLogProof, err = readInput(w.tlogProof, nil, checkpoint.MaxBytes); err != nil {
		return usagef("--tlog-proof: %w", err)
	}
	return nil
}

// refuseEmpty returns an error for a flag with an empty value, because an unset variable must not drop a demand.
func refuseEmpty(cmd *cobra.Command, flags ...string) error {
	for _, name := range flags {
		if f := cmd.Flag(name); f != nil && f.Changed && f.Value.String() == "" {
			return usagef("--%s is empty; see %s --help", name, cmd.CommandPath())
		}
	}
	return nil
}

func readPolicy(path string, parse func([]byte) (*checkpoint.Policy, error)) ([]byte, *checkpoint.Policy, error) {
	text, err := readInput(path, nil, checkpoint.MaxBytes)
	if err != nil {
		return nil, nil, usagef("--policy: %w", err)
	}
	policy, err := parse(text)
	if err != nil {
		return nil, nil, usagef("--policy: %s: %w", path, err)
	}
	return text, policy, nil
}

// cleanLocation leaves a URL, and cleans a path.
func (e environment) cleanLocation(s string) (string, error) {
	if strings.Contains(s, "://") {
		return cleanTrimmed(s)
	}
	return e.cleanPath(s)
}

func newCheckpointProof(c *cli) *cobra.Command {
	var flags witnessFlags
	var out string
	cmd := &cobra.Command{
		Use:   "proof RECEIPT",
		Short: "Save the proof that witnesses have seen a receipt's block.",
		Long: `Save a proof that a receipt's last block is included in a checkpoint that witnesses have cosigned.
With this small file, lp2pnode verify --policy works offline. The file is in the standard tlog-proof
format, so other programs can check it too. RECEIPT may also be the receipt file of an archive or a
log.

The command does not need a node. It saves the proof only if the cosignatures satisfy the policy.
Otherwise, it exits with status 1 if the checkpoint contradicts the receipt, and with status 2 if
the receipt has not been witnessed yet.`,
		Example: "  lp2pnode checkpoint proof report.json --policy union.policy --checkpoints https://north.example.org/union --out report.tlog-proof",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := flags.checkUse(cmd, args); err != nil {
				return err
			}
			switch err := refuseEmpty(cmd, "out"); {
			case err != nil:
				return err
			case flags.checkpoints == "":
				return usagef("want --policy and --checkpoints; see %s --help", cmd.CommandPath())
			case out != "" && safefile.Check(out) != nil:
				return usagef("--out: %w", safefile.Check(out))
			}
			return c.saveTLogProof(cmd.Context(), args[0], &flags, out)
		},
	}
	flags.addLog(cmd)
	cmd.Flags().StringVar(&out, "out", "", "Write the proof to this new `FILE` instead of standard output.")
	return c.withJSON(cmd)
}

func (c *cli) saveTLogProof(ctx context.Context, receipt string, flags *witnessFlags, out string) error {
	var o job.VerifyOptions
	if err := flags.apply(&o); err != nil {
		return err
	}
	if receipt == "-" {
		o.Receipt = c.in
	}
	proof, verdict, err := job.TLogProof(ctx, receipt, o)
	switch {
	case err != nil:
		return asUsage(err)
	case verdict.Result == record.NotValid:
		return fmt.Errorf("%s. %s", verdict, verdict.Basis)
	case proof == nil:
		return asUsage(errors.New(strings.TrimSpace(fmt.Sprintf("%s. %s", verdict, verdict.Basis))))
	case out == "":
		_, err := c.out.Write(proof)
		return err
	}
	if err := safefile.Write(out, proof, 0o666); err != nil {
		return err
	}
	return c.showf(map[string]any{"file": out, "witnessed": verdict.Witnessed},
		"wrote %s\nEverybody who has the policy can check it without a network:\n\n    lp2pnode verify %s --policy %s --tlog-proof %s\n",
		out, pathArgument(receipt), pathArgument(flags.policy), pathArgument(out))
}
