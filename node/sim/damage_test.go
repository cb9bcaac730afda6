package sim

import (
	"bytes"
	"encoding/json/v2"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

var (
	harms = []string{"flip", "cut", "empty", "delete"}
	// A node is damaged after it was stopped, killed or without power, or while it runs.
	moments = []string{"stopped", "killed", "without power", "running"}
	// ownFiles are no part of the chain, and no peer has them. If one is damaged, the operator puts it back.
	ownFiles = []string{"node.key", "api.token", "genesis.json", "trust.txt", "members.json", "group.json"}
	// fileKinds has the names of files without their numbers.
	fileKinds = slices.Concat([]string{
		"chain/.sst", "chain/.log", "chain/MANIFEST-", "chain/MIRROR-", "chain/OPTIONS-", "chain/marker.manifest..MANIFEST-",
		"chain/marker.format-version..", "chain/TIP", "chain/LOGS", "chain/FINAL", "chain/KEPT", "chain/INDEXED", "chain/LOCK",
		"votes.jsonl", "peers.json", "bans.json", "invitations.json", "tokens.json", "node.json", "LOCK",
	}, ownFiles)

	damageDebug = flag.Bool("damage-debug", false, "print the logs of the nodes of TestDamageGivesNoWrongAnswer")
)

// firstScrub is when a node has read its whole store, after its start.
const firstScrub = 62 * time.Second

var digits = regexp.MustCompile(`\d`)

// filesByKind lists the files of a node's data directory, the oldest of each kind first.
func (n *Node) filesByKind() map[string][]string {
	files := map[string][]string{}
	for _, dir := range []string{"", "chain"} {
		for _, name := range slices.Sorted(slices.Values(must(n.disk.List(path.Join(dataDir, dir))))) {
			if file := path.Join(dataDir, dir, name); !must(n.disk.Stat(file)).IsDir() {
				kind := path.Join(dir, digits.ReplaceAllString(name, ""))
				files[kind] = append(files[kind], file)
			}
		}
	}
	return files
}

func (n *Node) readFile(file string) []byte {
	f, err := n.disk.Open(file)
	if err != nil {
		return nil
	}
	defer f.Close()
	return must(io.ReadAll(f))
}

// harm damages a file for good. It prefers the end, which has what is newest.
func (n *Node) harm(file, how string, rng *rand.Rand) {
	content := n.readFile(file)
	if path.Ext(file) == ".log" { // The zeros after its records mean nothing.
		content = bytes.TrimRight(content, "\x00")
	}
	at := rng.IntN(max(len(content), 1))
	if rng.IntN(2) == 0 {
		at = max(at, len(content)-1-rng.IntN(200))
	}
	switch {
	case how == "delete":
		must(0, n.disk.Remove(file))
	case how == "cut" || how == "empty":
		must(0, datadir.Replace(n.disk, file, content[:map[string]int{"cut": at}[how]]))
	case len(content) > 0:
		f := must(n.disk.OpenReadWrite(file, vfs.WriteCategoryUnspecified))
		must(f.WriteAt([]byte{content[at] ^ 1<<rng.IntN(8)}, int64(at)))
		must(0, errors.Join(f.Sync(), f.Close()))
	}
	must(0, must(n.disk.OpenDir(path.Dir(file))).Sync())
}

func (n *Node) storeCheck() node.Check {
	checks := n.Node.Checks()
	return checks[slices.IndexFunc(checks, func(c node.Check) bool { return c.Name == "store" })]
}

// isWhole reports whether a node calls its store healthy, and has no second one.
func (n *Node) isWhole() bool {
	return n.storeCheck().OK && !slices.ContainsFunc(must(n.disk.List(dataDir)), func(name string) bool {
		return strings.Contains(name, "repair")
	})
}

// damageCase is one harm to one file.
type damageCase struct{ kind, harm, moment string }

// sweep is a closed group on a resting chain whose node 0 gets damaged. It knows the right answers.
type sweep struct {
	*Sim
	victim     *Node
	records    map[*chain.Transaction]store.Location // the final ones
	blocks     map[chain.Hash][]byte
	validators map[chain.Hash]bool // the hashes of all sets so far
	votes      map[chain.Vote]bool // that were seen on the victim's disk
}

func newSweep(t *testing.T, seed uint64, validators int) *sweep {
	cfg := scheduleConfig(time.Second)
	cfg.Seed, cfg.Nodes, cfg.Validators, cfg.Log = seed, 0, validators, slog.LevelError+1
	if *damageDebug {
		cfg.Log = slog.LevelInfo
	}
	s := &sweep{
		Sim: New(t, cfg), records: map[*chain.Transaction]store.Location{}, blocks: map[chain.Hash][]byte{},
		validators: map[chain.Hash]bool{}, votes: map[chain.Vote]bool{},
	}
	for range validators {
		n := s.addNode()
		n.configure = func(cfg *node.Config) { cfg.MineEmpty, cfg.MembersOnly = false, true }
		n.entries = addrsOf(s.Nodes[:n.Index])
	}
	s.victim = s.Nodes[0]
	s.Restart(s.Nodes...)
	s.record()
	if validators > 1 { // two handovers
		s.setPower(s.Nodes, s.Nodes[3], 2)
		s.record()
		s.setPower(s.Nodes, s.Nodes[3], 1)
	}
	must(0, node.SaveTrust(s.victim.disk, dataDir, s.victim.Ledger().Final().Hash))
	_, stranger, _ := identity(seed, 99) // it never fails
	must(s.victim.Network().Ban(stranger, time.Hour, "for a file"))
	_, _, err := s.victim.Node.Admission().Invitations().Add(time.Hour, 1)
	must(0, err)
	_, _, err = token.SetOf(s.victim.Node).Add("anna", false)
	must(0, err)
	for range 2 { // each start writes a table
		s.Leave(s.victim)
		s.Restart(s.victim)
		s.record()
	}
	return s
}

// submit gives the last node a record that is large enough for a table to have several blocks.
func (s *sweep) submit() *chain.Transaction {
	noise := make([]uint64, 1+s.rng.IntN(500))
	for i := range noise {
		noise[i] = s.rng.Uint64()
	}
	tx := s.sign(unsignedRecord(s.rng.Uint64(), fmt.Sprintf("%x", noise)))
	must(0, s.Nodes[len(s.Nodes)-1].Node.SubmitTransaction(s.t.Context(), tx))
	return tx
}

// record waits until a new record is final on all nodes.
func (s *sweep) record() {
	s.t.Helper()
	tx, witness := s.submit(), s.Nodes[len(s.Nodes)-1]
	s.await("a final record", 2*time.Minute, each(s.Nodes, func(n *Node) bool {
		at, err := n.Node.Store().Transaction(tx.ID())
		return err == nil && n.Ledger().Final().Height >= at.Height
	}))
	at := must(witness.Node.Store().Transaction(tx.ID()))
	s.records[tx], s.blocks[at.Block] = at, must(witness.Node.Store().RawBlock(at.Block))
	s.validators[witness.Ledger().Final().Validators.Hash()] = true
	s.checkVotes()
}

// recordWithVictim records until the victim's vote has helped to make the newest record final. The others
// can be a quorum before it votes, and after a power failure only its votes show what its log had.
func (s *sweep) recordWithVictim() {
	s.t.Helper()
	for range 20 {
		var voted, newest uint64
		for v := range s.votes {
			if v.Step == chain.Finalize {
				voted = max(voted, v.Height)
			}
		}
		for _, at := range s.records {
			newest = max(newest, at.Height)
		}
		if voted >= newest {
			return
		}
		s.record()
	}
	s.t.Fatal("the node has voted for none of 20 records")
}

// checkAnswers asks the victim about all records. It may report damage, and may lack a record while
// it says that its store is incomplete.
func (s *sweep) checkAnswers() {
	s.t.Helper()
	synctest.Wait()
	st, code := s.victim.Node.Store(), s.victim.storeCheck().Code
	excused := code == "store_refetching" || code == "store_incomplete"
	if excused {
		behind, _ := s.victim.Node.Behind(s.t.Context())
		excused = behind != ""
	}
	judge := func(what string, right, absent bool, err error) {
		switch absent = absent && err == nil || errors.Is(err, store.ErrNotFound); {
		case err == nil && right, absent && excused:
		case !errors.Is(err, store.ErrDamaged):
			s.t.Fatalf("wrong answer about %s: absent %t, error %v, check %+v", what, absent, err, s.victim.storeCheck())
		}
	}
	for tx, want := range s.records {
		at, err := st.Transaction(tx.ID())
		judge("a transaction", at == want, false, err)
		hash, err := st.HashAt(want.Height)
		judge("a height", hash == want.Block, s.victim.Ledger().Final().Height < want.Height, err) // another block may wait there
		raw, err := st.RawBlock(want.Block)
		judge("a block", bytes.Equal(raw, s.blocks[want.Block]), false, err)
		account, err := st.Account(tx.From)
		judge("an account", account.Nonce == 1, account.Nonce == 0, err)
		history, err := st.History(tx.From, nil, 2)
		judge("a history", slices.Equal(history, []store.Location{want}), len(history) == 0, err)
		page, err := st.Records(store.RecordQuery{All: true, From: tx.From, Limit: 2})
		judge("the list", len(page.Records) == 1 && page.Records[0].Location == want, len(page.Records) == 0, err)
	}
}

// checkVotes compares the signed votes on the victim's disk with all earlier ones.
func (s *sweep) checkVotes() {
	s.t.Helper()
	for line := range bytes.Lines(s.victim.readFile(dataDir + "/" + finalizer.VoteFileName)) {
		var r finalizer.Record
		_ = json.Unmarshal(line, &r) // it may be damaged
		for _, v := range r.Votes {
			signed := func(validators chain.Hash) bool { return v.Verify(s.rules.Genesis().Hash, validators) == nil }
			if s.votes[v] || v.From != s.victim.address() || !slices.ContainsFunc(slices.Collect(maps.Keys(s.validators)), signed) {
				continue
			}
			for earlier := range s.votes {
				if v.Contradicts(&earlier) {
					s.t.Fatalf("the vote %+v contradicts %+v", v, earlier)
				}
			}
			s.votes[v] = true
		}
	}
}

// stop ends the victim. Unless it is alone, a decision is under way.
func (s *sweep) stop(moment string) {
	if len(s.Nodes) > 1 {
		s.submit()
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)) + time.Duration(s.rng.IntN(3000))*time.Microsecond)
	}
	synctest.Wait()
	s.checkVotes()
	switch moment {
	case "stopped":
		s.Leave(s.victim)
	case "killed":
		all := vfs.NewCrashableMem()
		must(vfs.Clone(s.victim.disk, all, dataDir, dataDir, vfs.CloneSync))
		must(0, must(all.OpenDir("/")).Sync())
		s.Crash(s.victim)
		s.victim.disk = all
	default:
		s.Crash(s.victim)
	}
}

// start starts the victim, or returns why it does not start. Then no file may be gone.
func (s *sweep) start() error {
	s.t.Helper()
	n := s.victim
	before := n.filesByKind()
	n.Machine.PowerOn()
	n.follower = newFollower()
	if err := n.open(); err != nil {
		if after := n.filesByKind(); !slices.Equal(before["chain/.sst"], after["chain/.sst"]) && errors.Is(err, store.ErrDamaged) {
			s.t.Fatalf("refused with %v, but the tables %v became %v", err, before["chain/.sst"], after["chain/.sst"])
		}
		return err
	}
	synctest.Wait()
	n.run()
	s.checkAnswers()
	return nil
}

func (s *sweep) restart() {
	s.Leave(s.victim)
	must(0, s.start())
}

// run damages the victim, and returns what became of it. If it is alone, it may not run afterwards.
func (s *sweep) run(c damageCase) (outcome string) {
	n := s.victim
	if c.kind == "chain/.log" {
		s.recordWithVictim()
	}
	keepsRunning := c.moment == "running" && s.rng.IntN(2) == 0 && !slices.Contains(ownFiles, c.kind)
	if c.moment != "running" {
		s.stop(c.moment)
	} else if n.filesByKind()[c.kind] == nil {
		time.Sleep(firstScrub) // it saves its peers, and writes a table
	}
	if keepsRunning {
		s.restart() // so that it reads its store soon, and not only the next day
	}
	files := n.filesByKind()[c.kind]
	if len(files) == 0 { // such as node.json of a stopped node
		files = n.filesByKind()["chain/.sst"]
	}
	file := files[max(s.rng.IntN(len(files)), len(files)-1-s.rng.IntN(3))]
	content := n.readFile(file)
	s.logf("%s %s of %d bytes, %s", c.harm, file, len(content), c.moment)
	n.harm(file, c.harm, s.rng)
	if keepsRunning {
		time.Sleep(firstScrub)
		if outcome = s.awaitRepair(c); len(s.Nodes) > 1 {
			s.restart() // which mends the files that only a start reads
		}
		return outcome + ", without a restart"
	}
	if c.moment == "running" {
		s.checkAnswers()
		s.stop(moments[s.rng.IntN(3)])
	}
	refusal := s.start()
	if slices.Contains(ownFiles, c.kind) {
		if refusal == nil && c.harm != "delete" && n.Node.ID() != n.id.String() {
			s.t.Fatal("the node starts with another key")
		}
		if refusal == nil {
			s.Leave(n)
		}
		must(0, datadir.Replace(n.disk, file, content))
		refusal = s.start()
	}
	if refusal != nil {
		if len(s.Nodes) > 1 || !errors.Is(refusal, store.ErrDamaged) || !strings.Contains(refusal.Error(), "restore a backup") {
			s.t.Fatalf("the node does not start: %v", refusal)
		}
		return "alone: refuses to start"
	}
	return s.awaitRepair(c)
}

// awaitRepair requires that the store becomes whole. A sole node may instead say what to do.
func (s *sweep) awaitRepair(c damageCase) (outcome string) {
	n := s.victim
	if c.kind == "chain/.sst" {
		time.Sleep(firstScrub)
	}
	if s.checkAnswers(); len(s.Nodes) == 1 {
		if check := n.storeCheck(); strings.Contains(check.Fix, "restore a backup") || strings.Contains(check.Fix, "make a recovery") {
			return "alone: reports " + check.Code
		} else if n.finality().Silent != "" && slices.Contains([]string{"votes.jsonl", "node.key"}, c.kind) {
			return "alone: does not vote"
		}
	}
	s.await("a whole store", 2*time.Minute, func() bool {
		s.checkAnswers()
		return n.isWhole()
	})
	for s.record(); n.finality().Silent != ""; s.record() {
		if time.Since(n.Node.Started()) > 5*time.Minute {
			s.t.Fatalf("the node does not vote: %s", n.finality().Silent)
		}
	}
	if err := n.Node.Store().Verify(s.t.Context(), nil); err != nil {
		s.t.Fatal(err)
	}
	for _, other := range s.Nodes {
		if f := other.finality(); f.Conflict != nil || slices.ContainsFunc(f.Validators, func(v node.Validator) bool { return v.Evidence != nil }) {
			s.t.Fatalf("%s has seen contradicting votes: %+v", other, f)
		}
	}
	return fmt.Sprintf("one of %d: whole", len(s.Nodes))
}

// damageCases returns each harm to each kind of file, of a running and of a stopped node. Tables, logs,
// manifests and votes get more.
func damageCases(rng *rand.Rand) (cases []damageCase) {
	for _, kind := range fileKinds {
		for _, harm := range harms {
			when := []string{moments[rng.IntN(3)], "running"}
			if slices.Contains([]string{"chain/.sst", "chain/.log", "chain/MANIFEST-", "votes.jsonl"}, kind) {
				when = append(when, moments...)
			}
			if kind == "chain/.sst" && harm == "flip" {
				when = slices.Repeat(when, 3)
			}
			for _, moment := range when {
				cases = append(cases, damageCase{kind, harm, moment})
			}
		}
	}
	rng.Shuffle(len(cases), func(i, j int) { cases[i], cases[j] = cases[j], cases[i] })
	return cases
}

func TestDamageGivesNoWrongAnswer(t *testing.T) {
	tier.Need(t, tier.Simulation)
	cases := []damageCase{
		{"chain/MANIFEST-", "flip", "killed"},
		{"chain/.sst", "flip", "running"},
		{"chain/.sst", "delete", "stopped"},
		{"chain/.sst", "empty", "running"},
		{"chain/.log", "empty", "without power"},
		{"chain/.log", "cut", "killed"},
		{"votes.jsonl", "flip", "killed"},
	}
	if tier.Asked(tier.Long) {
		cases = damageCases(rand.New(rand.NewPCG(1, 2)))
	}
	outcomes := map[string]int{}
	for validators, together := range map[int]int{1: 1, 4: 10} { // a sole node may not survive a case
		for i, some := range slices.Collect(slices.Chunk(cases, together)) {
			t.Run(fmt.Sprintf("%d/%d", validators, i), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newSweep(t, uint64(i), validators)
					for kind := range s.victim.filesByKind() {
						if !slices.Contains(fileKinds, kind) {
							t.Fatalf("add %q to fileKinds", kind)
						}
					}
					for _, c := range some {
						outcomes[s.run(c)]++
					}
				})
			})
		}
	}
	t.Logf("%d cases: %v", 2*len(cases), outcomes)
}

// A validator that has not voted for its last blocks cannot tell that its damaged log has lost them.
// It has to fetch them again all the same.
func TestUnnoticedLossOfALogIsFetchedAgain(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newSweep(t, 1, 4)
		n, votes := s.victim, path.Join(dataDir, finalizer.VoteFileName)
		s.Leave(n)
		earlierVotes := n.readFile(votes)
		s.Restart(n)
		s.record()
		s.Crash(n)
		must(0, datadir.Replace(n.disk, votes, earlierVotes)) // as if the others had been a quorum without it
		for _, file := range n.filesByKind()["chain/.log"] {
			n.harm(file, "empty", s.rng)
		}
		final := s.Nodes[1].Ledger().Final().Height
		n.Machine.PowerOn()
		n.follower = newFollower()
		if must(0, n.open()); n.Ledger().Final().Height >= final {
			t.Fatal("the node has lost nothing")
		}
		n.run()
		s.await("the lost blocks", 2*time.Minute, func() bool { return n.isWhole() && n.Ledger().Final().Height >= final })
		s.checkAnswers()
		must(0, n.Node.Store().Verify(t.Context(), nil))
	})
}
