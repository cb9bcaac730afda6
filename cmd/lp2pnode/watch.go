package main

import (
	"context"
	"encoding/json"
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

func newWatch(c *cli) *cobra.Command {
	var from uint64
	var kinds []string
	var position, account string
	var filter client.EventFilter
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Follow the chain, and show blocks as they are added or reverted.",
		Long: `Show each new block of the best chain, and each block that is reverted because another branch has
won. Use --kinds to see other events as well. The command runs until you press Ctrl-C. If the
connection is lost, it says so, reconnects and continues where it left off.

With --account, it shows what an account has sent and received in each of these blocks. To continue
after a restart without a gap or a repeat, store the last id that --json has printed, and pass it to --from.`,
		Example: "  lp2pnode watch\n  lp2pnode watch --from-height 100 --json\n  lp2pnode watch --kinds transaction,final\n  lp2pnode watch --account shop --confirmations 6 --from genesis --json",
	}
	cmd.Flags().StringSliceVar(&kinds, "kinds", []string{string(client.EventBlock)}, "Show events of these `KINDS`: block, transaction, peer, final.")
	cmd.Flags().Uint64Var(&from, "from-height", 0, "Start with the block at this `HEIGHT` instead of the next new block.")
	cmd.Flags().StringVar(&position, "from", "", "Continue after this `POSITION`, which is the id of an event, or genesis.")
	cmd.Flags().StringVar(&account, "account", "", "Show the transactions of the key with this `NAME`, or of this address.")
	cmd.Flags().Uint64Var(&filter.Confirmations, "confirmations", 0, "Show a block only once it has `N` confirmations.")
	c.withNodeAndKeys(onlyReads(cmd), func(ctx context.Context, node *client.Client, _ []string) (err error) {
		ctx = c.keepTrying(ctx)
		has := cmd.Flags().Changed
		switch {
		case has("from") && has("from-height"):
			return usagef("--from and --from-height do not go together: leave out one of them")
		case has("account") && account == "":
			return usagef("--account: want an address or the name of a key, got nothing")
		}
		if account != "" {
			if filter.Account, err = (&keyring{cli: c}).address(account); err != nil {
				return err
			}
		}
		var after chain.Cursor // the zero cursor is the tip
		if has("from") && position != "genesis" {
			if after, err = client.ParseEventID(position); err != nil {
				return usagef("--from: %w", err)
			}
		} else if has("from") || has("from-height") {
			if _, err := c.awaitPin(ctx, node, 0); err != nil { // Until then, that height may be on the refused branch.
				return err
			}
			parent, err := findBlock(waitWhileBehind(ctx), node, strconv.FormatUint(max(from, 1)-1, 10))
			if err != nil {
				return err
			}
			after = parent.Cursor()
		} else if !c.json {
			fmt.Fprintf(c.err, "Waiting for events of %s. Press Ctrl-C to stop.\n", node.Redacted())
		}
		var wanted []client.EventKind
		for _, kind := range kinds {
			wanted = append(wanted, client.EventKind(kind))
		}
		_, stop := c.watchOutages(ctx, node, checkInterval)
		defer stop()
		ctx = client.KeepTrying(ctx, keepTryingLimit, nil) // An outage behind a proxy would otherwise be reported twice.
		var w watched
		for e, err := range node.FilteredEvents(ctx, after, filter, wanted...) {
			if err != nil {
				return err
			}
			if e.Account != nil {
				if err := printAccountEvent(c, &e); err != nil {
					return err
				}
				continue
			}
			if !c.json {
				w.update(ctx, c, node, &e)
			}
			if err := printEvent(c, &e, w); err != nil {
				return err
			}
		}
		return nil
	})
	cmd.Flags().Lookup("json").Usage = "Print each event as a line of JSON, in the format of GET /v1/events."
	return cmd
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

// printAccountEvent prints a line for each transaction. In JSON, it also prints a block without any, because that moves the position.
func printAccountEvent(c *cli, e *client.Event) error {
	b := e.Account
	if c.json {
		return printEventJSON(c, e.Kind, client.EventID(e.At), b)
	}
	line := screen.Event{At: time.UnixMilli(int64(b.Timestamp)), Colour: screen.Green}
	label := fmt.Sprintf("block %d", b.Height)
	if e.Kind == client.EventRevert {
		line, label = screen.Event{At: time.Now(), Colour: screen.Magenta}, "reverted "+label
	}
	for _, tx := range b.Transactions {
		what := fmt.Sprintf("%d from %s to %s", tx.Amount, tx.From, tx.To)
		if tx.To == "" {
			what = "a record"
		}
		line.Columns = []string{label, abbrev.Shorten(tx.ID.String()), abbrev.Shorten(what), printable(shorten(tx.Data, 60))}
		if err := c.out.event(line); err != nil {
			return err
		}
	}
	return nil
}

func printEventJSON(c *cli, kind client.EventKind, id string, data any) error {
	return jsonout.Write(c.out, c.withCutOff(struct {
		Event client.EventKind `json:"event"`
		ID    string           `json:"id,omitempty"`
		Data  any              `json:"data"`
	}{kind, id, data}))
}
