package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/peernames"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	"github.com/lp2pnode/lp2pnode/internal/jsonout"
)

// watchOptions are the flags of watch.
type watchOptions struct {
	kinds         []string
	fromHeight    uint64
	from          string
	account       string
	confirmations uint64
	has           func(flag string) bool
}

func newWatch(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Follow the chain, and show blocks as they are added or reverted.",
		Long: `Show each new block of the best chain, and each block that is reverted because another branch has
won. Use --kinds to see other events as well. The command runs until you press Ctrl-C. If the
connection is lost, it says so, reconnects and continues where it left off.

With --account, it shows what an account has sent and received in each of these blocks. With
--confirmations, it shows a block only once that is confirmed, which on a chain with validators
means final. With either flag and no starting point, the first event says where the command begins.
To continue after a restart without a gap or a repeat, store the last id that --json has printed,
and pass it to --from.`,
		Example: "  lp2pnode watch\n  lp2pnode watch --from-height 100 --json\n  lp2pnode watch --kinds transaction,final\n  lp2pnode watch --account shop --confirmations 6 --from genesis --json",
	}
	o := &watchOptions{has: cmd.Flags().Changed}
	cmd.Flags().StringSliceVar(&o.kinds, "kinds", []string{string(client.EventBlock)}, "Show events of these `KINDS`: block, transaction, peer, final.")
	cmd.Flags().Uint64Var(&o.fromHeight, "from-height", 0, "Start with the block at this `HEIGHT` instead of the next new block.")
	cmd.Flags().StringVar(&o.from, "from", "", "Continue after this `POSITION`, which is the id of an event, or genesis.")
	cmd.Flags().StringVar(&o.account, "account", "", "Show the transactions of the key with this `NAME`, or of this address.")
	cmd.Flags().Uint64Var(&o.confirmations, "confirmations", 0, "Show a block only once it has `N` confirmations.")
	c.withNode(onlyReads(cmd), func(ctx context.Context, node *client.Client, _ []string) error {
		return o.run(c.keepTrying(ctx), c, node)
	})
	cmd.PreRun = func(cmd *cobra.Command, _ []string) {
		if o.has("account") { // Only then does the command refer to the user's keys.
			withPurpose(cmd, toSign)
		}
	}
	cmd.Flags().Lookup("json").Usage = "Print each event as a line of JSON, in the format of GET /v1/events."
	return cmd
}

// run prints events until ctx ends.
func (o *watchOptions) run(ctx context.Context, c *cli, node *client.Client) error {
	filter, err := o.filter(c)
	if err != nil {
		return err
	}
	after, err := o.position(ctx, c, node)
	if err != nil {
		return err
	}
	if after == (chain.Cursor{}) && !c.json {
		fmt.Fprintf(c.err, "Waiting for events of %s. Press Ctrl-C to stop.\n", node.Redacted())
	}
	var wanted []client.EventKind
	for _, kind := range o.kinds {
		wanted = append(wanted, client.EventKind(kind))
	}
	_, stop := c.watchOutages(ctx, node, checkInterval)
	defer stop()
	ctx = client.KeepTrying(ctx, keepTryingLimit, nil) // An outage behind a proxy would otherwise be reported twice.
	var w watched
	for e, err := range node.FilteredEvents(ctx, after, filter, wanted...) {
		switch {
		case err != nil:
		case e.Kind == client.EventStart:
			err = printStart(c, e.At, filter)
		case e.Account != nil:
			err = printAccountEvent(c, &e)
		default:
			if !c.json {
				w.update(ctx, c, node, &e)
			}
			err = printEvent(c, &e, w)
		}
		if errors.Is(err, client.ErrUnknownBranch) {
			return fmt.Errorf("%w, %s: ask a node that has followed that branch, or begin again with --from genesis",
				client.ErrUnknownBranch, client.EventID(after))
		}
		if err != nil {
			return err
		}
		after = e.At
	}
	return nil
}

// filter returns the filter that the flags ask for.
func (o *watchOptions) filter(c *cli) (filter client.EventFilter, err error) {
	filter.Confirmations = o.confirmations
	switch {
	case o.confirmations > client.MaxConfirmations:
		err = usagef("--confirmations: want at most %d, got %d", client.MaxConfirmations, o.confirmations)
	case o.account != "":
		filter.Account, err = (&keyring{cli: c}).address(o.account)
	case o.has("account"):
		err = usagef("--account: want an address or the name of a key, got nothing")
	}
	return filter, err
}

// position returns the block after which the flags begin, or zero if they leave that to the node.
func (o *watchOptions) position(ctx context.Context, c *cli, node *client.Client) (chain.Cursor, error) {
	switch {
	case o.has("from") && o.has("from-height"):
		return chain.Cursor{}, usagef("--from and --from-height do not go together: leave out one of them")
	case !o.has("from") && !o.has("from-height"):
		return chain.Cursor{}, nil
	case o.has("from") && o.from != "genesis":
		after, err := client.ParseEventID(o.from)
		if err != nil || after == (chain.Cursor{}) {
			return after, usagef("--from: want genesis, or the id of an event as HEIGHT:HASH, got %.100q", o.from)
		}
		return after, nil
	}
	if _, err := c.awaitPin(ctx, node, 0); err != nil { // Until then, that height may be on the refused branch.
		return chain.Cursor{}, err
	}
	parent, err := findBlock(waitWhileBehind(ctx), node, strconv.FormatUint(max(o.fromHeight, 1)-1, 10))
	if err != nil {
		return chain.Cursor{}, err
	}
	return parent.Cursor(), nil
}

// watched is what the lines of watch need to know about the node.
type watched struct {
	names         peernames.Names
	hasValidators bool
	asked         time.Time
}

// namesLifetime keeps a burst of blocks from causing requests for each.
const namesLifetime = time.Second

// update asks the node again if an event is about a block. If the node does not answer, the earlier names stay.
func (w *watched) update(ctx context.Context, c *cli, node *client.Client, e *client.Event) {
	isAboutBlock := e.Kind == client.EventBlock || e.Kind == client.EventRevert
	if !isAboutBlock || time.Since(w.asked) < namesLifetime {
		return
	}
	if status, err := node.Status(client.KeepTrying(ctx, 0, nil)); err == nil {
		w.names = c.askNames(ctx, node, status)
		w.hasValidators = status.Final != nil
	}
	w.asked = time.Now()
}

// printEvent prints an event as a line of text, or in the form of the API.
func printEvent(c *cli, e *client.Event, w watched) error {
	var data any
	var columns []string
	var shade screen.Colour
	at, id := time.Now(), ""
	switch e.Kind {
	case client.EventBlock:
		data, id = json.RawMessage(e.Block.Raw()), client.EventID(e.At)
		at, shade = time.UnixMilli(int64(e.Block.Timestamp)), screen.Green
		columns = []string{fmt.Sprintf("block %d", e.Block.Height), e.Block.Hash.String(), "by " + minerName(w.names, e.Block.Miner)}
		if note := quotedNote(w.names, string(e.Block.Miner), e.Block.Data); note != "" {
			columns = append(columns, note)
		}
		if e.Block.TxCount > 0 {
			columns = append(columns, count(e.Block.TxCount, "transaction"))
		}
		if names := namesOfEvent(e); len(names) > 0 {
			if columns = append(columns, "from "+namesText(names)); c.json {
				if err := printEventJSON(c, "names", "", names); err != nil {
					return err
				}
			}
		}
	case client.EventRevert:
		data, id = json.RawMessage(e.Header.Canonical()), client.EventID(e.At)
		why := "another branch has more work"
		if w.hasValidators { // The event does not say whether work or finality has decided.
			why = "another branch has won"
		}
		if e.Header.TxCount > 0 {
			why += "; it had " + count(e.Header.TxCount, "transaction")
		}
		shade, columns = screen.Magenta, []string{fmt.Sprintf("reverted block %d", e.Header.Height), e.Header.Hash.String(), why}
	case client.EventTransaction:
		tx := e.Transaction
		data = client.PoolTransaction{ID: tx.ID(), Transaction: client.Transaction{Transaction: tx}, Organisation: e.Organisation(tx.From)}
		columns = []string{"transaction", tx.ID().String(), "from " + printable(senderText(tx.From, e.Organisation(tx.From)))}
		if tx.To != "" {
			columns = append(columns, fmt.Sprintf("%d to %s", tx.Amount, tx.To))
		}
		if tx.Data != "" {
			columns = append(columns, printable(shorten(tx.Data, 60)))
		}
	case client.EventPeer:
		data, columns = e.Peer, []string{"peer " + string(e.Peer.State), printable(e.Peer.ID), printable(e.Peer.Agent)}
	case client.EventFinal:
		data, shade, columns = e.Final, screen.Cyan, []string{fmt.Sprintf("final block %d", e.Final.Height), e.Final.Hash.String()}
	}
	if !c.json {
		for i, column := range columns {
			columns[i] = abbrev.Shorten(column)
		}
		return c.out.event(screen.Event{At: at, Colour: shade, Columns: columns})
	}
	return printEventJSON(c, e.Kind, id, data)
}

// printStart prints where a filtered stream begins, which is the first position that a program can store.
func printStart(c *cli, at chain.Cursor, filter client.EventFilter) error {
	switch {
	case filter == client.EventFilter{}: // Programs that read a plain stream expect no start.
		return nil
	case c.json:
		return printEventJSON(c, client.EventStart, client.EventID(at), struct {
			chain.Cursor
			client.EventFilter
		}{at, filter})
	}
	return c.out.event(screen.Event{At: time.Now(), Columns: []string{fmt.Sprintf("start after block %d", at.Height), abbrev.Shorten(at.Hash.String())}})
}

// printAccountEvent prints a line for each transaction. In JSON, it also prints a block without any, because that moves the position.
func printAccountEvent(c *cli, e *client.Event) error {
	b := e.Account
	if c.json {
		if names := namesOfAccountEvent(e); len(names) > 0 {
			if err := printEventJSON(c, "names", "", names); err != nil {
				return err
			}
		}
		return printEventJSON(c, e.Kind, client.EventID(e.At), b)
	}
	line := screen.Event{At: time.UnixMilli(int64(b.Timestamp)), Colour: screen.Green}
	label := fmt.Sprintf("block %d", b.Height)
	if e.Kind == client.EventRevert {
		line = screen.Event{At: time.Now(), Colour: screen.Magenta}
		label = "reverted " + label
	}
	for _, tx := range b.Transactions {
		what := fmt.Sprintf("%d from %s to %s", tx.Amount, tx.From, tx.To)
		if tx.To == "" {
			what = "a record"
		}
		line.Columns = []string{label, abbrev.Shorten(tx.ID.String()), printable(abbrev.Shorten(what))}
		if tx.Data != "" {
			line.Columns = append(line.Columns, printable(shorten(tx.Data, 60)))
		}
		if err := c.out.event(line); err != nil {
			return err
		}
	}
	return nil
}

// namesOfAccountEvent returns the organisations of the senders in an account's part of a block.
func namesOfAccountEvent(e *client.Event) client.Names {
	names := client.Names{}
	for _, tx := range e.Account.Transactions {
		if name := e.Organisation(tx.From); name != "" {
			names[tx.From] = name
		}
	}
	return names
}

func printEventJSON(c *cli, kind client.EventKind, id string, data any) error {
	return jsonout.Write(c.out, c.withCutOff(struct {
		Event client.EventKind `json:"event"`
		ID    string           `json:"id,omitempty"`
		Data  any              `json:"data"`
	}{kind, id, data}))
}
