package bootstrap

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

func TestPeersThatStayAwayShareOneWarningWithTheirNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, hosts := mesh(t, 4)
		defer net.Close()
		self := hosts[0].ID()
		names := map[peer.ID]string{hosts[1].ID(): "south", hosts[2].ID(): "west", hosts[3].ID(): "east"}
		var cfg Config
		cfg.NameOf = func(id peer.ID) string { return names[id] }
		cfg.GracePeriod = func(peer.ID) time.Duration { return 5 * time.Second }
		for _, h := range hosts[1:] {
			cfg.Entries = append(cfg.Entries, entryOf(h))
			if err := net.UnlinkPeers(self, h.ID()); err != nil {
				t.Fatal(err)
			}
		}
		c := start(t, hosts[0], cfg)
		time.Sleep(time.Second)
		if _, err := net.LinkPeers(self, hosts[1].ID()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		if c.log.has("WARN") || c.log.has("INFO") {
			t.Error("want no line during the grace period")
		}
		time.Sleep(30 * time.Minute)
		if strings.Count(c.log.String(), "WARN") != 1 || !c.log.has("WARN", `names="east and west"`, cfg.Entries[1].Text, cfg.Entries[2].Text) {
			t.Error("want one warning about east and west")
		}
		if _, err := net.LinkPeers(self, hosts[2].ID()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		if !c.log.has("INFO", "bootstrap entry reached", "names=west") || !c.log.has("WARN", "names=east") {
			t.Error("want a line that west is back, and a reminder about east")
		}
	})
}

func TestEachCauseHasItsOwnWarning(t *testing.T) {
	h := newHost(t, newKey(t), "0")
	log := &logBuffer{}
	cfg := Config{Network: testNetwork{host: h}, Logger: log.logger(), Entries: entries(t, "a.test", "b.test", "c.test", "d.test")}
	cfg.GracePeriod = func(peer.ID) time.Duration { return time.Second }
	c, err := New(h, cfg)
	if err != nil {
		t.Fatal(err)
	}
	c.entries[3].problem = "no such host"
	rejected := failure{unusable, rejectsProblem, rejectsFix}
	for second := range int64(3) {
		for i, f := range []failure{rejected, rejected, {unreached, "refused", unreachableFix}, {unreached, "no such host", unreachableFix}} {
			c.report(c.entries[i], f, time.Unix(1_793_491_200+second, 0))
		}
	}
	if strings.Count(log.String(), "WARN") != 3 || !log.has("entry=a.test also=b.test ", "may have banned this node", "may have been removed") {
		t.Errorf("want three warnings, got\n%s", log)
	}
}
