package api

//lint:file-ignore SA1019 This file is about the deprecated names.

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func wantParts(t *testing.T, body []byte, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(string(body), part) {
			t.Errorf("want %s in %.2000s", part, body)
		}
	}
}

func TestDeprecatedNamesReportAReorg(t *testing.T) {
	n := newNode(t)
	n.grow(t, n.grow(t, n.ledger.Tip(), "first", 11)[0], "heavier", 12)
	n.add(t, n.sign(1, chain.Transaction{Data: "waits"}))
	url, c := serve(t, n)
	for path, parts := range map[string][]string{
		"/v1/reorganisations?limit=1": {`"length":11`, `"origin":"sync"`, `"via":"sync"`},
		"/v1/reorganisations/0":       {`"blocks":[`, `"via":"sync"`},
		"/v1/forks":                   {`"via":"sync"`},
		"/v1/pool":                    {`{"origin":"api","via":"api"}`},
		"/metrics":                    {"reorganisation_depth_blocks_count 1\n", `reorganisation_depth_blocks_bucket{le="10"} 0`},
	} {
		_, body := call(t, "GET", url+path)
		wantParts(t, body, parts...)
	}
	if list, err := c.Reorganisations(t.Context(), 5); err != nil || len(list) != 1 {
		t.Errorf("got %+v, %v", list, err)
	}
	if r, err := c.Reorganisation(t.Context(), 0); err != nil || len(r.Old.Blocks) != 11 {
		t.Errorf("got %+v, %v", r, err)
	}
}

func TestDeprecatedFieldsDescribeARecord(t *testing.T) {
	n := newMiner(t)
	genesis := n.ledger.Tip()
	tx := n.add(t, n.sign(1, chain.Transaction{Data: "a record"}))
	b, tip := n.mine(t, testAddress), n.mine(t, testAddress)
	url, c := serve(t, n)
	if s, err := c.Status(t.Context()); err != nil || s.TipTime != tip.Timestamp {
		t.Errorf("got %+v, %v", s, err)
	}
	if r, err := c.Records(t.Context(), chain.DataHashes(tx.Data)[0], 1); err != nil || len(r) != 1 || r[0].Place.Block != b.Hash {
		t.Errorf("got %+v, %v", r, err)
	}
	if h, err := c.History(t.Context(), tx.From, "", 1); err != nil || len(h.Entries) != 1 || h.Entries[0].Place.Block != b.Hash {
		t.Errorf("got %+v, %v", h, err)
	}
	receipt, err := c.Receipt(t.Context(), tx.ID())
	if err != nil {
		t.Fatal(err)
	}
	_, body := postJSON(t, url+"/v1/receipts/verify", receipt.Canonical())
	wantParts(t, body, `"proved":true`, `"tip_on_best_chain":true`, `"trusted":"this node`)
	n.grow(t, genesis, "heavier", 3)
	_, body = postJSON(t, url+"/v1/receipts/verify", receipt.Canonical())
	wantParts(t, body, `"proved":false`, `"tip_on_best_chain":false`, `"trusted":"block `)
}

func TestDeprecatedFieldsReportAFullDisk(t *testing.T) {
	cfg, disk := toyConfig(), vfs.NewMem()
	disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 7, TotalBytes: 9000})
	cfg.FS = disk
	url, _ := serve(t, openNode(t, cfg))
	_, body := call(t, "GET", url+"/v1/status")
	wantParts(t, body, `"writes_held":"the disk is full`, `"writes_paused":"the disk is full`)
}

func TestDeprecatedFieldsAnswerAnOperator(t *testing.T) {
	url, c := serve(t, newNode(t))
	if _, err := c.Ban(t.Context(), string(testAddress), 0, ""); err != nil {
		t.Fatal(err)
	}
	_, body := call(t, "DELETE", url+"/v1/admin/bans?id="+string(testAddress), "Authorization: Bearer "+adminToken)
	wantParts(t, body, `"lifted":true`)
	if lifted, err := c.Lift(t.Context(), string(testAddress)); lifted || err != nil {
		t.Errorf("want no ban left, got %v, %v", lifted, err)
	}
	if b, err := c.Backup(t.Context(), t.TempDir(), nil); err != nil || b.Made.IsZero() || !b.Made.Equal(b.Time) {
		t.Errorf("got %+v, %v", b, err)
	}
}

func TestDeprecatedDeedsUseTheOldWords(t *testing.T) {
	var p p2p.Peer
	wantParts(t, newEvent("peer", peerInfo(p)).Data, `"deeds":[]`)
	p.Events = append(p.Events, reputation.PeerEvent{Event: reputation.EventDisconnected, Reason: reputation.ReasonPruned})
	wantParts(t, newEvent("peer", peerInfo(p)).Data, `"act":"left","reason":"trimmed"`, `"event":"disconnected","reason":"pruned"`)
}
