package main

import (
	"fmt"
	"os"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// sent is the JSON of a transaction that the node accepted.
type sent struct {
	ID          chain.Hash         `json:"id"`
	Transaction client.Transaction `json:"transaction"`
	Receipt     *receiptFile       `json:"receipt,omitempty"`
	State       client.SendState   `json:"state"`
	Reused      bool               `json:"reused,omitempty"`

	Confirmations uint64 `json:"confirmations,omitempty"` // with --confirmations

	Organisation string `json:"organisation,omitempty"` // of the sender
}

func (s *sender) newSent(r client.Sent) *sent {
	return &sent{ID: r.Transaction.ID(), Transaction: client.Transaction{Transaction: r.Transaction}, State: r.State, Reused: r.Reused, Organisation: s.name}
}

// printSent shows a transaction and its state. On a terminal, a record lacks its nonce and data, which tx shows.
func printSent(out *printer, tx *sent) {
	out.row("transaction", tx.ID)
	t := tx.Transaction.Transaction
	isRecord := t.To == ""
	if isRecord && out.isTerminal() {
		out.row("from", senderText(t.From, tx.Organisation))
		if t.Fee > 0 {
			out.row("fee", t.Fee)
		}
	} else {
		printTransaction(out, t, tx.Organisation, tx.Organisation != "")
	}
	out.row("state", sentStateText(tx))
}

// sentStateText calls a payment settled where a record is recorded.
func sentStateText(tx *sent) string {
	done := "settled"
	if to := tx.Transaction.To; to == "" || to == chain.SystemAddress {
		done = string(client.SendRecorded)
	}
	switch {
	case tx.State == client.SendPending && tx.Confirmations > 0:
		return fmt.Sprintf("in a block with %s, but not %s yet", count(tx.Confirmations, "confirmation"), done)
	case tx.State == client.SendPending:
		return fmt.Sprintf("pending: the node has it, but it is not %s yet", done)
	case tx.State == client.SendRecorded && tx.Confirmations > 0:
		return fmt.Sprintf("%s, with %s", done, count(tx.Confirmations, "confirmation"))
	case tx.State == client.SendRecorded:
		return done
	}
	return string(tx.State)
}

// showSent prints a transaction, and on a terminal the next command.
func (c *cli) showSent(tx *sent, err error) error {
	if err = c.show(printSent)(tx, err); err == nil && !c.json && c.err.IsTerminal() {
		file := "receipt.json"
		if _, err := os.Lstat(file); err == nil {
			file = "receipt-" + tx.ID.String()[:12] + ".json"
		}
		fmt.Fprintf(c.err, "\nTo get a receipt:\n\n    lp2pnode receipt %s --out %s%s\n", tx.ID, file, c.nodeFlags())
	}
	return err
}
