package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/newfile"
)

// resolveSubject returns the subject that a typed name means. If that is the id of a transaction
// which the node has, it is the subject of that transaction, and the function returns both.
func resolveSubject(ctx context.Context, node *client.Client, name string) (string, *chain.Transaction, error) {
	if id, err := input.Hash(name); err == nil {
		s, err := node.Transaction(ctx, id)
		if err != nil {
			return "", nil, err
		}
		if tx := s.Transaction.Transaction; tx != nil {
			return record.SubjectOf(tx), tx, nil
		}
	}
	subject, err := record.CleanSubject(name)
	return subject, nil, asUsage(err)
}

// checkSubject rejects a --subject that the command cannot record.
func (r *recorder) checkSubject(cmd *cobra.Command, file string) error {
	if !cmd.Flags().Changed("subject") {
		return nil
	}
	if _, err := record.CleanSubject(r.subject); err != nil {
		return usagef("--subject: %w", err)
	}
	if info, err := os.Stat(file); err == nil && info.IsDir() || r.resume+r.replace != "" || cmd.Flags().Changed("lines") {
		return usagef("--subject is for one file or text: leave it out for a directory, --lines, --resume and --replace")
	}
	return nil
}

// withSubject adds --subject to the data of a record. earlier is the existing file of --receipt, or nil.
func (r *recorder) withSubject(ctx context.Context, data string, earlier *chain.Receipt) (_ string, err error) {
	if r.subject == "" {
		return data, nil
	}
	about := record.Record{Text: r.text}
	if r.text == "" {
		about.File = record.Parse(data).File
	}
	if about.Subject, _, err = resolveSubject(ctx, r.node, r.subject); err != nil {
		return "", err
	}
	if earlier != nil && hasSuccessor(ctx, r.node, chain.NewTransaction(earlier.Transaction).ID()) {
		return "", usagef("--receipt: %w; it is for a record that no longer holds", newfile.Check(r.receipt))
	}
	data, err = about.Encode()
	return data, asUsage(err)
}

// hasSuccessor reports whether a node says that a record is replaced or withdrawn.
func hasSuccessor(ctx context.Context, node *client.Client, id chain.Hash) bool {
	page, err := node.FindRecords(ctx, client.RecordQuery{ID: id})
	return err == nil && len(page.Records) > 0 && page.Records[0].Standing.Successor != nil
}

func newWithdraw(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "withdraw NAME",
		Short: "Record that your last record about a subject no longer holds.",
		Long: `Record that your last record about a subject no longer holds. NAME is its subject, or the id of
its transaction. You must sign with the key that signed the record, or with another key of its
organisation.

The record stays in the chain. lp2pnode find, history and verify then show that it is withdrawn.
You can repeat the command, and record a new version later.`,
		Example: "  lp2pnode withdraw reports/2026 --reason 'wrong figures'\n  lp2pnode withdraw ID --wait",
	}
	reason := cmd.Flags().String("reason", "", "Record this `TEXT` too. Everybody can read it.")
	return c.withSender(cmd, func(ctx context.Context, s *sender, args []string) error {
		subject, named, err := resolveSubject(ctx, s.node, args[0])
		if err != nil {
			return err
		}
		t := chain.Transaction{}
		if t.Data, err = (record.Record{Subject: subject, Text: *reason, Withdrawn: true}).Encode(); err != nil {
			return usagef("--reason: %w", err)
		}
		s.once, s.waitBriefly = true, !cmd.Flags().Changed("wait")
		if err := s.prepare(ctx, &t); err != nil {
			return err
		}
		if err := s.checkWithdrawal(ctx, subject, named); err != nil {
			return err
		}
		if *reason == "" {
			t.Data = cmp.Or(s.lastWithdrawal(ctx, subject), t.Data)
		}
		tx, err := s.conclude(ctx, s.sendAll(ctx, t)[0])
		if tx != nil && tx.Reused {
			fmt.Fprintln(c.err, "Your key has sent this withdrawal before.")
		}
		return c.showSent(tx, err)
	})
}

// lastRecord returns a page with the issuer's last record about a subject, or with none. The records
// of a stolen key do not count.
func (s *sender) lastRecord(ctx context.Context, subject string) (*client.RecordPage, error) {
	q := client.RecordQuery{Subject: subject, From: s.key.Address(), Organisation: s.name, NewestFirst: true, Limit: 1}
	for {
		page, err := s.node.FindRecords(ctx, q)
		if err != nil {
			return nil, err
		}
		page.Records = slices.DeleteFunc(page.Records, func(r client.RecordEntry) bool { return r.Standing.Status == record.Stolen })
		if len(page.Records) > 0 || page.Next == "" {
			return page, nil
		}
		q.After, q.Limit = page.Next, 100
	}
}

// checkIssuer returns an error unless the key may withdraw a transaction.
func (s *sender) checkIssuer(ctx context.Context, named *chain.Transaction) error {
	var status client.TxStatus
	if s.rules.Params.Organisations != nil {
		found, err := s.node.Transaction(ctx, named.ID())
		if err != nil {
			return err
		}
		status = *found
	}
	if own := s.key.Address(); named.From != own && (s.name == "" || status.Organisation != s.name) {
		return fmt.Errorf("only its issuer can withdraw record %s: it is from %s, and your key is %s (pass --key)", named.ID().Short(), senderText(named.From, status.Organisation), senderText(own, s.name))
	}
	if status.Included == nil {
		return nil
	}
	account, err := s.node.Account(ctx, named.From)
	if err == nil && account.Writer.StolenAt(status.Included.Height) {
		err = fmt.Errorf("record %s needs no withdrawal: its key is %s, so it does not hold", named.ID().Short(), writerState(account.Writer))
	}
	return err
}

// lastWithdrawal returns the data of the issuer's last record about a subject if that is a withdrawal, or "".
func (s *sender) lastWithdrawal(ctx context.Context, subject string) string {
	page, err := s.lastRecord(ctx, subject)
	if err != nil || len(page.Records) == 0 || !page.Records[0].Withdrawal {
		return ""
	}
	data, _ := record.Record{Subject: subject, Text: page.Records[0].Text, Withdrawn: true}.Encode() // "" after an error
	return data
}

// checkWithdrawal returns an error if a withdrawal would have no effect, or another than the user
// expects. named is the transaction whose id the user gave, or nil.
func (s *sender) checkWithdrawal(ctx context.Context, subject string, named *chain.Transaction) error {
	if s.rules.Params.Organisations != nil && s.name == "" {
		if err := s.node.CheckWriter(ctx, s.key.Address()); err != nil {
			return err
		}
	}
	if named != nil {
		if err := s.checkIssuer(ctx, named); err != nil {
			return err
		}
	}
	if err := s.checkLastBatch(ctx, named); err != nil {
		return err
	}
	page, err := s.lastRecord(ctx, subject)
	switch {
	case errors.Is(err, client.ErrNoLookup) && named != nil:
		return nil
	case err != nil:
		return err
	case named != nil && len(page.Records) > 0 && !page.Records[0].Withdrawal && hasSuccessor(ctx, s.node, named.ID()):
		return fmt.Errorf("a later version has replaced record %s: to withdraw that one, pass its id %s", named.ID().Short(), page.Records[0].ID)
	case named != nil || len(page.Records) > 0:
		return nil
	}
	advice := fmt.Sprintf("see lp2pnode history %s, or wait until your record is in a block; for a record without a subject, pass its whole id", shellQuote(subject))
	if page.Behind != "" {
		advice += "; the node may lack it, because " + page.Behind
	}
	return fmt.Errorf("%s has no record about %q: %s", cmp.Or(s.name, "your key "+string(s.key.Address())), subject, advice)
}

// checkLastBatch returns an error if named is a batch of a log that goes on. Only the last batch
// gives a log its status.
func (s *sender) checkLastBatch(ctx context.Context, named *chain.Transaction) error {
	if named == nil {
		return nil
	}
	if b, _ := record.ParseBatch(named.Data); b.Lines == 0 {
		return nil
	}
	if next, _ := nextBatch(ctx, s.node, named); next != (chain.Hash{}) { // without an answer, the note must do
		return fmt.Errorf("record %s is a batch of a log that goes on in %s: to withdraw the log, stop it, and pass the id of its last batch, which lp2pnode verify prints", named.ID().Short(), next.Short())
	}
	fmt.Fprintln(s.keys.err, "The status of a log is that of its last batch. If the log goes on, verify no longer shows this withdrawal.")
	return nil
}
