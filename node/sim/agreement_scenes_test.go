package sim

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
)

// scene provokes some causes, and shows the node to a witness whenever one holds.
type scene struct {
	name   string
	play   func(*witness)
	causes []condition.Cause
}

func scenes() []scene {
	of := func(name string, play func(*witness), causes ...condition.Cause) scene {
		return scene{name, play, causes}
	}
	return []scene{
		of("healthy ledger", playHealthyLedger),
		of("full disk", playFullDisk, condition.DiskFilling, condition.DiskLow, condition.WritesPaused),
		of("stuck ledger", playStuckLedger, condition.LedgerStuck),
		of("damaged store", playDamagedStore, condition.StoreDamaged, condition.Refetching),
		of("closed store", playClosedStore, condition.StoreUnreadable),
		of("lost blocks", playLostBlocks, condition.LostBlocks),
		of("forged quick copy", playForgedQuickCopy, condition.StoreUnverified, condition.WrongCopy),
		of("new rule", playNewRule, condition.RuleBroken),
		of("rule that panics", playRuleThatPanics, condition.RulePanicked),
		of("absent bootstrap peer", playAbsentBootstrapPeer, condition.NoPeers, condition.PeerUnreachable, condition.MiningPaused, condition.NoNewBlocks),
		of("absent remembered peer", playAbsentRememberedPeer, condition.RememberedUnreachable),
		of("peer in another network", playPeerInAnotherNetwork, condition.Unreachable),
		of("peer with more work", playPeerWithMoreWork, condition.CatchingUp),
		of("pin", playPin, condition.LacksPin, condition.PinSplit),
		of("slow link", playSlowLink, condition.SlowLink),
		of("wrong clock", playWrongClock, condition.ClockWrong, condition.FutureTip),
		of("copied key", playCopiedKey, condition.DuplicateKey, condition.KeyCopied),
		of("copied key of a member", playCopiedKeyOfAMember, condition.DuplicateReported),
		of("lost key", playLostKey, condition.KeyLost),
		of("unplugged signer", playUnpluggedSigner, condition.SignerFails, condition.NotVoting),
		of("open member", playOpenMember, condition.GroupOpen, condition.MemberOpen),
		of("member without a list", playMemberWithoutAList, condition.NoMemberList),
		of("certificate", playCertificate, condition.CertificateExpiring, condition.CertificateExpired, condition.CertificateTooEarly),
		of("many tokens", playManyTokens, condition.LimitNear),
		of("public API", playPublicAPI, condition.PublicAPI),
		of("removed organisation", playRemovedOrganisation, condition.MemberRemains, condition.Removed),
		of("unknown trusted block", playUnknownTrustedBlock, condition.AwaitsTrust, condition.NoQuorum),
		of("lost source of certificates", playLostSourceOfCertificates, condition.FetchingCertificates),
		of("late upgrade", playLateUpgrade, condition.Outdated),
		of("two histories", playTwoHistories, condition.Conflict),
		of("absent validator", playAbsentValidator,
			condition.NoQuorum, condition.ValidatorMissing, condition.ValidatorsMissing, condition.CutOff, condition.NoFinalBlock),
		of("unknown recovery", playUnknownRecovery, condition.RecoveryReported, condition.UnknownRecovery),
		of("clock of a validator", playClockOfAValidator, condition.ValidatorClocks),
		of("late block", playLateBlock, condition.LateBlocks),
		of("censored record", playCensoredRecord, condition.RecordsLeftOut),
		of("conflicting blocks", playConflictingBlocks, condition.ConflictingBlocks),
		of("contradicting votes", playContradictingVotes, condition.ValidatorContradicts),
	}
}

// newMinedChain returns nodes in a line on a chain with a fixed difficulty. They have not started, and do not mine.
func newMinedChain(w *witness, count int) *Sim {
	params := ToyChain(1)
	params.RetargetWindow = 0
	s := New(w.T, Config{Seed: 1, Chain: params, Log: slog.LevelError + 1})
	for i := range count {
		s.addNode().entries = addrsOf(s.Nodes[max(0, i-1):i])
	}
	return s
}

// newIdleLedger returns running validators and followers, which make blocks only for records.
func newIdleLedger(w *witness, validators, followers int) *Sim {
	cfg := quickConfig(validators)
	cfg.Nodes += followers
	cfg.Log = slog.LevelError + 1
	return newQuick(w.T, cfg)
}

func membersOnly(cfg *node.Config) { cfg.MembersOnly = true }

// restartWith restarts a node with one more change of its settings.
func (s *Sim) restartWith(n *Node, change func(*node.Config)) {
	s.Leave(n)
	before := n.configure
	n.configure = func(cfg *node.Config) {
		before(cfg)
		change(cfg)
	}
	s.Restart(n)
}

// awaitCause waits until a check or a warning of a node names a cause.
func (s *Sim) awaitCause(n *Node, cause condition.Cause) {
	s.t.Helper()
	row := cause.Row()
	s.await(row.Code, 10*time.Minute, func() bool {
		return slices.ContainsFunc(slices.Concat(n.Node.Checks(), n.Node.Warnings()), func(c node.Check) bool { return c.Code == row.Code && c.Name == row.Check })
	})
}

func playHealthyLedger(w *witness) {
	s := newIdleLedger(w, 2, 1)
	w.sees(s.Nodes[0])
	time.Sleep(2 * time.Minute)
	w.sees(s.Nodes[2])
}

func playNewRule(w *witness) {
	s := newMinedChain(w, 1)
	n := s.Nodes[0]
	s.start(n)
	s.mineWith(n, []*chain.Transaction{s.sign(unsignedRecord(1, "bad"))})
	s.Leave(n)
	n.configure = withOwnRule
	s.Restart(n)
	w.sees(n, condition.RuleBroken)
}

func playRuleThatPanics(w *witness) {
	s := newMinedChain(w, 2)
	plain, n := s.Nodes[0], s.Nodes[1]
	n.configure = withOwnRule
	s.start(plain, n)
	s.mineWith(plain, []*chain.Transaction{s.sign(unsignedRecord(1, "panic"))})
	s.awaitCause(n, condition.RulePanicked)
	w.sees(n, condition.RulePanicked)
}

func playFullDisk(w *witness) {
	s := newMinedChain(w, 1)
	n := s.Nodes[0]
	s.start(n)
	n.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: n.Node.Disk().MinFree + 1<<20, TotalBytes: 1 << 40})
	for range 11 {
		time.Sleep(time.Minute)
		s.Mine(n, 0)
	}
	w.sees(n, condition.DiskFilling)
	n.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1 << 20, TotalBytes: 1 << 40})
	w.sees(n, condition.DiskLow)
	s.awaitCause(n, condition.WritesPaused)
	w.sees(n, condition.WritesPaused)
}

// A change of the ledger hangs when it reads the clock. The node is open but does not run, because a goroutine that
// waited for the ledger's mutex would stop virtual time.
func playStuckLedger(w *witness) {
	s := newMinedChain(w, 1)
	n := s.Nodes[0]
	var stuck atomic.Bool
	released := make(chan struct{})
	n.configure = func(cfg *node.Config) {
		cfg.Now = func() time.Time {
			if stuck.Load() && n.Ledger().Busy() > 0 && stuck.Swap(false) {
				<-released
			}
			return time.Now()
		}
	}
	must(0, n.open())
	template, _, err := n.Ledger().Template(n.address(), "")
	must(0, err)
	var adding sync.WaitGroup
	defer func() {
		close(released)
		adding.Wait()
		must(0, n.Node.Close())
		n.Node = nil
	}()
	stuck.Store(true)
	adding.Go(func() { must(n.Ledger().AddBlocks(chain.Source{Origin: chain.FromMiner}, seal(template.Header))) })
	time.Sleep(11 * time.Minute)
	w.sees(n, condition.LedgerStuck)
}

func playDamagedStore(w *witness) {
	s := newMinedChain(w, 2)
	n := s.Nodes[1] // Its bootstrap peer stays off, so no repair succeeds.
	s.start(n)
	first := s.Mine(n, 90_000)
	time.Sleep(time.Second)
	s.Mine(n, 90_000)
	s.Leave(n)
	s.Restart(n) // That writes a table.
	synctest.Wait()
	for _, table := range n.filesByKind()["chain/.sst"] {
		f := must(n.disk.OpenReadWrite(table, vfs.WriteCategoryUnspecified))
		must(f.WriteAt(make([]byte, len(n.readFile(table))), 0))
		must(0, f.Close())
	}
	_, _ = n.Node.Store().RawBlock(first.Hash) // A read meets the damage.
	s.awaitCause(n, condition.StoreDamaged)
	w.sees(n, condition.StoreDamaged)

	s.Leave(n)
	n.harm(n.filesByKind()["chain/marker.manifest..MANIFEST-"][0], "delete", s.rng)
	n.follower = newFollower()
	s.Restart(n)
	w.sees(n, condition.Refetching)
}

// A disk that fails is reported as damage, so the nearest that a node gets to an unreadable tip is after Close.
func playClosedStore(w *witness) {
	s := newMinedChain(w, 1)
	s.start(s.Nodes...)
	closed := s.Nodes[0].Node
	server := apiOf(closed)
	s.Leave(s.Nodes[0])
	w.seesThrough(closed, server, condition.StoreUnreadable)
}

func playLostBlocks(w *witness) {
	s := newSweep(w.T, 1, 1)
	n := s.victim
	s.record()
	s.stop("killed")
	n.harm(slices.Max(n.filesByKind()["chain/.log"]), "empty", s.rng)
	must(0, errors.Join(n.disk.Remove(dataDir+"/chain/TIP"), s.start()))
	w.sees(n, condition.LostBlocks)
}

func playForgedQuickCopy(w *witness) {
	s := newSweep(w.T, 1, 4)
	release := s.restoreQuickly(s.victim, func(disk vfs.FS) {
		db := must(pebbledb.Open(disk, "/quick/chain", pebbledb.Options{}))
		for tx := range s.records {
			id := tx.ID()
			must(0, db.Delete(append([]byte{'t'}, id[:]...), nil))
		}
		must(0, errors.Join(db.Flush(), db.Close()))
	})
	w.sees(s.victim, condition.StoreUnverified)
	release()
	s.awaitCause(s.victim, condition.WrongCopy)
	w.sees(s.victim, condition.WrongCopy)
}

func playAbsentBootstrapPeer(w *witness) {
	s := newMinedChain(w, 2)
	n := s.Nodes[1]
	n.waits = true
	n.configure = func(cfg *node.Config) { cfg.Mine = true }
	s.start(n)
	s.Record(1)
	time.Sleep(30 * time.Second)
	w.sees(n, condition.NoPeers, condition.PeerUnreachable)
	time.Sleep(4 * time.Minute)
	w.sees(n, condition.MiningPaused, condition.NoNewBlocks)
}

func playAbsentRememberedPeer(w *witness) {
	s := newMinedChain(w, 2)
	n := s.Nodes[0]
	n.waits = true
	n.configure = func(cfg *node.Config) { cfg.Mine = true }
	s.start(s.Nodes...)
	time.Sleep(5 * time.Second)
	s.Leave(s.Nodes[1])
	s.awaitCause(n, condition.RememberedUnreachable)
	w.sees(n, condition.RememberedUnreachable)
}

// The simulated network has no routers. Its nodes never learn that they can be dialled, like one behind a router.
func playPeerInAnotherNetwork(w *witness) {
	m := newMeeting(w.T, "pinned", 1)
	n := m.Nodes[0]
	m.start(n, m.Nodes[3])
	time.Sleep(10 * time.Second)
	w.sees(n) // A node needs a while to find out whether it can be dialled.
	time.Sleep(time.Minute)
	w.sees(n, condition.Unreachable)
}

func playPeerWithMoreWork(w *witness) {
	s := New(w.T, Config{Nodes: 1, Seed: 1, Chain: ToyChain(1), Bad: []Behaviour{Withheld()}})
	s.awaitCause(s.Nodes[0], condition.CatchingUp)
	w.sees(s.Nodes[0], condition.CatchingUp)
}

func playWrongClock(w *witness) {
	s := newMinedChain(w, 3)
	n := s.Nodes[2]
	n.entries = addrsOf(s.Nodes[:2])
	n.SetClock(-time.Hour)
	s.start(s.Nodes...)
	s.awaitCause(n, condition.ClockWrong)
	w.sees(n, condition.ClockWrong, condition.FutureTip)

	// One peer is not enough to call a clock wrong, so its word is only a time warning, which has no code.
	s.Leave(s.Nodes[1])
	s.Leave(n)
	n.entries = addrsOf(s.Nodes[:1])
	n.SetClock(time.Hour)
	s.Restart(n)
	s.await("a time warning", time.Minute, func() bool { return n.Node.Clock().Warning != "" })
	w.sees(n)
}

// runCopyOfFirstNode starts node 1 with the key of node 0, which already runs beside the node that both know.
func (m *meeting) runCopyOfFirstNode() (original, copied *Node) {
	original, copied = m.Nodes[0], m.Nodes[1]
	time.Sleep(10 * time.Second)
	copied.disk = original.disk.CrashClone(vfs.CrashCloneCfg{})
	copied.id = original.id
	m.start(copied)
	time.Sleep(10 * time.Second)
	return original, copied
}

func playCopiedKey(w *witness) {
	m := newMeeting(w.T, "pinned", 1)
	m.start(m.Nodes[0], m.Nodes[3])
	original, copied := m.runCopyOfFirstNode()
	w.sees(copied, condition.DuplicateKey)
	w.sees(original, condition.KeyCopied)
}

// Members refuse the key of a probe, so a member cannot verify the report.
func playCopiedKeyOfAMember(w *witness) {
	m := newMeeting(w.T, "pinned", 1)
	for _, n := range m.Nodes {
		n.configure = membersOnly
	}
	owner := m.Nodes[3]
	owner.entries = nil
	m.start(owner)
	must(0, owner.Node.Admission().Members().Add(m.Nodes[0].address()))
	m.start(m.Nodes[0])
	_, copied := m.runCopyOfFirstNode()
	w.sees(copied, condition.DuplicateReported)
}

func playLostKey(w *witness) {
	s := newIdleLedger(w, 1, 0)
	n := s.Nodes[0]
	s.Leave(n)
	must(0, n.disk.Remove(dataDir+"/node.key"))
	s.Restart(n)
	w.sees(n, condition.KeyLost)
}

func playUnpluggedSigner(w *witness) {
	s := newIdleLedger(w, 1, 0)
	s.useDevices(0, s.Nodes...)[0].absent.Store(true)
	s.Record(0)
	s.awaitCause(s.Nodes[0], condition.SignerFails)
	w.sees(s.Nodes[0], condition.SignerFails, condition.NotVoting)
}

func playOpenMember(w *witness) {
	s := newMinedChain(w, 2)
	owner, open := s.Nodes[0], s.Nodes[1]
	owner.configure = membersOnly
	s.start(owner)
	must(0, owner.Node.Admission().Members().Add(open.address()))
	s.start(open)
	s.awaitCause(open, condition.GroupOpen)
	s.awaitCause(owner, condition.MemberOpen)
	w.sees(open, condition.GroupOpen)
	w.sees(owner, condition.MemberOpen)
}

func playMemberWithoutAList(w *witness) {
	s := newMinedChain(w, 2)
	s.Nodes[1].configure = membersOnly
	s.start(s.Nodes...)
	s.awaitCause(s.Nodes[1], condition.NoMemberList)
	w.sees(s.Nodes[1], condition.NoMemberList)
}

// lanListener stands for a port that other machines reach. Nobody connects to it.
type lanListener struct {
	closed context.Context
	close  func()
}

func (l lanListener) Accept() (net.Conn, error) { <-l.closed.Done(); return nil, net.ErrClosed }
func (l lanListener) Close() error              { l.close(); return nil }
func (lanListener) Addr() net.Addr              { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 9471} }

func playPublicAPI(w *witness) {
	s := newMinedChain(w, 1)
	n := s.Nodes[0]
	n.configure = membersOnly
	s.start(n)
	server := apiOf(n.Node)
	ctx, stop := context.WithCancel(w.Context())
	closed, closeListener := context.WithCancel(w.Context())
	var serving sync.WaitGroup
	defer serving.Wait()
	defer stop()
	serving.Go(func() { must(0, server.Serve(ctx, lanListener{closed, closeListener})) })
	w.seesThrough(n.Node, server, condition.PublicAPI)
}

func playCertificate(w *witness) {
	s := newMinedChain(w, 1)
	n := s.Nodes[0]
	must(0, n.open())
	var cert atomic.Pointer[x509.Certificate]
	cert.Store(&x509.Certificate{NotBefore: time.Now().AddDate(0, 0, -6), NotAfter: time.Now().Add(5 * time.Minute)})
	n.Node.MonitorCertificate(func() []*x509.Certificate { return []*x509.Certificate{cert.Load()} })
	synctest.Wait()
	n.run()
	synctest.Wait()
	w.sees(n, condition.CertificateExpiring)
	time.Sleep(time.Until(cert.Load().NotAfter) + time.Second)
	w.sees(n, condition.CertificateExpired)
	cert.Store(&x509.Certificate{NotBefore: time.Now().Add(time.Minute), NotAfter: time.Now().AddDate(1, 0, 0)})
	w.sees(n, condition.CertificateTooEarly)
}

func playManyTokens(w *witness) {
	s := newMinedChain(w, 1)
	n := s.Nodes[0]
	s.start(n)
	tokens := token.SetOf(n.Node)
	for i := range token.MaxEntries * 4 / 5 {
		_, _, err := tokens.Add(fmt.Sprint("reader-", i), false)
		must(0, err)
	}
	w.sees(n, condition.LimitNear)
	must(tokens.Revoke("reader-0"))
	w.sees(n)
}

func playRemovedOrganisation(w *witness) {
	cfg := quickConfig(1)
	cfg.Nodes = 0
	foundOrganisations(&cfg.Chain)
	s := New(w.T, cfg)
	north, south := s.addNode(), s.addNode()
	south.entries = []string{north.Addr()}
	for name, n := range map[string]*Node{"north": north, "south": south} {
		n.configure = func(cfg *node.Config) {
			makeQuiet(cfg)
			membersOnly(cfg)
			cfg.Agent = "lp2pnode/1 " + name
		}
	}
	s.start(north)
	must(0, north.Node.Admission().Members().Add(south.address()))
	s.start(south)
	time.Sleep(10 * time.Second)
	order := chain.Transaction{To: chain.SystemAddress, Data: chain.RemoveOrganisationOrder("south")}
	must(0, north.Node.SubmitTransaction(w.Context(), s.rules.Sign(order, north.seed())))
	time.Sleep(10 * time.Second)
	w.sees(north, condition.MemberRemains)
	w.sees(south, condition.Removed)
}

// A node first waits for a mistyped pin, and then pins a block that its peer has left behind.
func playPin(w *witness) {
	s := newMinedChain(w, 2)
	rival, n := s.Nodes[0], s.Nodes[1]
	s.Partition([]int{0}, []int{1})
	s.start(rival, n)
	pin := s.Mine(n, 1).Hash
	s.Mine(rival, 1)
	s.Mine(rival, 1)
	for _, step := range []struct {
		trust chain.Hash
		cause condition.Cause
	}{{chain.Hash{1}, condition.LacksPin}, {pin, condition.PinSplit}} {
		s.Leave(n)
		s.Heal()
		n.configure = func(cfg *node.Config) { cfg.Trust = step.trust }
		s.Restart(n)
		time.Sleep(10 * time.Second)
		w.sees(n, step.cause)
	}
}

func playUnknownTrustedBlock(w *witness) {
	s := newIdleLedger(w, 2, 0)
	n := s.Nodes[1]
	s.restartWith(n, func(cfg *node.Config) { cfg.Trust = chain.Hash{1} })
	time.Sleep(5 * time.Second)
	w.sees(n, condition.AwaitsTrust)
	s.Leave(s.Nodes[0])
	time.Sleep(5 * time.Second)
	w.sees(n, condition.NoQuorum) // A lookup still names the trusted block.
}

// A new node has made its tip final, and its only peer leaves before it has sent the earlier certificates.
func playLostSourceOfCertificates(w *witness) {
	s := newIdleLedger(w, 1, 1)
	validator, n := s.Nodes[0], s.Nodes[1]
	s.Leave(n)
	for range 5 {
		s.awaitReceipt(validator, s.Record(0), time.Minute)
	}
	n.loseDisk()
	s.Restart(n)
	for began := time.Now(); n.Ledger().Final().Seq == 0; time.Sleep(100 * time.Microsecond) { // awaitCause would miss the round trip
		if time.Since(began) > time.Minute {
			w.Fatal("the new node has no final block")
		}
	}
	s.Leave(validator)
	time.Sleep(5 * time.Second)
	w.sees(n, condition.FetchingCertificates)
}

func playLateUpgrade(w *witness) {
	u := newLateUpgrade(w.T)
	u.peer.shown.Store(u.newChain(laterVersion))
	u.awaitCause(u.old, condition.Outdated)
	w.sees(u.old, condition.Outdated)
}

// The only validator begins again with a key that it takes for new, and its follower has the first history.
func playTwoHistories(w *witness) {
	s := newIdleLedger(w, 1, 1)
	validator, follower := s.Nodes[0], s.Nodes[1]
	s.Leave(follower)
	s.Leave(validator)
	validator.loseDisk()
	must(0, finalizer.NoteNewKey(validator.disk, dataDir, validator.address()))
	validator.entries = nil
	s.Restart(validator)
	for range 5 {
		s.awaitReceipt(validator, s.Record(0), time.Minute)
	}
	s.Restart(follower)
	s.awaitCause(follower, condition.Conflict)
	w.sees(follower, condition.Conflict)
}

func playAbsentValidator(w *witness) {
	s := newIdleLedger(w, 2, 0)
	n, absent := s.Nodes[0], s.Nodes[1]
	s.Leave(absent)
	time.Sleep(5 * time.Second)
	w.sees(n, condition.NoQuorum)
	time.Sleep(70 * time.Second)
	w.sees(n, condition.ValidatorMissing, condition.ValidatorsMissing)
	s.Record(0)
	time.Sleep(70 * time.Second)
	w.sees(n, condition.CutOff)

	// It returns, and does not vote. For a minute after its handshake, it does not count as missing.
	absent.configure = func(cfg *node.Config) { cfg.Trust = chain.Hash{1} }
	s.Restart(absent)
	time.Sleep(20 * time.Second)
	w.sees(n, condition.NoFinalBlock)
}

func playUnknownRecovery(w *witness) {
	s := newIdleLedger(w, 2, 1)
	left, follower := s.Nodes[0], s.Nodes[2]
	s.Leave(s.Nodes[1])
	s.Record(0)
	time.Sleep(2 * time.Second)
	tip := left.Ledger().Tip().Tip
	r := chain.Recovery{Block: tip.Hash, Height: tip.Height, Seq: left.Ledger().Final().Seq + 1, Validators: chain.Validators{left.address(): 1}}
	s.Leave(left)
	left.edit(func(d *node.Directory) error { return d.Recover(r) })
	s.Restart(left)
	s.awaitCause(follower, condition.RecoveryReported)
	w.sees(follower, condition.RecoveryReported)
	s.awaitCause(follower, condition.UnknownRecovery)
	w.sees(follower, condition.UnknownRecovery)
}

func playClockOfAValidator(w *witness) {
	s := newIdleLedger(w, 2, 0)
	s.Nodes[1].SetClock(time.Hour)
	time.Sleep(15 * time.Second)
	s.Record(0)
	s.awaitCause(s.Nodes[0], condition.ValidatorClocks)
	w.sees(s.Nodes[0], condition.ValidatorClocks)
}

// newLedgerWithoutProducers returns validators that vote, and whose blocks the scene makes.
func newLedgerWithoutProducers(w *witness, validators int) *Sim {
	s := newIdleLedger(w, validators, 0)
	for _, n := range s.Nodes {
		s.restartWith(n, func(cfg *node.Config) { cfg.Mine = false })
	}
	time.Sleep(40 * time.Second)
	return s
}

func playLateBlock(w *witness) {
	s := newLedgerWithoutProducers(w, 2)
	c := cartel{s, s.Nodes[1:], w.Context()}
	c.deliver(c.branch(1, nowMS()-30_000, "", 0))
	s.awaitCause(s.Nodes[0], condition.LateBlocks)
	w.sees(s.Nodes[0], condition.LateBlocks)
}

func playCensoredRecord(w *witness) {
	s := newLedgerWithoutProducers(w, 2)
	s.Record(0)
	stop := s.abuse(s.Nodes[1:], func(c cartel) {
		c.gossip(c.members[0], c.branch(2, nowMS()-1000, "", 0))
		waits.Sleep(c.ctx, time.Second)
	})
	defer stop()
	s.awaitCause(s.Nodes[0], condition.RecordsLeftOut)
	w.sees(s.Nodes[0], condition.RecordsLeftOut)
}

func playConflictingBlocks(w *witness) {
	l := newMixedLedger(w.T, pairRules, 4, 1, false, nil)
	c := cartel{l.Sim, l.members(), w.Context()}
	for range 2 {
		c.gossip(c.members[0], slices.Concat(c.branch(1, stale(), "one", 0), c.branch(1, stale(), "another", 0)))
		time.Sleep(10 * time.Second)
	}
	w.sees(l.Nodes[0], condition.ConflictingBlocks)
}

func playContradictingVotes(w *witness) {
	cfg := scheduleConfig(time.Second)
	cfg.Bad = []Behaviour{LyingValidators()}
	s := New(w.T, cfg)
	s.awaitCause(s.Nodes[0], condition.ValidatorContradicts)
	w.sees(s.Nodes[0], condition.ValidatorContradicts)
}
