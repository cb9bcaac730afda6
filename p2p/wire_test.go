package p2p

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"

	"github.com/lp2pnode/lp2pnode/chain"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

const zeroHash = "0000000000000000000000000000000000000000000000000000000000000000"

func statusText(agent, work string) string {
	return fmt.Sprintf(`{"agent":"%s","genesis":"%s","height":1,"time":2,"tip":"%s","work":"%s"}`, agent, zeroHash, zeroHash, work)
}

func TestStatusLinesAreStrictAndBounded(t *testing.T) {
	good := statusText("a", "12")
	s, err := parseStatus([]byte(good))
	if err != nil || s.Height != 1 || s.Work.String() != "12" {
		t.Fatalf("%+v, %v", s, err)
	}
	if got := string(line(s)); got != good+"\n" {
		t.Errorf("encoded again: got %s", got)
	}
	for name, text := range map[string]string{
		"white space":     good + " ",
		"a field more":    strings.Replace(good, `"height"`, `"heigh":1,"height"`, 1),
		"a field less":    strings.Replace(good, `"height":1,`, ``, 1),
		"upper case":      strings.Replace(good, zeroHash, strings.Repeat("A", 64), 1),
		"a long agent":    statusText(strings.Repeat("a", 65), "1"),
		"a long work":     statusText("a", strings.Repeat("1", 41)),
		"a work of 2^128": statusText("a", "340282366920938463463374607431768211456"),
		"a signed work":   statusText("a", "-1"),
		"a zero before":   statusText("a", "01"),
		"a large integer": strings.Replace(good, `"time":2`, `"time":9007199254740992`, 1),
		"nothing":         "",
	} {
		if _, err := parseStatus([]byte(text)); err == nil {
			t.Errorf("%s: want an error, got none", name)
		}
	}
}

func TestRequestLinesAreStrictAndBounded(t *testing.T) {
	hashes := func(n int) string {
		return strings.TrimSuffix(strings.Repeat(`"`+zeroHash+`",`, n), ",")
	}
	for _, good := range []string{
		`{"limit":1,"locator":[],"type":"headers"}`,
		`{"limit":9007199254740991,"locator":[` + hashes(64) + `],"type":"headers"}`,
		`{"hashes":[` + hashes(128) + `],"type":"blocks"}`,
		`{"digest":"` + zeroHash + `","type":"pool"}`,
		`{"hashes":[` + hashes(128) + `],"type":"transactions"}`,
		`{"type":"transactions"}`,
		`{"block":"` + zeroHash + `","missing":"","type":"parts"}`,
		`{"block":"` + zeroHash + `","missing":"0a80","type":"parts"}`,
	} {
		r, err := parseRequest([]byte(good))
		if err != nil {
			t.Errorf("%.60s: %v", good, err)
		} else if got := string(line(r)); got != good+"\n" {
			t.Errorf("encoded again: got %.60s", got)
		}
	}
	for _, bad := range []string{
		``, `{}`, `{"type":"peers"}`, `[]`, `null`,
		`{"limit":0,"locator":[],"type":"headers"}`,
		`{"limit":1,"locator":null,"type":"headers"}`,
		`{"limit":1,"locator":[` + hashes(65) + `],"type":"headers"}`,
		`{"hashes":[` + hashes(129) + `],"type":"blocks"}`,
		`{"hashes":["00"],"type":"blocks"}`,
		`{"hashes":[` + hashes(129) + `],"type":"transactions"}`,
		`{"type":"pool"}`,
		`{"block":"` + zeroHash + `","missing":"0A","type":"parts"}`,
		`{"block":"` + zeroHash + `","missing":"0","type":"parts"}`,
		`{"hashes":[],"type":"blocks","type":"transactions"}`,
		` {"hashes":[],"type":"transactions"}`,
	} {
		if r, err := parseRequest([]byte(bad)); err == nil {
			t.Errorf("%.60s: want an error, got %T", bad, r)
		}
	}
}

func TestLinesAreBounded(t *testing.T) {
	in := bufio.NewReaderSize(strings.NewReader("ab\n\n"+strings.Repeat("x", 50)+"\n"+strings.Repeat("y", 51)+"\n"), 16)
	for _, want := range []string{"ab", "", strings.Repeat("x", 50)} {
		if got, err := readLine(in, 50); err != nil || string(got) != want {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
	if _, err := readLine(in, 50); !errors.Is(err, errLongLine) {
		t.Errorf("51 bytes: got %v, want errLongLine", err)
	}
	in = bufio.NewReader(strings.NewReader("end\nhalf"))
	if _, err := readLine(in, 50); err != nil {
		t.Error(err)
	}
	if _, err := readLine(in, 50); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("half a line: got %v, want ErrUnexpectedEOF", err)
	}
	if _, err := readLine(in, 50); !errors.Is(err, io.EOF) {
		t.Errorf("end of input: got %v, want EOF", err)
	}
}

func FuzzStatusLine(f *testing.F) {
	f.Add([]byte(statusText("a", "12")))
	f.Add([]byte(statusText(`\u0000é`, "0")))
	f.Fuzz(func(t *testing.T, raw []byte) {
		s, err := parseStatus(raw)
		if err != nil {
			return
		}
		if got := line(s); !bytes.Equal(got, append(bytes.Clone(raw), '\n')) {
			t.Errorf("%q is encoded again as %q", raw, got)
		}
	})
}

func FuzzRequestLine(f *testing.F) {
	f.Add([]byte(`{"limit":1,"locator":["` + zeroHash + `"],"type":"headers"}`))
	f.Add([]byte(`{"hashes":["` + zeroHash + `"],"type":"blocks"}`))
	f.Add([]byte(`{"digest":"` + zeroHash + `","type":"pool"}`))
	f.Add([]byte(`{"hashes":["` + zeroHash + `"],"type":"transactions"}`))
	f.Add([]byte(`{"block":"` + zeroHash + `","missing":"0a","type":"parts"}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		r, err := parseRequest(raw)
		if err != nil {
			line(refusal{strings.ToValidUTF8(err.Error(), "?")}) // must not panic
			return
		}
		if got := line(r); !bytes.Equal(got, append(bytes.Clone(raw), '\n')) {
			t.Errorf("%q is encoded again as %q", raw, got)
		}
	})
}

// FuzzAnswer reads arbitrary bytes as an answer of each kind.
func FuzzAnswer(f *testing.F) {
	rules := testRules(f, "one")
	b := child(rules.GenesisState(), "seed")
	f.Add(append(b.Raw(), '\n'))
	f.Add(append(b.Canonical(), '\n'))
	f.Add(line(refusal{"busy"}))
	f.Add(line(poolLine{[]chain.Hash{b.Hash}}))
	f.Add(append(rules.Sign(chain.Transaction{Data: "x"}, make([]byte, 32)).Raw(), '\n'))
	f.Fuzz(func(t *testing.T, raw []byte) {
		in := bufio.NewReaderSize(bytes.NewReader(raw), 16)
		for {
			got, err := readLine(in, maxLine)
			if err != nil {
				return
			}
			if text, refused := parseRefusal(got); refused && len(text) > maxLine {
				t.Error("refusal is longer than a line")
			}
			if h, err := rules.DecodeHeader(got); err == nil && !bytes.Equal(h.Canonical(), got) {
				t.Errorf("header %q has another canonical form", got)
			}
			if b, err := rules.DecodeBlock(got); err == nil {
				_ = rules.VerifyTransactions(b.Transactions)
			}
			_, _ = rules.DecodeTransaction(got)
			if ids, err := parsePoolLine(got); err == nil && (len(ids) > chainsync.MaxTransactions || !bytes.Equal(line(poolLine{ids}), append(got, '\n'))) {
				t.Errorf("transaction ids %q have another canonical form", got)
			}
		}
	})
}

// bare returns a Network that checks messages. Its host has no peers.
func bare(t testing.TB, h host.Host, m *memory) *Network {
	n := must(New(h, m, m, Config{Rules: m.rules}))
	t.Cleanup(func() { _ = n.Close() })
	return n
}

func gossiped(data []byte) *pubsub.Message { return &pubsub.Message{Message: &pb.Message{Data: data}} }

// FuzzGossip checks that a message is accepted only if it was decoded from exactly these
// bytes, rejected only for a broken rule, and never causes an internal error.
func FuzzGossip(f *testing.F) {
	rules := testRules(f, "one")
	parent := child(rules.GenesisState(), "parent")
	after := rules.GenesisState().Extend(&parent.Header)
	tx := rules.Sign(chain.Transaction{Data: "x"}, make([]byte, 32))
	for _, b := range []*chain.Block{parent, child(after, "orphan"), child(rules.GenesisState(), "full", tx)} {
		f.Add(true, b.Compact())
		f.Add(true, b.Raw())
	}
	lonely := newTestHost(f)
	f.Add(false, tx.Raw())
	f.Add(true, []byte(`{"version":2}`))
	f.Fuzz(func(t *testing.T, block bool, raw []byte) {
		m := newMemory(rules)
		n := bare(t, lonely, m)
		var err error
		message := gossiped(raw)
		if block {
			m.pool = []*chain.Transaction{tx}
			err = n.gossip.checkBlock(t.Context(), "peer", message)
		} else {
			_, err = n.txRelay.receive("peer", [][]byte{raw})
		}
		if ruleOf(err) == ruleInternal {
			t.Errorf("%q: internal error: %v", raw, err)
		}
		switch {
		case err == nil:
			b, _ := message.ValidatorData.(*checkedBlock)
			if block && !bytes.Equal(b.Compact(), raw) && !bytes.Equal(b.Raw(), raw) || !block && !bytes.Equal(m.pool[0].Raw(), raw) {
				t.Errorf("%q was accepted with other bytes", raw)
			}
		case breaksRule(err):
			if !errors.Is(err, chain.ErrInvalid) {
				t.Errorf("%q was rejected for %v", raw, err)
			}
		}
	})
}

// FuzzSealedBlock checks that a block with valid proof of work, hash and roots is accepted
// only if its other fields follow the header rules.
func FuzzSealedBlock(f *testing.F) {
	rules := testRules(f, "one")
	good := child(rules.GenesisState(), "good")
	f.Add(good.Height, good.Timestamp, good.Difficulty, good.Nonce, good.Version, good.PrevHash[:], good.HistoryRoot[:], string(good.Miner), good.Data)
	f.Add(good.Height+1, good.Timestamp, uint64(0), good.Nonce, good.Version, good.PrevHash[:], good.HistoryRoot[:], "", "\u2028")
	lonely := newTestHost(f)
	f.Fuzz(func(t *testing.T, height, timestamp, difficulty, nonce, version uint64, prev, history []byte, miner, note string) {
		h := chain.Header{
			Height: height, Timestamp: timestamp, Difficulty: difficulty, Nonce: nonce, Version: version,
			Miner: chain.Address(miner), Data: note,
		}
		copy(h.PrevHash[:], prev)
		copy(h.HistoryRoot[:], history)
		h.TxCount, h.TxRoot = chain.TxSummary(nil)
		h.Hash = h.ComputeHash()
		err := bare(t, lonely, newMemory(rules)).gossip.checkBlock(t.Context(), "peer", gossiped(chain.NewBlock(h, nil).Compact()))
		if ruleOf(err) == ruleInternal {
			t.Errorf("%+v: internal error: %v", h, err)
		}
		genesis := rules.GenesisState()
		if err == nil && genesis.VerifyHeader(&h) != nil {
			t.Errorf("%+v: want an error, got none", h)
		}
	})
}

// FuzzStatusStream checks that a status stream is accepted only if it consists of one
// canonical line.
func FuzzStatusStream(f *testing.F) {
	good := statusText("a", "12") + "\n"
	f.Add([]byte(good))
	f.Add([]byte(good + "x"))
	f.Add(bytes.Repeat([]byte("x"), maxLine+2))
	f.Fuzz(func(t *testing.T, raw []byte) {
		s, err := readStatus(bytes.NewReader(raw))
		if err == nil && !bytes.Equal(line(s), raw) {
			t.Errorf("%q is decoded as %q", raw, line(s))
		}
	})
}
