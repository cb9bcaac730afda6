package governancelog

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

// history has the system account after each block, all of which have a governance transaction.
type history []chain.Account

func (h history) Account(chain.Address) (chain.Account, error) { return h[len(h)-1], nil }

func (h history) History(_ chain.Address, before *store.TxPos, _ int) ([]store.Location, error) {
	height := uint64(len(h) - 1)
	if before != nil {
		height = before.Height - 1
	}
	return []store.Location{{Height: height, Block: chain.Hash{byte(height)}}}, nil
}

func (h history) UndoData(block chain.Hash) (chain.Diff, error) {
	return chain.Diff{{Address: chain.SystemAddress, Old: h[block[0]-1]}}, nil
}

func TestEachChangeIsLoggedOnceWhenItIsFinal(t *testing.T) {
	a := chain.AddressOf(bytes.Repeat([]byte{1}, 32))
	b := chain.AddressOf(bytes.Repeat([]byte{2}, 32))
	type keys = map[string]chain.Address
	systemAccounts := []chain.SystemAccount{
		{Validators: chain.Validators{a: 1}, Organisations: keys{"north": a}},
		{Validators: chain.Validators{a: 1}, Organisations: keys{"north": a, "east": b}},
		{Validators: chain.Validators{a: 2, b: 1}, Organisations: keys{"north": a, "east": b}},
		{Validators: chain.Validators{a: 2}, Organisations: keys{"north": a, "east": ""}},
		{Validators: chain.Validators{a: 2}, Organisations: keys{"north": b, "east": ""}},
		{Validators: chain.Validators{a: 2, ending.Address: 9}, Organisations: keys{"north": b, "east": ""}},
	}
	var blocks history
	for _, r := range systemAccounts {
		data, err := canonical.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		blocks = append(blocks, chain.Account{Data: string(data)})
	}
	var log bytes.Buffer
	var final uint64
	var isSyncing bool
	cfg := Config{
		Logger: slog.New(slog.NewTextHandler(&log, nil)), Store: blocks, HasOrganisations: true,
		IsSynced: func() bool { return !isSyncing },
		Final: func() chain.Final {
			return chain.Final{Height: final, Validators: systemAccounts[final].Validators}
		},
	}
	w := New(cfg)
	for i, step := range []struct {
		final               uint64
		isSyncing, restarts bool
		want                string
	}{
		{final: 0},
		{final: 1, want: "admitted the organisation east"},
		{final: 1},
		{final: 1, restarts: true},
		{final: 2, want: "gave the validator A power 2; added the validator B with power 1"},
		{final: 3, isSyncing: true},
		{final: 4, isSyncing: true},
		{final: 4, want: "removed the organisation east; replaced the administration key of north by B; removed the validator B"},
		{final: 5},
	} {
		log.Reset()
		final = step.final
		isSyncing = step.isSyncing
		if step.restarts {
			w = New(cfg)
		}
		w.update()
		got := strings.NewReplacer(string(a), "A", string(b), "B").Replace(log.String())
		isWantedLine := strings.Count(got, "\n") == 1 && strings.Contains(got, `changes="`+step.want+`"`)
		if got != step.want && !isWantedLine {
			t.Errorf("step %d: want %q, got %q", i, step.want, got)
		}
	}
}
