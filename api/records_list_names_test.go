package api

import (
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

func TestListGivesAnArchiveTheStatusOfItsName(t *testing.T) {
	cfg := toyConfig()
	_, north := keyOf(northKey)
	_, south := keyOf(strangerKey)
	cfg.Params.Validators, cfg.Params.MaxDataBytes = chain.Validators{testAddress: 1}, 2048
	cfg.Params.Organisations = map[string]chain.Address{"north": north, "south": south}
	n := openNode(t, cfg)
	_, c := serve(t, n)
	nonces := map[byte]uint64{}
	send := func(seed byte, r record.Record) {
		t.Helper()
		data, err := r.Encode()
		if err != nil {
			t.Fatal(err)
		}
		n.add(t, n.sign(seed, chain.Transaction{Nonce: nonces[seed], Data: data}))
		nonces[seed]++
		n.mine(t, testAddress)
	}
	check := func(want ...record.Status) {
		t.Helper()
		page, err := c.FindRecords(t.Context(), client.RecordQuery{All: true})
		if err != nil {
			t.Fatal(err)
		}
		var got []record.Status
		for _, r := range page.Records {
			if r.Subject == "" {
				got = append(got, r.Standing.Status)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("want %v, got %v", want, got)
		}
	}
	first, second := record.Batch{Files: 1, Root: chain.Hash{1}}.String(), record.Batch{Files: 2, Root: chain.Hash{2}}.String()
	send(northKey, record.Record{Text: first})
	send(strangerKey, record.Record{Subject: "other", Text: first})
	send(strangerKey, record.Record{Subject: "other", Withdrawn: true})
	send(northKey, record.Record{Subject: "minutes", Text: first})
	check(record.Current)
	send(northKey, record.Record{Text: second})
	send(northKey, record.Record{Subject: "minutes", Text: second})
	check(record.Replaced, record.Current)
	send(northKey, record.Record{Subject: "minutes", Text: first})
	check(record.Current, record.Replaced)
	send(northKey, record.Record{Subject: "minutes", Withdrawn: true})
	check(record.Withdrawn, record.Replaced)
}
