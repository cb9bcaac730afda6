package invite

import (
	"crypto/sha256"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/mr-tron/base58"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
)

func params() chain.Params {
	return chain.Params{
		Allocations: map[chain.Address]uint64{}, BlockIntervalMS: 1000, ChainID: "test", Consensus: "pow",
		InitialDifficulty: 1, MaxBlockBytes: 100_000, MaxDataBytes: 1000, Reward: 50, Timestamp: 1_793_491_200_000,
	}
}

func newHost(t *testing.T) host.Host {
	t.Helper()
	h, err := libp2p.New(libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	return h
}

// inviter is a host with a list of invitations and a clock.
type inviter struct {
	host.Host
	list    *List
	now     time.Time
	genesis chain.Hash
}

func newInviter(t *testing.T) *inviter {
	t.Helper()
	rules, err := chain.NewRules(params())
	if err != nil {
		t.Fatal(err)
	}
	i := &inviter{Host: newHost(t), now: time.Now(), genesis: rules.Genesis().Hash}
	i.list = NewList(Config{Save: func([]Invitation) error { return nil }, Now: func() time.Time { return i.now }})
	joins := &Server{List: i.list, Params: rules.Params, Admit: func(chain.Address) error { return nil }, Logger: slog.New(slog.DiscardHandler)}
	i.SetStreamHandler(Protocol, joins.Serve)
	i.SetStreamHandler(members.Protocol, members.New(members.Config{Genesis: i.genesis}).Serve)
	return i
}

func (i *inviter) invite(t *testing.T, uses int) Token {
	t.Helper()
	token, _, err := i.list.Add(time.Hour, uses)
	if err != nil {
		t.Fatal(err)
	}
	token.Genesis, token.Inviter, token.Addrs = i.genesis, i.ID(), i.Addrs()
	return token
}

var someAddress = chain.Address(someID(2).String())

// someID returns the id of a node.
func someID(secret byte) peer.ID {
	_, id := Token{Secret: [16]byte{secret}}.key()
	return id
}

func TestNodesJoinAsOftenAsInvited(t *testing.T) {
	i := newInviter(t)
	token, first := i.invite(t, 1), someID(1)
	parsed, err := Parse(token.String()[:50] + "\n " + token.String()[50:])
	if err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second time because the answer was lost
		got, _, err := Join(t.Context(), parsed, chain.Address(first.String()), "test")
		if err != nil || got.ChainID != "test" {
			t.Fatalf("want the parameters of the chain, got %+v, %v", got, err)
		}
	}
	if _, _, err := Join(t.Context(), parsed, someAddress, "test"); err == nil || !strings.Contains(err.Error(), "used up") {
		t.Errorf("a second node: want an invitation that is used up, got %v", err)
	}
	if all := i.list.All(); len(all) != 1 || len(all[0].Joined) != 1 || all[0].Joined[0] != first {
		t.Errorf("want one invitation with the node that joined, got %+v", all)
	}
}

func TestRefusedJoinsGetOneClearLine(t *testing.T) {
	i := newInviter(t)
	expired, revoked, foreign := i.invite(t, 5), i.invite(t, 5), i.invite(t, 5)
	_, id := revoked.key()
	if found, err := i.list.Revoke(id); !found || err != nil {
		t.Fatal(found, err)
	}
	foreign.Genesis[0]++
	for _, row := range []struct {
		token Token
		want  string
		after time.Duration
	}{
		{revoked, "revoked", 0},
		{foreign, "another chain", 0},
		{expired, "expired on", time.Hour},
	} {
		i.now = i.now.Add(row.after)
		_, _, err := Join(t.Context(), row.token, someAddress, "test")
		if err == nil || !strings.Contains(err.Error(), row.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("want one line with %q, got %v", row.want, err)
		}
	}
	gone := i.invite(t, 1)
	_ = i.Close()
	if _, _, err := Join(t.Context(), gone, someAddress, "test"); err == nil || !strings.Contains(err.Error(), "cannot reach the inviter") || !strings.HasSuffix(err.Error(), endedAdvice) || strings.Contains(err.Error(), "\n") {
		t.Errorf("want one line about the inviter, got %v", err)
	}
}

func TestTokenFitsAMessageAndDetectsChanges(t *testing.T) {
	token := Token{Genesis: chain.Hash{1}, Inviter: someID(1), Secret: [16]byte{2}, Addrs: []ma.Multiaddr{
		ma.StringCast("/ip4/203.0.113.5/tcp/9470"), ma.StringCast("/dns4/ledger.example.org/tcp/9470"),
	}}
	text := token.String()
	if len(text) > 200 {
		t.Errorf("want at most 200 characters, got %d", len(text))
	}
	got, err := Parse(text)
	if err != nil || got.String() != text || len(got.Addrs) != 2 || got.Inviter != token.Inviter {
		t.Fatalf("want the same token, got %+v, %v", got, err)
	}
	for at := range len(text) {
		changed := []byte(text)
		if changed[at]++; changed[at] == '1'+9 {
			changed[at] = 'z'
		}
		if got, err := Parse(string(changed)); err == nil {
			t.Errorf("character %d changed: want an error, got %+v", at, got)
		}
	}
	for _, other := range []string{"", "hello", text[:len(text)-1], text + "a", text[len(tokenPrefix):]} {
		if _, err := Parse(other); err == nil {
			t.Errorf("%.20q: want an error", other)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("lp2p1")
	f.Add(Token{Inviter: peer.ID("\x00\x24\x08\x01\x12\x20" + strings.Repeat("a", 32))}.String())
	f.Fuzz(func(t *testing.T, text string) {
		if token, err := Parse(text); err == nil {
			if again, err := Parse(token.String()); err != nil || again.String() != token.String() {
				t.Fatalf("%q: got %+v, then %+v, %v", text, token, again, err)
			}
		}
	})
}

func TestInvitationsHaveLimits(t *testing.T) {
	i := newInviter(t)
	for _, row := range []struct {
		validFor time.Duration
		uses     int
	}{{0, 1}, {MaxTime + 1, 1}, {time.Hour, 0}, {time.Hour, MaxUses + 1}} {
		if _, _, err := i.list.Add(row.validFor, row.uses); !errors.Is(err, ErrInvalid) {
			t.Errorf("%+v: want ErrInvalid, got %v", row, err)
		}
	}
	for range MaxInvitations {
		i.invite(t, 1)
	}
	if _, _, err := i.list.Add(time.Hour, 1); !errors.Is(err, ErrInvalid) {
		t.Errorf("want at most %d invitations, got %v", MaxInvitations, err)
	}
	i.now = i.now.Add(MaxTime)
	if _, _, err := i.list.Add(time.Hour, 1); err != nil {
		t.Errorf("invitations that have ended keep their places: %v", err)
	}
}

// TestLastJoinerHasTimeToFinish matters in a group, which disconnects keys that Keys does not return.
func TestLastJoinerHasTimeToFinish(t *testing.T) {
	i := newInviter(t)
	if _, _, err := Join(t.Context(), i.invite(t, 1), someAddress, "test"); err != nil {
		t.Fatal(err)
	}
	if len(i.list.Keys()) != 1 {
		t.Error("the key is invalid while the new node may still need it")
	}
	if i.now = i.now.Add(joinTimeout); len(i.list.Keys()) != 0 {
		t.Error("the key of a used-up invitation stays valid")
	}
}

// FuzzTokenBytes adds a valid checksum, so that Parse reads the fields.
func FuzzTokenBytes(f *testing.F) {
	addr := ma.StringCast("/dns4/example.org/tcp/9470").Bytes()
	f.Add(append(append(make([]byte, fixedBytes), byte(len(addr))), addr...))
	f.Add(make([]byte, fixedBytes+1))
	f.Fuzz(func(t *testing.T, raw []byte) {
		sum := sha256.Sum256(raw)
		text := tokenPrefix + base58.Encode(slices.Concat(raw, sum[:checksumBytes]))
		if token, err := Parse(text); err == nil && (token.String() != text || len(token.Entries()) > MaxAddrs) {
			t.Fatalf("%s: got %s", text, token)
		}
	})
}

func FuzzReadRequest(f *testing.F) {
	f.Add(`{"peer":"` + string(someAddress) + "\"}\n")
	f.Add(`{"peer":"` + peer.ToCid(someID(1)).String() + "\"}\n")
	f.Fuzz(func(t *testing.T, text string) {
		if id, err := readRequest(strings.NewReader(text)); err == nil && !strings.HasPrefix(text, `{"peer":"`+id.String()+"\"}\n") {
			t.Fatalf("%q: got %s", text, id)
		}
	})
}

func FuzzParseAnswer(f *testing.F) {
	rules, err := chain.NewRules(params())
	if err != nil {
		f.Fatal(err)
	}
	valid, err := canonical.Marshal(answer{rules.Params})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(append(valid, '\n'))
	f.Add([]byte(`{"error":"used up"}` + "\n"))
	f.Fuzz(func(t *testing.T, line []byte) {
		if _, err := parseAnswer(line, rules.Genesis().Hash); (err == nil) != (string(line) == string(valid)+"\n") {
			t.Fatalf("%q: got %v", line, err)
		}
	})
}

func TestJoinTriesAgainAfterALostConnection(t *testing.T) {
	t.Parallel()
	i := newInviter(t)
	var asked atomic.Int32
	i.SetStreamHandler(members.Protocol, func(st network.Stream) {
		if asked.Add(1) == 1 {
			_ = st.Conn().Close()
			return
		}
		members.New(members.Config{Genesis: i.genesis}).Serve(st)
	})
	if _, _, err := Join(t.Context(), i.invite(t, 1), someAddress, "test"); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyTheBeginningOfATokenIsIncomplete(t *testing.T) {
	_, inviter := Token{}.key()
	whole := Token{Inviter: inviter}.String()
	for text, want := range map[string]bool{
		tokenPrefix: true, whole[:72]: true, whole[:40] + "\n" + whole[40:len(whole)-1]: true,
		whole: false, "": false, "north": false, whole[:72] + ".": false, tokenPrefix + strings.Repeat("a", maxTokenText): false,
	} {
		if IsIncomplete(text) != want {
			t.Errorf("%.80q: want %t", text, want)
		}
	}
}
