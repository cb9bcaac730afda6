//go:build unix

package api

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

// accountReaders follow an account with two confirmations. They call got for each event until it returns false or ctx ends.
var accountReaders = []struct {
	name string
	read func(ctx context.Context, url string, account chain.Address, from chain.Cursor, got func() bool) error
}{
	{"http", func(ctx context.Context, url string, account chain.Address, from chain.Cursor, got func() bool) error {
		url += fmt.Sprintf("/v1/events?kinds=block&confirmations=2&account=%s&from=%s", account, client.EventID(from))
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		lines := bufio.NewScanner(response.Body)
		for lines.Scan() {
			if bytes.Equal(lines.Bytes(), []byte("event: block")) && !got() {
				return nil
			}
		}
		return fmt.Errorf("the stream has ended: %s, %w", response.Status, lines.Err())
	}},
	{"client", func(ctx context.Context, url string, account chain.Address, from chain.Cursor, got func() bool) error {
		filter := client.EventFilter{Account: account, Confirmations: 2}
		for _, err := range client.New(url).FilteredEvents(ctx, from, filter, client.EventBlock) {
			if err != nil || !got() {
				return err
			}
		}
		return nil
	}},
}

// BenchmarkAccountStreams confirms a block for 1,000 streams of one account each. A full block pays each of the accounts.
// The processor time includes that of the readers.
func BenchmarkAccountStreams(b *testing.B) {
	const streams = 1000
	accounts := make([]chain.Address, streams)
	for i := range accounts {
		accounts[i] = chain.AddressOf(ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%32d", i)).Public().(ed25519.PublicKey))
	}
	for _, reader := range accountReaders {
		for _, paid := range [][]chain.Address{nil, accounts} {
			b.Run(fmt.Sprintf("%s/payments=%d", reader.name, len(paid)), func(b *testing.B) {
				n := openNode(b, shopConfig())
				s := New(n.Node, Config{})
				s.limits = newLimits(streams)
				server := httptest.NewServer(s)
				defer server.Close()
				ctx, stop := context.WithCancel(b.Context())
				var readers, due sync.WaitGroup
				defer readers.Wait()
				defer stop()
				tip := n.extend(b, n.ledger.Tip(), "", 1000)
				for _, account := range accounts {
					readers.Go(func() {
						err := reader.read(ctx, server.URL, account, n.Rules().Genesis().Cursor(), func() bool { due.Done(); return true })
						if ctx.Err() == nil {
							panic(err) // The benchmark would wait for ever.
						}
					})
				}
				add := func(txs ...*chain.Transaction) {
					due.Add(streams)
					tip = n.extend(b, tip, "", 1000, txs...)
					due.Wait()
				}
				var nonce uint64
				var used time.Duration
				for b.Loop() {
					b.StopTimer()
					var txs []*chain.Transaction
					for _, to := range paid {
						txs = append(txs, n.pay(to, nonce, 1))
						nonce++
					}
					add(txs...)
					b.StartTimer()
					before := testenv.ProcessorTime()
					add()
					used += testenv.ProcessorTime() - before
				}
				b.ReportMetric(used.Seconds()*1000/float64(b.N), "cpu-ms/block")
			})
		}
	}
}

// BenchmarkAccountReplay follows an account from genesis over 100,000 blocks. Each 100th block has 50 payments, and in
// each 1,000th block one of them is to that account. The processor time includes that of the reader.
func BenchmarkAccountReplay(b *testing.B) {
	const blocks = 100_000
	cfg := shopConfig()
	cfg.Params.InitialDifficulty = 1
	cfg.CacheSize = 64 << 20 // With less, most of the time goes into decompressing the same rows again.
	n := openNode(b, cfg)
	var nonce uint64
	var batch []*chain.Block
	for tip := n.ledger.Tip(); tip.Tip.Height <= blocks; {
		h := tip.NextHeader(testAddress, "", tip.Tip.Timestamp+1000)
		var txs []*chain.Transaction
		for h.Height%100 == 0 && len(txs) < 50 {
			to := testAddress
			if h.Height%1000 == 0 && len(txs) == 0 {
				to = shopAddress
			}
			txs = append(txs, n.pay(to, nonce, 1))
			nonce++
		}
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Hash = h.ComputeHash()
		tip = tip.Extend(&h)
		batch = append(batch, chain.NewBlock(h, txs))
		if h.Height%500 != 1 {
			continue
		}
		if _, err := n.ledger.AddBlocks(chain.Source{Origin: chain.FromSync}, batch...); err != nil {
			b.Fatal(err)
		}
		batch = nil
	}
	url, _ := serve(b, n)
	for _, reader := range accountReaders {
		b.Run(reader.name, func(b *testing.B) {
			before := testenv.ProcessorTime()
			for b.Loop() {
				left := blocks
				if err := reader.read(b.Context(), url, shopAddress, n.Rules().Genesis().Cursor(), func() bool { left--; return left > 0 }); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric((testenv.ProcessorTime()-before).Seconds()/float64(b.N), "cpu-s/op")
		})
	}
}
