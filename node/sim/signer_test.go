package sim

import (
	"crypto"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/nodekey"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// hsmDelay is how long a YubiHSM 2 takes for a signature, and hangs is longer than any test.
const (
	hsmDelay = 130 * time.Millisecond
	hangs    = 1000 * time.Hour
)

// device is a signer like a hardware module: it makes one signature at a time, and cannot be interrupted.
type device struct {
	key     ed25519.PrivateKey
	delay   atomic.Int64 // a time.Duration
	absent  atomic.Bool
	busy    chan struct{} // holds one during a signature
	changed chan struct{} // ends the signature under way
	ended   chan struct{} // closed at the end of the test
}

func (d *device) Public() crypto.PublicKey { return d.key.Public() }

func (d *device) Sign(random io.Reader, message []byte, opts crypto.SignerOpts) ([]byte, error) {
	if d.absent.Load() {
		return nil, errors.New("the device is unplugged")
	}
	d.busy <- struct{}{}
	defer func() { <-d.busy }()
	select {
	case <-time.After(time.Duration(d.delay.Load())):
	case <-d.changed:
	case <-d.ended:
	}
	return d.key.Sign(random, message, opts)
}

func (d *device) setDelay(delay time.Duration) {
	d.delay.Store(int64(delay))
	select {
	case d.changed <- struct{}{}:
	default:
	}
}

// useDevice moves the key of a node that does not run into a device.
func (n *Node) useDevice(delay time.Duration) *device {
	d := &device{key: ed25519.NewKeyFromSeed(n.seed()), busy: make(chan struct{}, 1), changed: make(chan struct{}), ended: make(chan struct{})}
	d.setDelay(delay)
	n.sim.t.Cleanup(func() { close(d.ended) })
	must(0, datadir.Replace(n.disk, dataDir+"/node.key", must(nodekey.New(d)).Encode()))
	before := n.configure
	n.configure = func(cfg *node.Config) {
		before(cfg)
		cfg.NodeSigner = d
	}
	return d
}

// useDevices restarts nodes with their keys in devices.
func (s *Sim) useDevices(delay time.Duration, nodes ...*Node) (devices []*device) {
	for _, n := range nodes {
		s.Leave(n)
		devices = append(devices, n.useDevice(delay))
	}
	s.Restart(nodes...)
	time.Sleep(20 * time.Second)
	return devices
}

// withDevices runs a test under both versions of the rules, on four validators with round trips of 50 ms.
// The first few of them sign with devices.
func withDevices(t *testing.T, count int, test func(*testing.T, *Sim, []*device)) {
	tier.Need(t, tier.Simulation)
	for _, mode := range []rulesMode{slotRules, pairRules} {
		for seed := range tier.Size[uint64](1, 4, 20) {
			t.Run(fmt.Sprint(mode, "/", seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					cfg := quickConfig(4)
					cfg.Seed, cfg.Latencies = seed, simnet.Latencies{{25 * time.Millisecond}}
					s := newResting(t, mode, cfg, nil)
					test(t, s, s.useDevices(hsmDelay, s.Nodes[:count]...))
				})
			})
		}
	}
}

// requireReceipts submits lone records and then a stream of them to each node in turn, also to those with a device.
func (s *Sim) requireReceipts(limit time.Duration) {
	s.t.Helper()
	for _, load := range []struct {
		records int
		pause   time.Duration
	}{{8, 5030 * time.Millisecond}, {tier.Size(40, 200, 200), 170 * time.Millisecond}} {
		took, ids := s.timeReceiptsAt(s.Nodes, load.records, load.pause)
		median, longest := took[len(took)/2], took[len(took)-1]
		s.t.Logf("a record every %v: median %v, longest %v", load.pause, median, longest)
		if longest > limit {
			s.t.Errorf("with a record every %v, want each receipt within %v, got one after %v", load.pause, limit, longest)
		}
		time.Sleep(2 * time.Second) // the last blocks reach the other nodes
		s.RequireOnce(ids)
	}
	s.requireHonest()
}

func (s *Sim) requireHonest() {
	s.t.Helper()
	for _, n := range s.Running() {
		s.requireNoPenalty(n)
		for _, v := range n.finality().Validators {
			if v.Evidence != nil {
				s.t.Errorf("%s has evidence against %s: %+v", n, v.Address, v.Evidence)
			}
		}
	}
}

// requireVotes checks that the others see new votes of a validator.
func (s *Sim) requireVotes(n *Node) {
	s.t.Helper()
	since, other := time.Now(), s.Nodes[(n.Index+1)%len(s.Nodes)]
	s.timeReceipts(4, time.Second)
	voted := func(v node.Validator) bool { return v.Address == n.address() && v.LastVote.After(since) }
	if !slices.ContainsFunc(other.finality().Validators, voted) || !node.Healthy(n.Node.Checks()) {
		s.t.Errorf("want %s to vote and be healthy, got %+v", n, n.Node.Checks())
	}
}

func TestOneSlowSignerDelaysNoReceipt(t *testing.T) {
	withDevices(t, 1, func(_ *testing.T, s *Sim, _ []*device) {
		s.requireReceipts(2 * time.Second)
		s.requireVotes(s.Nodes[0])
	})
}

func TestSignerThatHangsHarmsOnlyItsOwnVote(t *testing.T) {
	withDevices(t, 1, func(t *testing.T, s *Sim, devices []*device) {
		n := s.Nodes[0]
		devices[0].setDelay(hangs)
		s.requireReceipts(2 * time.Second)
		namesCause := func(c node.Check) bool {
			return c.Code == "signer_failing" && strings.Contains(c.Detail, "has not answered")
		}
		if checks := n.Node.Checks(); !slices.ContainsFunc(checks, namesCause) || !strings.Contains(n.finality().Silent, "has not answered") {
			t.Errorf("want the cause, got %+v", checks)
		}
		devices[0].setDelay(hsmDelay)
		time.Sleep(15 * time.Second) // the device works off the calls that were given up
		s.requireVotes(n)
		s.requireHonest()
	})
}

func TestRecordsBecomeFinalIfAllSignersAreSlow(t *testing.T) {
	withDevices(t, 4, func(_ *testing.T, s *Sim, _ []*device) { s.requireReceipts(10 * time.Second) })
}

func TestFinalityResumesWhenSignersReturn(t *testing.T) {
	tier.Need(t, tier.Long)
	withDevices(t, 2, func(t *testing.T, s *Sim, devices []*device) {
		for _, d := range devices {
			d.absent.Store(true)
		}
		before, id := s.Nodes[2].Ledger().Final().Seq, s.Record(2)
		time.Sleep(time.Minute)
		if s.Nodes[2].Ledger().Final().Seq != before {
			t.Error("a block is final without a quorum")
		}
		for _, d := range devices {
			d.absent.Store(false)
		}
		s.awaitReceipt(s.Nodes[2], id, 5*time.Second)
		s.requireHonest()
	})
}

// TestPowerCutsAndTimeoutsOfSignersCauseNoEquivocation keeps the signers busy, so most faults hit a signature.
func TestPowerCutsAndTimeoutsOfSignersCauseNoEquivocation(t *testing.T) {
	withDevices(t, 4, func(t *testing.T, s *Sim, devices []*device) {
		disks := &life{Sim: s, lines: map[string]bool{}, votes: map[voteSlot][]chain.Vote{}}
		for range tier.Size(5, 30, 40) {
			n := s.Nodes[s.rng.IntN(4)]
			late := devices[s.rng.IntN(4)]
			late.setDelay(time.Duration(s.rng.IntN(3000)) * time.Millisecond)
			for i := range 4 {
				s.Record(i)
				time.Sleep(time.Duration(s.rng.IntN(1000)) * time.Millisecond)
			}
			s.Crash(n)
			for _, n := range s.Nodes {
				disks.checkVotes(n)
			}
			late.setDelay(hsmDelay)
			time.Sleep(8 * time.Second) // a node does not start while its device is busy with calls that were given up
			s.Restart(n)
			select { // nor does it start if the next fault hits the signature of its addresses
			case <-n.Node.Ready():
			case <-time.After(time.Minute):
				t.Fatalf("%s has not started", n)
			}
		}
		s.awaitReceipt(s.Nodes[0], s.Record(0), time.Minute)
		s.requireHonest()
		time.Sleep(45 * time.Second) // Network.Close would wait for dead connections on a mutex, which stops virtual time
	})
}

// TestSlowSignersResumeAfterEmptyRounds needs the skips that the records of votes only stand for.
func TestSlowSignersResumeAfterEmptyRounds(t *testing.T) {
	tier.Need(t, tier.Long)
	withDevices(t, 4, func(_ *testing.T, s *Sim, _ []*device) {
		s.Leave(s.Nodes[3])
		s.Nodes[2].SetClock(24 * time.Hour)
		id := s.Record(0)
		s.await("many rounds", 10*time.Minute, func() bool { return s.Nodes[0].finality().Round >= 24 })
		for _, n := range s.Running() {
			s.Crash(n)
		}
		s.Nodes[2].SetClock(0)
		time.Sleep(3 * time.Hour)
		s.Restart(s.Nodes[1:]...)
		s.awaitReceipt(s.Nodes[1], id, 30*time.Second)
		s.requireHonest()
	})
}

func TestSlowSignersMakeAndAdoptARecovery(t *testing.T) {
	tier.Need(t, tier.Long)
	synctest.Test(t, func(t *testing.T) {
		cfg := scheduleConfig(time.Second)
		cfg.Validators, cfg.Nodes = 4, 6
		s := newQuick(t, cfg)
		s.useDevices(hsmDelay, s.Nodes...)
		testClockRecovery(t, s, func() {})
	})
}
