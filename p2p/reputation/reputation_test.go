package reputation

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/test"

	"github.com/lp2pnode/lp2pnode/chain"
)

// TestHonestPeersGetNoPoints checks the points that are given in docs/defence.md.
func TestHonestPeersGetNoPoints(t *testing.T) {
	broken := chain.Invalid(chain.RuleDifficulty, 2, 1)
	later := chain.Invalid(chain.RuleVersion, 1, 2)
	any := errors.New("any error")
	for _, row := range []struct {
		reason Reason
		err    error
		want   float64
	}{
		{ReasonBadBlock, broken, 60},
		{ReasonBadHeaders, broken, 60},
		{ReasonBadBlocks, broken, 60},
		{ReasonBadTransaction, broken, 30},
		{ReasonFalseWork, any, 30},
		{ReasonBadAnswer, any, 30},
		{ReasonBadStatus, any, 30},
		{ReasonBadRequest, any, 30},
		{ReasonFlooding, any, 30},

		{ReasonBadBlock, later, 0},
		{ReasonBadHeaders, later, 0},
		{ReasonBadHeaders, errors.New("its chain changed while it was fetched"), 0},
		{ReasonBadBlocks, chain.InvalidState(chain.RuleBalance, 1, 0), 0},
		{ReasonStalled, any, 0},
		{ReasonBroken, any, 0},
		{ReasonBusy, any, 0},
		{ReasonRefused, any, 0},
		{ReasonAhead, chain.ErrFuture, 0},
		{ReasonNoBlocks, any, 0},
		{ReasonNoAnswer, any, 0},
		{ReasonTooMany, any, 0},
		{ReasonOtherGenesis, any, 0},
		{ReasonPruned, any, 0},
		{ReasonClosed, any, 0},
	} {
		tracker := New(Config{})
		if tracker.ReportFailure("peer", row.reason, fmt.Errorf("block: %w", row.err)); tracker.IsBanned("peer") {
			t.Errorf("%s (%v): want no ban after one failure, got one", row.reason, row.err)
		}
		if got := -tracker.Score("peer"); got > row.want || got < row.want-0.1 {
			t.Errorf("%s (%v): got %v points, want %v", row.reason, row.err, got, row.want)
		}
	}
}

func TestPointsDecay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := New(Config{})
		for i, step := range []struct {
			after  time.Duration
			reason Reason
			points float64
			banned bool
		}{
			{0, ReasonBadBlock, 60, false},
			{13 * time.Minute, ReasonBadBlock, 98, false},
			{39 * time.Minute, ReasonBadTransaction, 63, false},
			{time.Hour, ReasonBadBlock, 60, false},
			{11 * time.Minute, ReasonBadBlock, 0, true},
		} {
			time.Sleep(step.after)
			tracker.ReportFailure("peer", step.reason, chain.ErrInvalid)
			banned := tracker.IsBanned("peer")
			if got := int(0.5 - tracker.Score("peer")); got != int(step.points) || banned != step.banned {
				t.Errorf("step %d: got %d points, banned %t, want %v, %t", i, got, banned, step.points, step.banned)
			}
		}
	})
}

func TestPausesGrowUntilPeerIsUseful(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := New(Config{})
		pause := func(reason Reason) time.Duration {
			tracker.ReportFailure("peer", reason, errors.New("any"))
			r := tracker.Record("peer")
			if r.PauseReason != reason {
				t.Errorf("got a pause for %q, want %q", r.PauseReason, reason)
			}
			return time.Until(r.PausedUntil)
		}
		want := func(got, longest time.Duration) {
			t.Helper()
			if got > longest || got < longest/2 {
				t.Errorf("got a pause of %s, want %s to %s", got, longest/2, longest)
			}
		}
		for range 3 {
			want(pause(ReasonBusy), 2*time.Second)
			want(pause(ReasonStalled), 30*time.Second)
		}
		want(pause(ReasonNoBlocks), 30*time.Second)
		want(pause(ReasonNoBlocks), time.Minute)
		want(pause(ReasonBroken), 8*time.Second)
		for range 10 {
			pause(ReasonNoBlocks)
		}
		want(pause(ReasonNoBlocks), 10*time.Minute)
		tracker.ResetFailures("peer") // an answer to an earlier request
		if tracker.Record("peer").PauseReason == "" {
			t.Error("want the pause unchanged by a late answer, got none")
		}
		time.Sleep(10 * time.Minute)
		tracker.ResetFailures("peer")
		want(pause(ReasonNoBlocks), 30*time.Second)
	})
}

func TestRecordsAreBounded(t *testing.T) {
	tracker := New(Config{})
	tracker.ReportFailure("active", ReasonFalseWork, errors.New("less"))
	for i := range 3 * maxRecords {
		tracker.ReportFailure(peer.ID(fmt.Sprint(i)), ReasonFalseWork, errors.New("less"))
		tracker.Limits("active")
	}
	for range 2 * maxEvents {
		tracker.AddEvent("active", EventRefused, ReasonTooMany, strings.Repeat("\x1bü", MaxDetail))
		tracker.AddEvent("active", EventDisconnected, ReasonClosed, "")
	}
	events := tracker.Record("active").Events
	if got := tracker.records.Len(); got != maxRecords || len(events) != maxEvents {
		t.Errorf("got %d records and %d events of the active peer, want %d and %d", got, len(events), maxRecords, maxEvents)
	}
	if detail := events[0].Detail; len(detail) > MaxDetail || strings.Contains(detail, "\x1b") {
		t.Errorf("want a short detail without control characters, got %d bytes: %.10q", len(detail), detail)
	}
}

func TestRepeatedEventsAreMerged(t *testing.T) {
	tracker := New(Config{})
	for i := range 3 {
		tracker.AddEvent("peer", EventRefused, ReasonTooMany, fmt.Sprint(i))
	}
	if e := tracker.Record("peer").Events; len(e) != 1 || e[0].Times != 3 || e[0].Detail != "2" {
		t.Errorf("want one event with 3 occurrences, got %+v", e)
	}
	if got, want := tracker.EventCounts(), (EventCount{EventRefused, ReasonTooMany, 3}); len(got) != 1 || got[0] != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestPeerOfAnotherChainIsAvoidedForTenMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := New(Config{})
		if !tracker.MayDial("peer") || !tracker.PauseDialing("peer", ReasonOtherGenesis, "") || tracker.PauseDialing("peer", ReasonOtherGenesis, "") {
			t.Error("want true for the first refusal only")
		}
		if tracker.MayDial("peer") {
			t.Error("want no dial within ten minutes")
		}
		time.Sleep(avoidTime)
		if !tracker.MayDial("peer") {
			t.Error("want the peer dialled after ten minutes")
		}
	})
}

func TestResumedDialingEndsAPauseButNoBan(t *testing.T) {
	tracker := New(Config{})
	if _, err := tracker.BanManually("banned", time.Hour, ""); err != nil {
		t.Fatal(err)
	}
	tracker.PauseDialing("paused", ReasonOtherGenesis, "")
	for id, want := range map[peer.ID]bool{"paused": true, "unknown": true, "banned": false} {
		tracker.ResumeDialing(id)
		if got := tracker.MayDial(id); got != want {
			t.Errorf("%s: want MayDial %t, got %t", string(id), want, got)
		}
	}
}

func TestHundredsOfRefusalsAreFlooding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker, refusals := New(Config{}), 1
		for !tracker.Refuse("peer", "headers") {
			refusals++
		}
		if refusals != 501 {
			t.Errorf("got flooding at refusal %d, want 501", refusals)
		}
	})
}

func TestReasonOfError(t *testing.T) {
	for _, row := range []struct {
		err  error
		want Reason
	}{
		{fmt.Errorf("ask: %w", Errorf(ReasonBusy, "later")), ReasonBusy},
		{fmt.Errorf("read: %w", &timeoutError{}), ReasonStalled},
		{errors.New("reset"), ReasonBroken},
	} {
		if got := ReasonOf(row.err); got != row.want {
			t.Errorf("%v: got %q, want %q", row.err, got, row.want)
		}
	}
}

type timeoutError struct{}

func (*timeoutError) Error() string   { return "timeout" }
func (*timeoutError) Timeout() bool   { return true }
func (*timeoutError) Temporary() bool { return false }

func TestBansExpireAndGetLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := New(Config{})
		ban := func() Ban {
			tracker.ReportFailure("peer", ReasonBadBlock, chain.ErrInvalid)
			tracker.ReportFailure("peer", ReasonBadBlock, chain.ErrInvalid)
			b, banned := tracker.FindBan("peer")
			if !banned {
				t.Fatal("want a ban after two bad blocks, got none")
			}
			return b
		}
		for i, want := range []time.Duration{1, 2, 4, 8} {
			if b := ban(); b.Until.Sub(b.Since) != want*time.Hour || b.Times != i+1 {
				t.Fatalf("ban %d: got %s, want %d h", i+1, b.Until.Sub(b.Since), want)
			}
			time.Sleep(want*time.Hour - time.Nanosecond)
			if !tracker.IsBanned("peer") || tracker.AllowConnection("peer") || tracker.MayDial("peer") {
				t.Error("want the ban in force until its end")
			}
			time.Sleep(time.Nanosecond)
			if tracker.IsBanned("peer") || len(tracker.Bans()) != 0 {
				t.Error("want no ban after its end")
			}
		}
		time.Sleep(banMemory)
		if b := ban(); b.Times != 1 {
			t.Errorf("after a day without a ban: got ban number %d, want 1", b.Times)
		}
	})
}

func TestManualBansAreNeverDropped(t *testing.T) {
	var saved []Ban
	ids := make([]peer.ID, MaxBans+1)
	full := make([]Ban, MaxBans)
	since := time.Now()
	for i := range ids {
		ids[i] = test.RandPeerIDFatal(t)
		if i < MaxBans {
			full[i] = Ban{ID: ids[i], Reason: ReasonBadBlock, Since: since, Until: since.Add(time.Hour + time.Duration(i)), Times: 1}
		}
	}
	full[0].Reason, full[0].Times, full[0].Until = ReasonManual, 0, since.Add(time.Minute)
	tracker := New(Config{Bans: full, Save: func(list []Ban) error { saved = list; return nil }})
	if _, err := tracker.BanManually(ids[MaxBans], time.Hour, ""); err != nil {
		t.Fatal(err)
	}
	if !tracker.IsBanned(ids[0]) || tracker.IsBanned(ids[1]) || !tracker.IsBanned(ids[MaxBans]) || len(saved) != MaxBans {
		t.Errorf("want the automatic ban that ends first dropped; got %d saved bans", len(saved))
	}
	for i := range full {
		full[i].Reason, full[i].Times = ReasonManual, 0
	}
	tracker = New(Config{Bans: full})
	if _, err := tracker.BanManually(ids[MaxBans], time.Hour, ""); !errors.Is(err, ErrTooManyBans) {
		t.Errorf("got %v, want ErrTooManyBans", err)
	}
}

func TestUnbannedPeerStartsWithoutPoints(t *testing.T) {
	var saved []Ban
	tracker := New(Config{Save: func(list []Ban) error { saved = list; return nil }})
	id := test.RandPeerIDFatal(t)
	if _, err := tracker.BanManually(id, time.Hour, "a test"); err != nil || len(saved) != 1 || saved[0].String() != "manual: a test" {
		t.Fatalf("want one saved ban, got %v, %v", saved, err)
	}
	tracker = New(Config{Bans: saved, Save: func(list []Ban) error { saved = list; return nil }})
	if !tracker.IsBanned(id) {
		t.Error("want the saved ban in force")
	}
	if was, err := tracker.Unban(id); !was || err != nil || len(saved) != 0 || tracker.Score(id) != 0 {
		t.Errorf("want the peer unbanned without points, got %t, %v; saved %v; score %v", was, err, saved, tracker.Score(id))
	}
	if was, err := tracker.Unban(id); was || err != nil {
		t.Errorf("unban again: want false, got %t, %v", was, err)
	}
}

func TestInvalidBansAreRejected(t *testing.T) {
	tracker := New(Config{Save: func([]Ban) error { return errors.New("disk full") }})
	id := test.RandPeerIDFatal(t)
	for name, row := range map[string]struct {
		id    peer.ID
		lasts time.Duration
	}{"no peer": {"", time.Hour}, "no time": {id, 0}, "too long": {id, MaxManualBan + 1}} {
		if _, err := tracker.BanManually(row.id, row.lasts, ""); !errors.Is(err, ErrBan) {
			t.Errorf("%s: got %v, want ErrBan", name, err)
		}
	}
	if _, err := tracker.BanManually(id, time.Hour, ""); err == nil || !tracker.IsBanned(id) {
		t.Errorf("want an error and the ban in force, got %v, %t", err, tracker.IsBanned(id))
	}
}

func TestBanNamesItsReasonOnce(t *testing.T) {
	tracker := New(Config{})
	err := Errorf(ReasonBadBlocks, "add blocks: %w", chain.ErrInvalid)
	for range 2 {
		tracker.ReportFailure("peer", ReasonOf(err), err)
	}
	if ban, _ := tracker.FindBan("peer"); ban.String() != err.Error() {
		t.Errorf("want %q, got %q", err, ban)
	}
}
