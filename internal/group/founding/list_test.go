package founding

import (
	"bytes"
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/nodekey"
	"github.com/lp2pnode/lp2pnode/p2p"
)

func key(n byte) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, 32)) }
func address(n byte) chain.Address  { return chain.AddressOf(key(n)[32:]) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// example returns the founder's state with the list of three organisations.
func example() *State {
	all := []Member{
		{[]string{"/dns4/north.example.org/tcp/9470"}, address(11), address(1), "north"},
		{[]string{}, address(12), address(2), "east"},
		{[]string{}, address(13), address(3), "south"},
	}
	t := newToken("union", must(peer.Decode(string(address(1)))))
	t.Addrs = []ma.Multiaddr{ma.StringCast(all[0].Addresses[0])}
	s := &State{Invitation: t, Own: all[0], Members: all, List: must(newList("union", all, time.UnixMilli(1_800_000_000_000), nodekey.InMemory(key(1))))}
	s.rules = must(s.List.check(t, s.Own))
	return s
}

// TestGenesisIsThatOfTheProtocol writes the parameters out, since programs of different versions
// have to derive the same.
func TestGenesisIsThatOfTheProtocol(t *testing.T) {
	got := example().rules.Params
	want, err := chain.ParseParams([]byte(`{"allocations":{"12D3KooWJvzyzjEXWMbYMvFrLcgPPKDu9EnpcjxJ4i3LPtJH1HhR":0,"12D3KooWDP6Vg9bXTvRegoMorTb84PEJ1nckjXrmRgfhbpirBH3e":0},
		"block_interval_ms":200,"chain_id":"union","consensus":"authority",
		"halving_interval":0,"initial_difficulty":1,"max_block_bytes":1000000,"max_data_bytes":1000000,"retarget_window":0,"reward":0,"timestamp":1800000000000,
		"organisations":{"north":"` + address(11) + `","east":"` + address(12) + `","south":"` + address(13) + `"},
		"validators":{"` + address(1) + `":1,"` + address(2) + `":1,"` + address(3) + `":1}}`))
	if err != nil || !bytes.Equal(got.Canonical(), want.Canonical()) || !defaults.Closed(got) {
		t.Errorf("got %s, %v", got.Canonical(), err)
	}
}

// TestFilesOfTheFirstVersionAreRead has files that the command wrote. Never edit them.
func TestFilesOfTheFirstVersionAreRead(t *testing.T) {
	s := must(Load(vfs.Default, "testdata"))
	if hash := s.Rules().Genesis().Hash.String(); !s.Confirmed || hash != "7e502394a097f86b6bf345843a9ce68d9770df2af6150f5d0194483b5db185fa" {
		t.Errorf("got %s, %+v", hash, s)
	}
	order, writer, err := FirstWriter(vfs.Default, "testdata")
	if err != nil || writer == "" || must(s.Rules().DecodeTransaction(order.Raw())).From != s.Own.Administrator {
		t.Errorf("got %v, %s, %v", order, writer, err)
	}
}

func TestMemberRefusesAWrongList(t *testing.T) {
	relist := func(change func([]Member)) func(*State) {
		return func(s *State) { s.List = must(s.Relist(nodekey.InMemory(key(1)), change)).List }
	}
	for name, row := range map[string]struct {
		change func(*State)
		want   string
	}{
		"another node":        {relist(func(m []Member) { m[1].Node = address(9) }), "does not have east"},
		"another key":         {relist(func(m []Member) { m[1].Administrator = address(9) }), "does not have east"},
		"another name":        {relist(func(m []Member) { m[1].Organisation = "eest" }), "does not have east"},
		"a node twice":        {relist(func(m []Member) { m[2].Node = address(1) }), "north uses the key"},
		"a name twice":        {relist(func(m []Member) { m[2].Organisation = "north" }), "given twice"},
		"a relayed address":   {relist(func(m []Member) { m[2].Addresses = []string{"/ip4/192.0.2.1/tcp/1/p2p-circuit"} }), "want an address like"},
		"an escape":           {relist(func(m []Member) { m[2].Addresses = []string{"/dns4/\x1b[2J/tcp/1"} }), "want an address like"},
		"an open place":       {func(s *State) { s.List.Members[2].Node = "" }, "no keys of south"},
		"a hidden member":     {func(s *State) { s.List.Group.Members = append(s.List.Group.Members, address(9)) }, "its group is not"},
		"a hidden invitation": {func(s *State) { s.List.Group.Invited = []chain.Address{address(9)} }, "its group is not"},
		"another founder":     {func(s *State) { s.Invitation.Inviter = must(peer.Decode(string(address(3)))) }, "its group is not"},
		"another time":        {func(s *State) { s.List.Timestamp++ }, "not signed by its owner"},
		"another chain":       {func(s *State) { s.Invitation.Genesis[0] = 'o' }, "not signed by its owner"},
	} {
		s := example()
		east := s.Members[1]
		row.change(s)
		if _, err := s.List.check(s.Invitation, east); err == nil || !strings.Contains(err.Error(), row.want) {
			t.Errorf("%s: want %q, got %v", name, row.want, err)
		}
	}
}

func TestListFromTheFutureIsNotSaved(t *testing.T) {
	founder, cfg := example(), &Config{FS: vfs.NewMem()}
	s := &State{Invitation: founder.Invitation, Own: founder.Members[1]}
	err := s.accept(cfg, must(newList("union", founder.Members, time.Now().Add(time.Hour), nodekey.InMemory(key(1)))))
	if saved, _ := Load(cfg.FS, ""); saved != nil || err == nil || !strings.Contains(err.Error(), "ahead of this clock") {
		t.Errorf("got %v, %v", saved, err)
	}
}

func TestOrdinaryAndFoundingTokensAreNotConfused(t *testing.T) {
	token := example().Invitation
	text := token.String()
	if got, err := ParseToken(" " + text[:40] + "\r\n" + text[40:]); err != nil || !got.Same(token) || got.ChainID() != "union" {
		t.Errorf("a wrapped token: got %v, %v", got, err)
	}
	if _, err := invite.Parse(text); err == nil {
		t.Error("it passes as an ordinary invitation")
	}
	ordinary := token
	ordinary.Genesis = example().rules.Genesis().Hash
	for _, wrong := range []string{ordinary.Token.String(), ordinary.String(), text[:len(text)-1]} {
		if _, err := ParseToken(wrong); err == nil {
			t.Errorf("%s passes", wrong)
		}
	}
}

func TestMemberGivesOnlyAddressesThatOthersCanUse(t *testing.T) {
	var cfg Config
	for _, text := range []string{"/ip4/127.0.0.1/tcp/9470", "/ip4/10.0.0.2/udp/9470/quic-v1", "/ip4/10.0.0.2/tcp/9470", "/ip4/5.5.1.1/tcp/9470", "/ip4/5.5.1.2/tcp/0", "/ip6/fe80::1/tcp/9470"} {
		cfg.Listen = append(cfg.Listen, p2p.Address{Addr: ma.StringCast(text)})
	}
	cfg.Key = nodekey.InMemory(key(1))
	all := []string{"/ip4/5.5.1.1/tcp/9470", "/ip4/127.0.0.1/tcp/9470", "/ip4/10.0.0.2/tcp/9470"}
	for scope, want := range map[Scope][]string{Internet: all[:1], LocalNetwork: {all[0], all[2]}, ThisMachine: all} {
		if got := cfg.member(scope).Addresses; !slices.Equal(got, want) {
			t.Errorf("scope %d: got %v, want %v", scope, got, want)
		}
	}
	cfg.Announce = []ma.Multiaddr{ma.StringCast("/dns4/north.example.org/tcp/1")}
	if got := cfg.member(Internet).Addresses; !slices.Equal(got, []string{"/dns4/north.example.org/tcp/1"}) {
		t.Errorf("with Announce: got %v", got)
	}
}

func line(v any) []byte {
	var b bytes.Buffer
	if err := writeLine(&b, v); err != nil {
		panic(err)
	}
	return b.Bytes()
}

// FuzzRequest checks that no request makes the founder store what it would refuse to load.
func FuzzRequest(f *testing.F) {
	s := example()
	s.Invitation.Secret, s.List = [16]byte{1}, nil
	east := *s
	east.Own, s.Members[1], s.Members[2] = s.Members[1], Member{Organisation: "east"}, Member{Organisation: "south"}
	f.Add(line(newRequest(&east)))
	f.Add(line(newRequest(s)))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var r request
		if readLine(bytes.NewReader(raw), maxRequestBytes, &r) != nil {
			return
		}
		next, a := s.admit(address(2), r)
		if _, err := readAnswer(bytes.NewReader(line(a))); err != nil {
			t.Errorf("the answer %+v: %v", a, err)
		}
		disk := vfs.NewMem()
		if err := next.save(disk, ""); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(disk, ""); err != nil || next.Members[1].joined() && !r.knows(s.Invitation) {
			t.Errorf("the founder has %+v: %v", next.Members, err)
		}
	})
}

// FuzzAnswer checks that a member accepts only lists that give it its validator and its name.
func FuzzAnswer(f *testing.F) {
	s := example()
	for _, a := range []answer{{List: s.List}, {Missing: []string{"south"}}, refuse("no")} {
		f.Add(line(a))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		a, err := readAnswer(bytes.NewReader(raw))
		if err != nil {
			return
		}
		if !bytes.HasPrefix(raw, line(a)) {
			t.Errorf("%q is not canonical", raw)
		}
		if a.List == nil {
			return
		}
		if rules, err := a.List.check(s.Invitation, s.Members[1]); err == nil && (rules.Params.Validators[address(2)] != 1 || rules.Params.Organisations["east"] != address(12)) {
			t.Errorf("east accepts %s", rules.Params.Canonical())
		}
	})
}

func FuzzFiles(f *testing.F) {
	s, disk := example(), vfs.NewMem()
	if err := s.save(disk, ""); err != nil {
		f.Fatal(err)
	}
	if err := SaveFirstWriter(disk, "", s.rules, "north", key(11), key(21)); err != nil {
		f.Fatal(err)
	}
	f.Add(must(readFile(disk, FileName)))
	f.Add(must(readFile(disk, WriterFile)))
	f.Add([]byte(s.Invitation.String()))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if s, err := parseState(raw); err == nil && (s.Command() == "" || s.Confirmed && s.Rules() == nil) {
			t.Errorf("got %+v", s)
		}
		if token, err := ParseToken(string(raw)); err == nil && !must(ParseToken(token.String())).Same(token) {
			t.Errorf("%s changes", token)
		}
		disk := vfs.NewMem()
		_, _ = must(disk.Create(WriterFile, vfs.WriteCategoryUnspecified)).Write(bytes.Clone(raw))
		if order, _, err := FirstWriter(disk, ""); (order == nil) == (err == nil) {
			t.Errorf("got %v, %v", order, err)
		}
	})
}
