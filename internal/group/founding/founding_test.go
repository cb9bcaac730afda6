package founding_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/founding"
	"github.com/lp2pnode/lp2pnode/internal/nodekey"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/p2p"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const dir = "/data"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func freeAddr() ma.Multiaddr { return ma.StringCast("/ip4/127.0.0.1/tcp/" + testenv.FreePort()) }

// organisation is a machine with a disk, a node key and a port.
type organisation struct {
	founding.Config
	disk   *vfs.MemFS
	admin  keys.Key
	events chan founding.Event
}

func newOrganisation(name string) *organisation {
	o := &organisation{disk: vfs.NewCrashableMem(), admin: keys.Generate(), events: make(chan founding.Event, 1000)}
	must(node.Address(node.Config{FS: o.disk, DataDir: dir}))
	key := must(keys.Decode(must(io.ReadAll(must(o.disk.Open(dir+"/node.key")))), keys.Passphrase{}))
	o.Config = founding.Config{
		FS: o.disk, Dir: dir, Key: nodekey.InMemory(key.Private()), Organisation: name, Administrator: o.admin.Address(),
		Listen: []p2p.Address{{Addr: freeAddr(), Named: true}}, Poll: 5 * time.Millisecond,
		Report: func(e founding.Event) {
			select {
			case o.events <- e:
			default:
			}
		},
	}
	return o
}

// invite begins a founding that runs until the end of the test.
func (o *organisation) invite(t *testing.T, others ...string) (*founding.Founder, founding.Token) {
	f := must(founding.NewFounder(o.Config, "union", others))
	t.Cleanup(func() { _ = f.Close() })
	return f, must(f.Listen()).Invitation
}

// finish does what the commands do after the user's yes.
func (o *organisation) finish(disk vfs.FS, s *founding.State) error {
	err := founding.SaveFirstWriter(disk, dir, s.Rules(), o.Organisation, o.admin.Private(), keys.Generate().Private())
	if err == nil {
		err = s.Confirm(disk, dir, s.Rules().Genesis().Hash)
	}
	if err != nil {
		return err
	}
	return node.Join(disk, dir, s.Rules().Params, &s.List.Group)
}

// plainStart returns the settings of lp2pnode without a command.
func (o *organisation) plainStart(disk vfs.FS) node.Config {
	cfg := nodetest.Config()
	cfg.FS, cfg.DataDir, cfg.Listen, cfg.Mine = disk, dir, []string{o.Listen[0].Addr.String()}, true
	if params, err := node.ReadGenesis(disk, dir); err == nil {
		cfg.Params = params
	}
	return cfg
}

// trial is a founding in which one organisation loses its power before its step'th write.
type trial struct {
	t      *testing.T
	all    []*organisation
	victim int
	step   int64
	writes atomic.Int64 // of the victim

	invited    chan struct{}
	invitation founding.Token // set before invited is closed
	hashes     sync.Map       // that anybody was shown
}

// command is found or join.
func (r *trial) command(ctx context.Context, o *organisation, disk vfs.FS) error {
	cfg := o.Config
	if cfg.FS = disk; o != r.all[0] {
		<-r.invited
		s, err := founding.Join(ctx, cfg, r.invitation)
		if err != nil {
			return err
		}
		r.hashes.Store(s.Rules().Genesis().Hash, nil)
		return o.finish(disk, s)
	}
	f, err := founding.NewFounder(cfg, "union", []string{"east", "south"})
	if err != nil {
		return err
	}
	defer f.Close()
	s, err := f.Listen()
	if err != nil {
		return err
	}
	if r.invitation.Inviter == "" {
		r.invitation = s.Invitation
		close(r.invited)
	} else if !s.Invitation.Same(r.invitation) {
		r.t.Error("the founder has made a second invitation")
	}
	if s, err = f.Gather(ctx); err != nil {
		return err
	}
	r.hashes.Store(s.Rules().Genesis().Hash, nil)
	if err := f.Close(); err != nil {
		return err
	}
	return o.finish(disk, s)
}

// repeat runs an organisation's command until it succeeds.
func (r *trial) repeat(o *organisation) {
	ctx, kill := context.WithCancel(r.t.Context())
	defer kill()
	if o == r.all[r.victim] {
		dying := errorfs.Wrap(o.disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if ctx.Err() != nil || op.Kind.ReadOrWrite() == errorfs.OpIsWrite && r.writes.Add(1) == r.step {
				kill()
				return errorfs.ErrInjected
			}
			return nil
		}))
		if r.untilDone(ctx, o, dying); ctx.Err() == nil {
			return
		}
		o.disk = o.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: int(r.step % 3 * 50), RNG: rand.New(rand.NewPCG(uint64(r.step), 0))})
		r.requireNoOtherChain(o)
	}
	r.untilDone(r.t.Context(), o, o.disk)
}

// untilDone runs a command again while the founder is away, until it succeeds or is killed.
func (r *trial) untilDone(ctx context.Context, o *organisation, disk vfs.FS) {
	for err := r.command(ctx, o, disk); err != nil && ctx.Err() == nil; err = r.command(ctx, o, disk) {
		if o == r.all[0] || !strings.Contains(err.Error(), "cannot reach the founder") && !strings.Contains(err.Error(), "does not answer") {
			panic(fmt.Sprintf("%s: %s: %v", r.t.Name(), o.Organisation, err)) // the others would wait for ever
		}
	}
}

// requireNoOtherChain tries what a service manager does after the crash.
func (r *trial) requireNoOtherChain(o *organisation) {
	if s, err := founding.Load(o.disk, dir); s == nil && err == nil {
		return // nobody has heard of this organisation
	}
	n, err := node.Open(o.plainStart(o.disk.CrashClone(vfs.CrashCloneCfg{})))
	if err != nil {
		if !strings.Contains(err.Error(), "unfinished genesis ceremony of union") {
			r.t.Errorf("a plain start: %v", err)
		}
		return
	}
	defer n.Close()
	r.hashes.Store(n.Rules().Genesis().Hash, nil)
	if n.Admission().Members().Document() == nil {
		r.t.Error("a plain start has no member list")
	}
}

// runTrial reports whether the victim came as far as the step.
func runTrial(t *testing.T, victim int, step int64) bool {
	r := &trial{t: t, victim: victim, step: step, invited: make(chan struct{})}
	for _, name := range []string{"north", "east", "south"} {
		r.all = append(r.all, newOrganisation(name))
	}
	var joins sync.WaitGroup
	for _, o := range r.all[1:] {
		joins.Go(func() { r.repeat(o) })
	}
	r.repeat(r.all[0])
	founder := nodetest.Start(t, r.all[0].plainStart(r.all[0].disk)) // it serves those that are late
	joins.Wait()
	founder.Stop()
	for _, o := range r.all {
		r.hashes.Store(must(chain.NewRules(must(node.ReadGenesis(o.disk, dir)))).Genesis().Hash, nil)
	}
	for hash := range r.hashes.Range {
		if hash != founder.Rules().Genesis().Hash {
			t.Errorf("there is a second genesis, %s", hash)
		}
	}
	return r.writes.Load() >= step
}

// TestKilledParticipantContinuesWithOneGenesis cuts the power before each write, sync and rename.
// Every message follows such a step. Without the tier, it takes one seeded step of each role.
func TestKilledParticipantContinuesWithOneGenesis(t *testing.T) {
	rng := rand.New(rand.NewPCG(38, 0))
	for victim, name := range []string{"founder", "member"} {
		step, reached := int64(1), true
		if !tier.Asked(tier.Faults) {
			step += rng.Int64N(20)
			t.Run(fmt.Sprint(name, "/", step), func(t *testing.T) { runTrial(t, victim, step) })
			continue
		}
		for ; reached && !t.Failed(); step++ {
			reached = false
			t.Run(fmt.Sprint(name, "/", step), func(t *testing.T) { reached = runTrial(t, victim, step) })
		}
		if step < 20 {
			t.Errorf("the %s has only %d steps", name, step)
		}
	}
}

// TestTwoListsHaveTwoHashes lets a founder show east and south lists that each of them accepts.
func TestTwoListsHaveTwoHashes(t *testing.T) {
	north, east, south := newOrganisation("north"), newOrganisation("east"), newOrganisation("south")
	f, token := north.invite(t, "east", "south")
	var joins sync.WaitGroup
	var honest *founding.State
	joins.Go(func() { honest = must(founding.Join(t.Context(), east.Config, token)) })
	joins.Go(func() { must(founding.Join(t.Context(), south.Config, token)) })
	s := must(f.Gather(t.Context()))
	joins.Wait()
	if late, err := f.Deliver(t.Context()); late != nil || errors.Join(err, f.Close()) != nil {
		t.Fatalf("late: %v, %v", late, err)
	}
	cheat := must(libp2p.New(libp2p.Identity(north.Key.Libp2p()), libp2p.DisableMetrics(), libp2p.ListenAddrs(north.Listen[0].Addr)))
	defer cheat.Close()
	own := chain.AddressOf(ed25519.NewKeyFromSeed(make([]byte, 32))[32:])
	for name, change := range map[string]func([]founding.Member){
		"the same list":             func([]founding.Member) {},
		"its own node for east":     func(m []founding.Member) { m[1].Node = own },
		"its own key for east":      func(m []founding.Member) { m[1].Administrator = own },
		"another name for east":     func(m []founding.Member) { m[1].Organisation = "eest" },
		"another address for east":  func(m []founding.Member) { m[1].Addresses = []string{"/ip4/127.0.0.1/tcp/1"} },
		"its node in the east name": func(m []founding.Member) { m[0], m[1] = swapNames(m[0], m[1]) },
	} {
		second := must(s.Relist(north.Key, change))
		cheat.SetStreamHandler(founding.Protocol, func(st network.Stream) { second.Serve(st) })
		_ = south.disk.Remove(dir + "/" + founding.FileName) // as if it asked for the first time
		shown := must(founding.Join(t.Context(), south.Config, token))
		err := shown.Confirm(south.disk, dir, honest.Rules().Genesis().Hash)
		if same := name == "the same list"; same != (err == nil) || same != must(founding.Load(south.disk, dir)).Confirmed {
			t.Errorf("%s: south confirms the hash of east with %v", name, err)
		}
	}
}

// swapNames changes neither the validators nor the organisations.
func swapNames(a, b founding.Member) (_, _ founding.Member) {
	a.Organisation, a.Administrator, b.Organisation, b.Administrator = b.Organisation, b.Administrator, a.Organisation, a.Administrator
	return a, b
}

func TestMistakesOfAMemberAreNamedAndLeaveNothing(t *testing.T) {
	north, east, south := newOrganisation("north"), newOrganisation("east"), newOrganisation("south")
	f, token := north.invite(t, "east", "south")
	refused := func(name string, admin chain.Address, token founding.Token, want string) {
		t.Helper()
		o := newOrganisation(name)
		if admin != "" {
			o.Administrator = admin
		}
		_, err := founding.Join(t.Context(), o.Config, token)
		if left, _ := founding.Load(o.disk, dir); err == nil || !strings.Contains(err.Error(), want) || left != nil && !strings.Contains(want, "used up") {
			t.Errorf("want %q and no file, got %v, %v", want, err, left)
		}
	}
	var joins sync.WaitGroup
	joins.Go(func() { must(founding.Join(t.Context(), east.Config, token)) })
	if e := <-east.events; !slices.Equal(e.Missing, []string{"south"}) {
		t.Errorf("east is told %+v", e)
	}
	earlier, elsewhere := token, token
	earlier.Secret[0]++
	elsewhere.Addrs = []ma.Multiaddr{freeAddr()}
	refused("south", "", earlier, "does not know this invitation")
	refused("south", "", elsewhere, "cannot reach the founder")
	refused("sout", "", token, `no organisation "sout"; it has north, east, south`)
	refused("south", east.Administrator, token, "east uses the key")
	refused("east", "", token, "the name east is taken by the node")
	if e := <-north.events; e.Contested != "east" {
		t.Errorf("the founder is told %+v", e)
	}

	must(founding.Join(t.Context(), south.Config, token))
	joins.Wait()
	s := must(f.Gather(t.Context()))
	refused("south", "", token, "the name south is taken by the node")
	if _, err := founding.Join(t.Context(), south.Config, earlier); err == nil || !strings.Contains(err.Error(), "unfinished genesis ceremony") {
		t.Errorf("another invitation replaces a list: %v", err)
	}
	if err := errors.Join(f.Close(), north.finish(north.disk, s)); err != nil || !slices.Equal(s.Contested, []string{"east"}) {
		t.Fatalf("got %v, %v", s.Contested, err)
	}
	nodetest.Start(t, north.plainStart(north.disk))
	refused("south", "", token, "this invitation is used up")
}

func TestUnfinishedFoundingGetsNoOtherChain(t *testing.T) {
	north := newOrganisation("north")
	f, _ := north.invite(t, "east")
	_, other := founding.NewFounder(north.Config, "union", []string{"west"})
	_, started := node.Open(north.plainStart(north.disk))
	checks := node.DryRun(north.plainStart(north.disk))
	for name, err := range map[string]error{
		"other names": other, "a start": started, "an invitation": node.Join(north.disk, dir, node.LANParams(), nil),
		"doctor": errors.New(fmt.Sprint(checks)),
	} {
		if err == nil || !strings.Contains(err.Error(), "run lp2pnode found union --organisation north --with east --data-dir "+dir+" ") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if _, err := node.ReadGenesis(north.disk, dir); err == nil || f.Close() != nil {
		t.Error("the directory has a chain")
	}
}
