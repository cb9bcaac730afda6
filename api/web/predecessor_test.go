package web_test

import (
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/chain"
)

func TestPageOfASuccessorChecksTheProofsOfItsPredecessor(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	old := newOffice(t)
	receipt := old.receipt(old.send(clerk, chain.Transaction{Data: recordOfFile("contract.pdf", "pay 100")}).ID())
	proof, err := web.Proof(receipt.Canonical(), nil, old.Rules().Params.Canonical())
	if err != nil {
		t.Fatal(err)
	}
	receipt.Finality.Certificate.Round++
	dir := writeFolder(t, map[string]string{"contract.pdf": "pay 100", "proof.html": string(proof), "forged.json": string(receipt.Canonical())})
	key, _ := keyOf(clerk)
	sender := client.NewSender(client.New(old.url), key, client.SenderConfig{})
	for _, lines := range []string{"one\n", "one\ntwo\n"} { // Each run makes a batch with a receipt of its own.
		write(t, filepath.Join(dir, "app.log"), []byte(lines))
		if _, err := archive.RecordLog(t.Context(), sender, filepath.Join(dir, "app.log"), filepath.Join(dir, "app.jsonl"), archive.Options{}); err != nil {
			t.Fatal(err)
		}
	}

	successor := newOffice(t, func(p *chain.Params) { p.Timestamp++ })
	server := newServer(t, api.New(successor.Node, api.Config{Predecessors: []chain.Params{old.Rules().Params}}))
	drop := func(name string) {
		b.do(chromedp.SetUploadFiles(chromedp.CSS("#findfile"), []string{filepath.Join(dir, name)}))
	}
	b.open(server.URL + "/#/records")
	drop("contract.pdf")
	b.awaitText(rowOf("contract.pdf"), "Not on record. Earlier records are in the ledger union.")
	drop("proof.html")
	b.awaitText(rowOf("contract.pdf")+" .lead.reserved", "VALID: contract.pdf was on record in the earlier ledger union by ")

	b.view("#/receipt")
	for name, want := range map[string]string{
		"app.jsonl":   "on record in the earlier ledger union by ",
		"forged.json": "NOT VALID: the receipt does not prove that chain union has its block",
	} {
		b.do(chromedp.SetUploadFiles(chromedp.CSS("#receiptfile"), []string{filepath.Join(dir, name)}))
		b.awaitText("#verdict", want)
	}
}
