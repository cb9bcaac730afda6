package members

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestWhichPeersEnforceTheList(t *testing.T) {
	owner, other, open := newList(t, "o"), newList(t, "x"), newList(t, "m")
	if err := errors.Join(owner.Create(), other.Create()); err != nil {
		t.Fatal(err)
	}
	older := owner.message()
	if err := owner.Add(open.cfg.Self); err != nil {
		t.Fatal(err)
	}
	successor := newList(t, "s")
	if err := successor.Create(); err != nil {
		t.Fatal(err)
	}
	nomination := Nomination{Owner: successor.cfg.Self, Version: 1}
	successor.lock()
	nomination.Signature, _ = successor.signature(nomination.signedBytes(genesis))
	successor.unlock()
	successor.state = State{
		Validators:  chain.Validators{successor.cfg.Self: 1},
		Nominations: map[chain.Address]Nomination{successor.cfg.Self: nomination},
	}
	for _, row := range []struct {
		name   string
		node   *List
		theirs message
		want   error
	}{
		{"the same list", owner, owner.message(), nil},
		{"an older version", owner, older, nil},
		{"no list", owner, open.message(), ErrNoList},
		{"a second list", owner, other.message(), ErrOtherList},
		{"the peer was away when the owner changed", successor, owner.message(), nil},
		{"this node was away when the owner changed", owner, successor.message(), nil},
		{"neither has a list", open, open.message(), errNoOwnList},
	} {
		if got := row.node.checkEnforced(row.theirs); !errors.Is(got, row.want) {
			t.Errorf("%s: want %v, got %v", row.name, row.want, got)
		}
	}
	if owner.checkEnforced(message{list: []byte("{}\n")}) == nil {
		t.Error("an invalid list counts")
	}
}

func TestEachReasonForWithholdingIsLoggedOnce(t *testing.T) {
	var log strings.Builder
	l := newList(t, "o")
	l.cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	for _, failure := range []error{ErrNoList, ErrNoList, ErrOtherList, ErrOtherList} {
		l.noteWithheld("member", failure)
	}
	for _, advice := range []string{"--members-only together with --bootstrap", "delete members.json"} {
		if strings.Count(log.String(), advice) != 1 {
			t.Errorf("want %q once, got %s", advice, &log)
		}
	}
}

func TestExchangeTellsBothSidesWhoEnforcesTheList(t *testing.T) {
	for _, takesList := range []bool{true, false} {
		opener, responder := newHost(t), newHost(t)
		owner, member := newList(t, "o"), newList(t, "m")
		if err := errors.Join(owner.Create(), owner.Add(member.cfg.Self), owner.Add(chain.Address(responder.ID().String()))); err != nil {
			t.Fatal(err)
		}
		member.cfg.Trusts = func(peer.ID) bool { return takesList }
		ofMember, ofOwner := make(chan error, 1), make(chan error, 1)
		owner.cfg.OnExchange = func(_ network.Conn, failure error) { ofMember <- failure }
		member.cfg.OnExchange = func(_ network.Conn, failure error) { ofOwner <- failure }
		responder.SetStreamHandler(StateProtocol, member.Serve)
		if err := opener.Connect(t.Context(), *host.InfoFromHost(responder)); err != nil {
			t.Fatal(err)
		}
		err := owner.send(t.Context(), opener.Network().Conns()[0])
		isListed := slices.Contains(owner.Withheld(ErrNoList), responder.ID())
		if (err == nil) != takesList || (<-ofMember == nil) != takesList || (len(ofOwner) == 1) != takesList || isListed == takesList {
			t.Errorf("the member takes the list: %t; got %v, and it is listed as withheld: %t", takesList, err, isListed)
		}
		if got := owner.Withheld(ErrOtherList); len(got) > 0 {
			t.Errorf("want nobody with another list, got %v", got)
		}
	}
}
