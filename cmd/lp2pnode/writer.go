package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

func newWriter(c *cli) *cobra.Command {
	return group(&cobra.Command{
		Use:     "writer",
		Short:   "Show, add and revoke the keys that write for an organisation.",
		Example: "  lp2pnode writer add archive --key admin\n  lp2pnode writer list",
	}, newWriterRequest(c), newWriterAdd(c), newWriterRevoke(c), newWriterList(c))
}

// withAdministrator makes a command send an order of an administration key.
func (c *cli) withAdministrator(cmd *cobra.Command, run func(ctx context.Context, s *sender, all *client.Organisations, arg string) error) *cobra.Command {
	c.withSender(cmd, func(ctx context.Context, s *sender, args []string) error {
		all, err := s.beginOrder(ctx, cmd)
		if err != nil {
			return err
		}
		return run(ctx, s, all, args[0])
	})
	cmd.Flags().Lookup("key").Usage = "Sign with the administration key that has this `NAME` or address. By default, the command uses the one that you hold."
	return withoutFee(cmd)
}

// chooseAdministrator sets the key that signs, and returns its organisation. That is the named one,
// unless name is "".
func (s *sender) chooseAdministrator(all *client.Organisations, name string) (string, error) {
	candidates := all.Organisations
	if name != "" {
		o, err := activeOrganisation(all, name)
		if err != nil {
			return "", err
		}
		candidates = []client.Organisation{o}
	}
	entries, _ := s.keys.list()
	if s.keyName != "" {
		entry, err := s.keys.choose(s.keyName)
		if err != nil {
			return "", err
		}
		entries = append(entries[:0], entry)
	}
	var own []client.Organisation
	for _, o := range candidates {
		for _, e := range entries {
			if e.Address == o.Administrator && !slices.Contains(own, o) {
				own = append(own, o)
			}
		}
	}
	wanted := "an administration key (lp2pnode organisation list shows them)"
	if name != "" {
		wanted = fmt.Sprintf("the administration key of %s, which is %s", name, candidates[0].Administrator)
	}
	switch {
	case len(own) > 1:
		return "", usagef("you have the administration keys of %s and %s: choose one with --key", own[0].Name, own[1].Name)
	case len(own) == 0 && s.keyName != "":
		return "", s.keys.withKeysOfServices(fmt.Errorf("--key %s is not %s", s.keyName, wanted))
	case len(own) == 0:
		return "", s.keys.withKeysOfServices(fmt.Errorf("no key in %s is %s: run the command where that key is", s.keys.searched(), wanted))
	}
	s.keyName = string(own[0].Administrator)
	return own[0].Name, nil
}

// writerChange is the JSON of writer add and writer revoke.
type writerChange struct {
	client.WriterEntry        // at the node's tip
	Done               bool   `json:"done"`            // the tip has the change
	Order              *sent  `json:"order,omitempty"` // absent if none was needed
	Label              string `json:"label,omitempty"`
}

// changeWriter sends an order unless done accepts the key's state. goal says what the key
// is then. order is called only if one is needed. label, unless it is nil, becomes the key's label.
func (s *sender) changeWriter(ctx context.Context, key chain.Address, label *string, goal string, done func(chain.Writer) bool, order func(chain.Writer) (string, error)) error {
	answer := writerChange{Address: key}
	look := func() (bool, error) {
		account, err := s.node.Account(ctx, key)
		if err == nil {
			answer.Writer, answer.Done = account.Writer, done(account.Writer)
		}
		return answer.Done, err
	}
	var data string
	already, err := look()
	if err == nil && !already {
		data, err = order(answer.Writer)
	}
	if err == nil && label != nil { // first, so that no interruption leaves a writer without it
		err = s.keys.setLabel(key, *label)
	}
	if err != nil {
		return err
	}
	answer.Label = s.keys.label(key)
	who := labelled(key, answer.Label)
	if already {
		return s.keys.showf(&answer, "Nothing was sent: %s is already %s.\n", who, goal)
	}
	if answer.Order, _, err = s.ensureOrder(ctx, data); err != nil {
		return err
	}
	if _, err := look(); err != nil && (answer.Order == nil || answer.Order.State == client.SendRecorded) {
		return err
	}
	if !answer.Done {
		return s.keys.showf(&answer, "The governance transaction is pending. Once it is in a block, %s is %s.\nTo wait for that: lp2pnode tx %s --wait final%s\n", who, goal, answer.Order.ID, s.keys.nodeFlags())
	}
	return s.keys.showf(&answer, "%s is now %s.\n", who, goal)
}

func newWriterAdd(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add KEY|LINE",
		Short: "Authorize a key to write for your organisation.",
		Long: `Authorize a key to write for your organisation. KEY is the name or address of one of your keys, and
the command signs with both that key and the administration key.

Use --label to note who holds the key. The label is stored beside your keys on this machine only,
and is shown by writer list and writer revoke. To change it, run the command again with the key's
address.

If the key is on another machine, its holder runs lp2pnode writer request and sends you the
resulting line.` + aboutLine,
		Example: "  lp2pnode writer add archive --key admin\n  lp2pnode writer add north:12D3KooW…:5f0c… --key admin\n  lp2pnode writer add request.txt --label \"Anna Berg, accounts\" --key admin",
	}
	typed := cmd.Flags().String("label", "", "Note who holds the key in this `TEXT`, which is kept off the chain. An empty text removes the label.")
	return c.withAdministrator(cmd, func(ctx context.Context, s *sender, all *client.Organisations, arg string) error {
		if !cmd.Flags().Changed("label") {
			return s.addWriter(ctx, all, arg, nil)
		}
		label, err := cleanLabel(*typed)
		if err != nil {
			return usagef("--label: %w", err)
		}
		return s.addWriter(ctx, all, arg, &label)
	})
}

func (s *sender) addWriter(ctx context.Context, all *client.Organisations, arg string, label *string) (err error) {
	var q chain.WriterRequest
	local, notLocal := s.keys.choose(cmp.Or(arg, "-"))
	if notLocal == nil {
		q.Key = local.Address
	} else if q.Key, err = chain.ParseAddress(arg); err != nil {
		if q, err = s.readRequest(arg, "the name of one of your keys, "); err != nil && isMissingKey(notLocal) {
			return s.keys.withKeysOfServices(err)
		} else if err != nil {
			return err
		}
	}
	name, err := s.chooseAdministrator(all, q.Organisation)
	if err != nil {
		return err
	}
	writes := func(w chain.Writer) bool {
		return w.Organisation == name && (w.State == chain.WriterActive || w.State == chain.WriterAdministrator)
	}
	return s.changeWriter(ctx, q.Key, label, "a writer of "+name, writes, func(w chain.Writer) (string, error) {
		switch err := checkNewKey(q.Key, w, name); {
		case err != nil:
			return "", err
		case slices.ContainsFunc(all.Proposals, func(p client.OrganisationProposal) bool { return p.Administrator == q.Key }):
			return "", fmt.Errorf("the validators are voting on %s as the administration key of %s, which it cannot become once it has written: for a writer, create another key", q.Key, name)
		case notLocal == nil:
			key, err := s.keys.open(ctx, local)
			if err == nil {
				q, err = client.SignWriterRequest(s.rules, name, key.signer)
			}
			if err != nil {
				return "", err
			}
		case q.Organisation == "":
			return "", usagef("%s is not one of your keys, and a key has to agree: ask its holder to run lp2pnode writer request %s --key %[1]s, and pass the line that it prints", q.Key, name)
		}
		return chain.AddWriterOrder(q), nil
	})
}

// checkNewKey says what to do if a key cannot join an organisation any more.
func checkNewKey(key chain.Address, w chain.Writer, name string) error {
	if w.Organisation == "" || w.Organisation == name && w.State == chain.WriterProposed {
		return nil
	}
	if w.State == chain.WriterProposed {
		return fmt.Errorf("a validator's vote has bound %s to the name %s for ever, even if that was a typo: create a new key with lp2pnode key new NAME", key, w.Organisation)
	}
	return fmt.Errorf("%s belongs to %s (%s), and a key is admitted only once: create a new one with lp2pnode key new NAME", key, w.Organisation, writerState(w))
}

func newWriterRevoke(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "revoke KEY",
		Short: "Permanently revoke one of your organisation's writer keys.",
		Long: `Permanently revoke one of your organisation's writer keys. KEY is its address, or the name of one of
your keys. The key is then shown as "retired", and its existing records remain trusted.

To report the key as compromised, pass --stolen-since. The key is then shown as "stolen since block
N". Nodes flag its records from that block onwards, and those records cannot supersede or withdraw
others. If you do not know when the key was compromised, choose an early block.

To correct such a report, run the command again with a different block, or with --retired. Without
either flag, a compromised key stays marked as compromised.`,
		Example: "  lp2pnode writer revoke archive --key admin\n  lp2pnode writer revoke 12D3KooW… --stolen-since 1200 --key admin",
	}
	block := cmd.Flags().String("stolen-since", "", "Report the key as compromised, starting at the `BLOCK` with this height or hash.")
	retired := cmd.Flags().Bool("retired", false, "Retract the report that the key is compromised, so that all its records are trusted again.")
	return c.withAdministrator(cmd, func(ctx context.Context, s *sender, all *client.Organisations, arg string) error {
		if arg == "" {
			return usagef("KEY is empty: pass an address from lp2pnode writer list")
		}
		if *retired && cmd.Flags().Changed("stolen-since") {
			return usagef("a key is either retired or compromised: leave out --retired or --stolen-since")
		}
		if err := s.keys.checkUnique(arg); err != nil { // once one is revoked, the name would select the other
			return err
		}
		key, err := s.keys.address(arg)
		if err != nil {
			return err
		}
		want := chain.Writer{State: chain.WriterRetired}
		if cmd.Flags().Changed("stolen-since") {
			want.State = chain.WriterStolen
			if want.StolenSince, err = parseStolenSince(ctx, s.node, *block); err != nil {
				return err
			}
		}
		revoked := func(w chain.Writer) bool { return w.State == want.State && w.StolenSince == want.StolenSince }
		err = s.changeWriter(ctx, key, nil, writerState(want), revoked, func(w chain.Writer) (string, error) {
			if w.State == chain.WriterStolen && want.State == chain.WriterRetired && !*retired {
				want = w
				return "", errStaysStolen
			} else if w.Name() == "" {
				return "", fmt.Errorf("%s writes for no organisation, so there is nothing to revoke; lp2pnode writer list shows the keys", key)
			} else if w.State == chain.WriterAdministrator {
				return "", fmt.Errorf("%s is the administration key of %s, which only the validators replace; see lp2pnode organisation replace-key --help", key, w.Organisation)
			}
			_, err := s.chooseAdministrator(all, w.Organisation)
			if err == nil && w.State == chain.WriterStolen && (want.StolenSince == 0 || want.StolenSince > w.StolenSince) {
				fmt.Fprintf(c.err, "warning: the key was %s, so records that were in doubt will be trusted again; to undo this, run lp2pnode writer revoke %s --stolen-since %d%s\n", writerState(w), key, w.StolenSince, c.nodeFlags())
			}
			return chain.RevokeWriterOrder(key, want.StolenSince), err
		})
		if errors.Is(err, errStaysStolen) {
			answer := writerChange{Address: key, Writer: want, Done: true, Label: s.keys.label(key)}
			return s.keys.showf(&answer, "Nothing was sent: %s is revoked already, and stays %s.\nIf it was not compromised, pass --retired.\n", labelled(key, answer.Label), writerState(want))
		}
		return err
	})
}

var errStaysStolen = errors.New("only --retired takes back the report of a theft")

// parseStolenSince returns the height of --stolen-since.
func parseStolenSince(ctx context.Context, node *client.Client, text string) (uint64, error) {
	height, err := input.Height(text)
	if hash, notHash := input.Hash(text); notHash == nil {
		b, err := findBlock(waitWhileBehind(ctx), node, hash.String())
		if err != nil {
			return 0, fmt.Errorf("--stolen-since: %w", err)
		}
		height = b.Height
	} else if err != nil {
		return 0, usagef("--stolen-since: want the height or the hash of a block, got %.80q; lp2pnode blocks shows their times", text)
	}
	status, err := node.Status(ctx)
	if err == nil && height > status.Height+1 {
		err = usagef("--stolen-since: want a height up to %d, which is the next block, got %d", status.Height+1, height)
	}
	return max(height, 1), err // block 0 has no transactions
}

func newWriterList(c *cli) *cobra.Command {
	k := &keyring{cli: c}
	return c.withNodeAndKeys(onlyReads(c.withWide(&cobra.Command{
		Use:     "list [NAME]",
		Short:   "List the current and former keys of an organisation, or of all organisations if NAME is omitted.",
		Example: "  lp2pnode writer list\n  lp2pnode writer list north --json",
	})), func(ctx context.Context, node *client.Client, args []string) error {
		all, err := node.Organisations(ctx)
		if err != nil {
			return err
		}
		if len(args) > 0 {
			o, err := activeOrganisation(all, args[0])
			if err != nil && !errors.Is(err, errRemoved) {
				return err
			}
			all.Organisations = []client.Organisation{o}
		}
		list := []listedWriter{}
		for _, o := range all.Organisations {
			for w, err := range node.Writers(ctx, o.Name) {
				if err != nil {
					return err
				}
				list = append(list, listedWriter{w, o.Administrator == "", k.label(w.Address)})
			}
		}
		c.warnIfBehind(all)
		return c.show(k.printWriters)(list, nil)
	})
}

// listedWriter is the JSON of a key in writer list.
type listedWriter struct {
	client.WriterEntry
	Removed bool   `json:"removed,omitempty"` // its organisation is removed, so it does not write
	Label   string `json:"label,omitempty"`
}

func (k *keyring) printWriters(out *printer, list []listedWriter) {
	own := map[chain.Address]string{}
	entries, _ := k.list()
	for _, e := range entries {
		own[e.Address] = e.Name
	}
	var heading string
	if slices.ContainsFunc(list, func(w listedWriter) bool { return w.Label != "" }) {
		heading = "LABEL"
	}
	out.headings("ORGANISATION", "ADDRESS", "YOUR KEY", "ADDED", "REVOKED", "STATE", heading).abridgeIfNeeded("ADDED", "REVOKED", "YOUR KEY")
	for _, w := range list {
		revoked, state := "-", writerState(w.Writer)
		if w.Revoked > 0 {
			revoked = fmt.Sprint(w.Revoked)
		}
		if w.Removed {
			state += ", organisation removed"
		}
		out.row(w.Organisation, w.Address, cmp.Or(own[w.Address], "-"), w.Added, revoked, state, w.Label)
	}
}

// writerState shows what a key may do.
func writerState(w chain.Writer) string {
	if w.State == chain.WriterStolen {
		return fmt.Sprintf("stolen since block %d", w.StolenSince)
	}
	return string(w.State)
}
