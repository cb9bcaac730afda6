package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

func rawOf(t *testing.T, n *testNode, hash chain.Hash) []byte {
	t.Helper()
	raw, err := n.ledger.RawBlock(hash)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func TestBlocksAreServedAsCanonicalBytes(t *testing.T) {
	n := newNode(t)
	main := n.grow(t, n.ledger.Tip(), "main", 3)
	side := n.grow(t, main[1], "side", 1)[1].Tip
	url, c := serve(t, n)
	for _, row := range []struct {
		ref   string
		hash  chain.Hash
		cache string
	}{
		{"0", main[0].Tip.Hash, "no-cache"},
		{"2", main[2].Tip.Hash, "no-cache"},
		{"latest", main[3].Tip.Hash, "no-cache"},
		{main[1].Tip.Hash.String(), main[1].Tip.Hash, "public, max-age=31536000, immutable"},
		{side.Hash.String(), side.Hash, "public, max-age=31536000, immutable"},
	} {
		t.Run(row.ref, func(t *testing.T) {
			want := rawOf(t, n, row.hash)
			etag := `"` + row.hash.String() + `"`
			resp, body := call(t, "GET", url+"/v1/blocks/"+row.ref)
			if resp.StatusCode != http.StatusOK || !bytes.Equal(body, want) {
				t.Fatalf("want 200 with %s\ngot %s with %s", want, resp.Status, body)
			}
			for name, value := range map[string]string{"Content-Type": "application/json", "Etag": etag, "Cache-Control": row.cache} {
				if got := resp.Header.Get(name); got != value {
					t.Errorf("want %s: %s, got %s", name, value, got)
				}
			}
			resp, body = call(t, "GET", url+"/v1/blocks/"+row.ref, `If-None-Match: "x", W/`+etag)
			if resp.StatusCode != http.StatusNotModified || len(body) > 0 {
				t.Errorf("want 304 without body, got %s with %d bytes", resp.Status, len(body))
			}
			block, err := c.Block(t.Context(), row.ref)
			if err != nil {
				t.Fatal(err)
			}
			if block.Hash != row.hash || !bytes.Equal(block.Raw(), want) {
				t.Errorf("the client got block %s, want %s", block.Hash, row.hash)
			}
		})
	}
}

func TestPagesListCanonicalBytes(t *testing.T) {
	n := newNode(t)
	states := n.grow(t, n.ledger.Tip(), "", 30)
	url, c := serve(t, n)
	for _, row := range []struct {
		query       string
		first, last int
		link        string
	}{
		{"", 11, 30, `<%[1]s?from=0&limit=11>; rel="prev"`},
		{"?limit=3", 28, 30, `<%[1]s?from=25&limit=3>; rel="prev"`},
		{"?from=0&limit=2", 0, 1, `<%[1]s?from=2&limit=2>; rel="next"`},
		{"?from=4&limit=5", 4, 8, `<%[1]s?from=9&limit=5>; rel="next", <%[1]s?from=0&limit=4>; rel="prev"`},
		{"?from=29&limit=50", 29, 30, `<%[1]s?from=0&limit=29>; rel="prev"`},
		{"?from=31", 31, 30, ""},
		{"?from=9007199254740991&limit=1", 31, 30, ""},
	} {
		t.Run(row.query, func(t *testing.T) {
			var headers, blocks [][]byte
			for i := row.first; i <= row.last; i++ {
				blocks = append(blocks, rawOf(t, n, states[i].Tip.Hash))
				headers = append(headers, states[i].Tip.Canonical())
			}
			for path, want := range map[string][][]byte{"/v1/blocks": blocks, "/v1/headers": headers} {
				if path == "/v1/headers" && row.query == "" {
					continue // headers have another default
				}
				resp, body := call(t, "GET", url+path+row.query)
				if list := slice(want); !bytes.Equal(body, list) {
					t.Errorf("%s: want %s\ngot %s", path, list, body)
				}
				link := row.link
				if link != "" {
					link = fmt.Sprintf(link, path)
				}
				if got := resp.Header.Get("Link"); got != link {
					t.Errorf("%s: want Link %s\ngot %s", path, link, got)
				}
			}
		})
	}
	blocks, err := c.Blocks(t.Context(), 7, 3)
	if err != nil || len(blocks) != 3 || blocks[2].Hash != states[9].Tip.Hash {
		t.Errorf("the client got %d blocks from 7 on, %v", len(blocks), err)
	}
	headers, err := c.Headers(t.Context(), 0, 2000)
	if err != nil || len(headers) != 31 || headers[30].Hash != states[30].Tip.Hash {
		t.Errorf("the client got %d headers, %v", len(headers), err)
	}
}

func slice(values [][]byte) []byte {
	return append(append([]byte{'['}, bytes.Join(values, []byte{','})...), ']')
}

func TestNextLinksReachEveryBlock(t *testing.T) {
	n := newNode(t)
	n.grow(t, n.ledger.Tip(), "", 10)
	url, _ := serve(t, n)
	next := "/v1/headers?from=0&limit=3"
	height := uint64(0)
	for next != "" {
		resp, body := call(t, "GET", url+next)
		var headers []chain.Header
		if err := json.Unmarshal(body, &headers); err != nil {
			t.Fatal(err)
		}
		for _, h := range headers {
			if h.Height != height {
				t.Fatalf("want height %d, got %d", height, h.Height)
			}
			height++
		}
		next = ""
		for link := range strings.SplitSeq(resp.Header.Get("Link"), ", ") {
			if target, found := strings.CutSuffix(link, `>; rel="next"`); found {
				next = strings.TrimPrefix(target, "<")
			}
		}
	}
	if height != 11 {
		t.Errorf("want 11 blocks by following the links, got %d", height)
	}
}

func TestForksShowSideBranches(t *testing.T) {
	n := newNode(t)
	main := n.grow(t, n.ledger.Tip(), "main", 30)
	side := n.grow(t, main[27], "side", 2)
	_, c := serve(t, n)
	forks, err := c.Forks(t.Context(), 4)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range forks {
		where := "side"
		if f.Best {
			where = "main"
		}
		got = append(got, where+" "+strconv.FormatUint(f.Height, 10))
		if f.Source.Origin != chain.FromSync || f.Source.Peer != string(testAddress) || f.Seen.IsZero() {
			t.Errorf("block %s came from %+v at %s", f.Hash.Short(), f.Source, f.Seen)
		}
	}
	want := "main 26, main 27, main 28, side 28, main 29, side 29, main 30"
	if strings.Join(got, ", ") != want {
		t.Errorf("want %s\ngot %s", want, strings.Join(got, ", "))
	}
	last := forks[5]
	if last.Hash != side[2].Tip.Hash || last.Parent != side[1].Tip.Hash || last.Work != side[2].Work || last.Miner != testAddress {
		t.Errorf("the side branch ends in %+v, want %+v", last, side[2].Tip)
	}
}

func TestGenesisIsServedAsCanonicalParameters(t *testing.T) {
	n := newNode(t)
	url, c := serve(t, n)
	_, body := call(t, "GET", url+"/v1/genesis")
	if want := n.Rules().Params.Canonical(); string(body) != string(want) {
		t.Errorf("want %s, got %s", want, body)
	}
	params, err := c.Genesis(t.Context())
	if err != nil || !reflect.DeepEqual(*params, n.Rules().Params) && string(params.Canonical()) != string(body) {
		t.Errorf("got %+v, %v", params, err)
	}
}

func TestReorgDetailsHaveBothBranchesAndRevertedTransactions(t *testing.T) {
	n := newNode(t)
	_, alice := keyOf(1)
	fork := n.grow(t, n.ledger.Tip(), "common", 1)[1]
	again := n.add(t, n.sign(1, chain.Transaction{Data: "mined again"}))
	left := n.mine(t, alice)
	n.grow(t, fork, "heavier", 2)
	back := n.mine(t, alice)
	url, c := serve(t, n)
	list, err := c.Reorgs(t.Context(), 5)
	if err != nil || len(list) != 1 {
		t.Fatalf("%+v, %v", list, err)
	}
	if r := list[0]; r.Old.Blocks != nil || r.Transactions != nil {
		t.Errorf("want a list without details, got %+v", r)
	}
	r, err := c.Reorg(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	switch {
	case r.Fork != fork.Tip.Cursor() || r.Old.Tip != left.Cursor() || r.Old.Length != 1 || r.New.Length != 2:
		t.Errorf("got %+v", r)
	case r.Source.Origin != chain.FromSync || r.Source.Peer != string(testAddress):
		t.Errorf("source %+v", r.Source)
	case r.New.Work.Cmp(r.Old.Work) <= 0 || r.ForkWork.Cmp(r.Old.Work) >= 0:
		t.Errorf("work %s, then %s or %s", r.ForkWork, r.Old.Work, r.New.Work)
	case len(r.Old.Blocks) != 1 || r.Old.Blocks[0].Best || len(r.New.Blocks) != 2 || !r.New.Blocks[1].Best || r.New.Blocks[0].Parent != fork.Tip.Hash:
		t.Errorf("blocks %+v, %+v", r.Old.Blocks, r.New.Blocks)
	}
	want := []client.RevertedTransaction{{
		ID: again.ID(), Was: client.Location{Height: 2, Block: left.Hash}, State: client.StateIncluded,
		Now: &client.Location{Height: back.Height, Block: back.Hash},
	}}
	if !reflect.DeepEqual(r.Transactions, want) {
		t.Errorf("want %+v, got %+v", want, r.Transactions)
	}
	resp, body := call(t, "GET", url+"/v1/reorgs/7")
	wantProblem(t, resp, body, http.StatusNotFound, "no reorg 7")
}

func TestDoubleSpendIsStillReplacedAfterARestart(t *testing.T) {
	cfg := toyConfig()
	rival := openNode(t, cfg)
	cfg.FS = vfs.NewMem()
	cfg.DataDir = "/data"
	n := openNode(t, cfg)
	_, alice := keyOf(1)
	n.add(t, n.sign(1, chain.Transaction{Data: "lost"}))
	n.mine(t, alice)
	rival.add(t, rival.sign(1, chain.Transaction{Data: "kept"}))
	if _, err := n.ledger.AddBlocks(chain.Source{Origin: chain.FromSync}, rival.mine(t, alice), rival.mine(t, alice)); err != nil {
		t.Fatal(err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	_, c := serve(t, openNode(t, cfg))
	r, err := c.Reorg(t.Context(), 0)
	if err != nil || len(r.Transactions) != 1 || r.Transactions[0].State != client.StateReplaced {
		t.Errorf("want one replaced transaction, got %+v, %v", r, err)
	}
}

func TestForksStartAtTheRequestedHeight(t *testing.T) {
	n := newNode(t)
	main := n.grow(t, n.ledger.Tip(), "main", 6)
	n.grow(t, main[2], "side", 1)
	url, _ := serve(t, n)
	_, body := call(t, "GET", url+"/v1/forks?depth=1&to=3")
	var heights []uint64
	for _, f := range parsed(t, body).([]any) {
		heights = append(heights, number(t, f.(map[string]any)["height"]))
	}
	if want := []uint64{2, 3, 3}; !slices.Equal(heights, want) {
		t.Errorf("want %d, got %d", want, heights)
	}
}

func number(t *testing.T, v any) uint64 {
	t.Helper()
	var n uint64
	if _, err := fmt.Sscan(fmt.Sprint(v), &n); err != nil {
		t.Fatal(err)
	}
	return n
}

// FuzzMatches checks that a header matches an ETag only if it contains the ETag or a star.
func FuzzMatches(f *testing.F) {
	f.Add(`"a", W/"b"`, `"b"`)
	f.Add("*", `"b"`)
	f.Fuzz(func(t *testing.T, header, tag string) {
		if matches(header, `"`+tag+`"`) && !strings.Contains(header, `"`+tag+`"`) && !strings.Contains(header, "*") {
			t.Errorf("%q matches %q", header, tag)
		}
	})
}

func TestPagesAreBoundedButNeverEmpty(t *testing.T) {
	hashes := make([]chain.Hash, 5)
	for _, row := range []struct{ size, want int }{
		{10, 5},
		{maxPageBytes / 5, 4}, // the commas count
		{maxPageBytes/5 - 2, 5},
		{maxPageBytes / 2, 1},
		{maxPageBytes + 1, 1},
	} {
		t.Run(fmt.Sprint(row.size), func(t *testing.T) {
			raw := bytes.Repeat([]byte{'7'}, row.size)
			body, n, err := joinPage(t.Context(), hashes, func(chain.Hash) ([]byte, error) { return raw, nil })
			if err != nil || n != row.want {
				t.Fatalf("want %d of %d bytes, got %d, %v", row.want, row.size, n, err)
			}
			if size := n*(row.size+1) + 1; len(body) != size {
				t.Errorf("want %d bytes, got %d", size, len(body))
			}
			if len(body) > maxPageBytes && n > 1 {
				t.Errorf("a page of %d blocks has %d bytes", n, len(body))
			}
		})
	}
}

func TestPageStopsWhenTheClientDisconnects(t *testing.T) {
	ctx, leave := context.WithCancel(t.Context())
	reads := 0
	_, _, err := joinPage(ctx, make([]chain.Hash, 5), func(chain.Hash) ([]byte, error) {
		reads++
		leave()
		return []byte("7"), nil
	})
	if !errors.Is(err, context.Canceled) || reads != 1 {
		t.Errorf("got %v after %d reads", err, reads)
	}
}
