package publisher_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	cosignature "github.com/transparency-dev/formats/note"
	"golang.org/x/mod/sumdb/note"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/publisher"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/tiles"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/witnesstest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const origin = "north.example.org/union"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// log is a publisher with its node.
type log struct {
	*publisher.Publisher
	t      testing.TB
	cfg    publisher.Config
	node   *witnesstest.Node
	policy string // without the log
}

func newLog(t testing.TB, height uint64, policy string) *log {
	l := &log{t: t, node: witnesstest.StartNode(t, height), policy: policy}
	l.cfg = publisher.Config{
		Node: l.node.Client, Dir: filepath.Join(t.TempDir(), "www"), Origin: origin, KeyFile: publisher.DefaultKeyFile(t.TempDir(), origin),
		Policy: must(checkpoint.ParsePolicy([]byte(policy))), WitnessTimeout: time.Hour, Now: time.Now,
	}
	l.restart()
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func (l *log) restart() {
	if l.Publisher != nil {
		_ = l.Close()
	}
	l.Publisher = must(publisher.Open(l.t.Context(), l.cfg))
}

// publish grows the chain to a height, and runs a round that must succeed.
func (l *log) publish(height uint64) *publisher.Report {
	l.t.Helper()
	l.node.Grow(height)
	report, err := l.Round(l.t.Context())
	if err != nil {
		l.t.Fatal(err)
	}
	return report
}

func (l *log) trust() *checkpoint.Policy {
	return must(checkpoint.ParseTrust([]byte("log " + l.Key() + "\n" + l.policy)))
}

func (l *log) prove(location string, r *chain.Receipt) ([]byte, error) {
	return must(tiles.NewSource(location)).Prove(l.t.Context(), l.trust(), r)
}

// checkpointOf returns the checkpoint in which the directory proves a block.
func (l *log) checkpointOf(height uint64) *checkpoint.Checkpoint {
	l.t.Helper()
	r := l.node.Receipt(0, height)
	proof := must(checkpoint.ParseProof(must(l.prove(l.cfg.Dir, r))))
	c := must(l.trust().Open(proof.Checkpoint))
	if !proof.Proves(r.Tip.Hash, c) || proof.HistoryRoot(c) != r.Tip.HistoryRoot {
		l.t.Fatalf("block %d is not proved in %d blocks", height, c.Size)
	}
	return c
}

func (l *log) path(name string) string { return filepath.Join(l.cfg.Dir, filepath.FromSlash(name)) }

func (l *log) files() map[string]string {
	files := map[string]string{}
	_ = fs.WalkDir(os.DirFS(l.cfg.Dir), ".", func(path string, entry fs.DirEntry, _ error) error {
		if !entry.IsDir() && path != ".lock" {
			files[path] = string(must(os.ReadFile(l.path(path))))
		}
		return nil
	})
	return files
}

func requireError(t testing.TB, err error, stop bool, part string) {
	t.Helper()
	if err == nil || errors.As(err, new(publisher.StopError)) != stop || !strings.Contains(err.Error(), part) {
		t.Errorf("want an error with %q, stop %t, got %v", part, stop, err)
	}
}

func oneWitness(t testing.TB, height uint64) (*log, *witnesstest.Witness) {
	w := witnesstest.StartWitness(t, "auditor")
	return newLog(t, height, w.Line()+"quorum auditor"), w
}

func TestEachBlockKeepsItsFirstCheckpoint(t *testing.T) {
	t.Parallel()
	l, w := oneWitness(t, 0)
	if report := l.publish(0); report.Size != 0 || w.Requests() != 0 {
		t.Errorf("with only the genesis: %+v", report)
	}
	sizes := tier.Size([]uint64{1, 255, 256, 257, 1000, 1030}, []uint64{1, 2, 255, 256, 257, 999, 1000, 1001, 3000, 65_535, 65_536, 65_537, 66_000}, []uint64{1, 256, 1000, 65_536, 256_300})
	for _, size := range sizes {
		if report := l.publish(size); report.Size != size || !report.Quorum || report.Root != l.node.Receipt(0, size).Tip.HistoryRoot {
			t.Fatalf("want %d cosigned blocks, got %+v", size, report)
		}
	}
	var first uint64
	for _, size := range sizes {
		for _, height := range []uint64{first, (first + size) / 2, size - 1} {
			if got := l.checkpointOf(height).Size; got != size {
				t.Errorf("block %d: want the checkpoint of size %d, got %d", height, size, got)
			}
		}
		first = size
	}
	if l.publish(first); w.Requests() != len(sizes) {
		t.Errorf("want one request for each checkpoint, and none without growth, got %d", w.Requests())
	}
	if proof, err := l.prove(l.cfg.Dir, l.node.Receipt(0, first)); proof != nil || err != nil {
		t.Errorf("the final block is in no checkpoint, but got %s, %v", proof, err)
	}
}

func TestDirectoryHasOnlyPublicFiles(t *testing.T) {
	t.Parallel()
	l, _ := oneWitness(t, 0)
	l.publish(100)
	l.publish(300)
	want := "checkpoint checkpoints/100 checkpoints/300 checkpoints/index/0 checkpoints/latest log.vkey tile/0/000 tile/0/001.p/44 tile/1/000.p/1 tile/entries/000 tile/entries/001.p/44"
	if got := strings.Join(slices.Sorted(maps.Keys(l.files())), " "); got != want {
		t.Errorf("got %s", got)
	}
	usual := filepath.Join(t.TempDir(), "usual")
	_ = os.WriteFile(usual, nil, 0o666)
	if got, key := must(os.Stat(l.path("checkpoint"))).Mode(), must(os.Stat(l.cfg.KeyFile)).Mode(); got != must(os.Stat(usual)).Mode() || key != 0o600 && runtime.GOOS != "windows" {
		t.Errorf("the checkpoint has mode %s, the key %s", got, key)
	}
}

func TestBlocksAheadOfTheClockWait(t *testing.T) {
	t.Parallel()
	l := newLog(t, 50, "quorum none")
	l.cfg.Now = func() time.Time { return time.Unix(30, 0) }
	l.restart()
	if report := l.publish(50); report.Size != 31 || report.Ahead.Unix() != 31 {
		t.Errorf("want blocks 0 to 30, got %+v", report)
	}
	l.node.Replace(31, 60, 1) // a recovery gives up the others
	l.cfg.Now = time.Now
	l.restart()
	if report := l.publish(60); report.Size != 60 || !report.Ahead.IsZero() {
		t.Errorf("got %+v", report)
	}
}

func TestLostBlocksStopTheLog(t *testing.T) {
	t.Parallel()
	l := newLog(t, 50, "quorum none")
	l.publish(50)
	before := l.files()
	l.node.Replace(20, 20, 0)
	if report := l.publish(20); report.Size != 50 {
		t.Errorf("a node that catches up: got %+v", report)
	}
	for _, c := range []struct {
		from, height uint64
		want         string
	}{{20, 20, "new origin is needed"}, {20, 50, "new origin is needed"}, {20, 300, "new origin is needed"}, {0, 9, "another chain"}, {0, 60, "another chain"}} {
		l.node.Replace(c.from, c.height, 1)
		_, err := l.Round(t.Context())
		requireError(t, err, true, c.want)
	}
	if !maps.Equal(before, l.files()) {
		t.Error("the directory has changed")
	}
}

func TestSilentWitnessDelaysNothingAndIsAskedAgain(t *testing.T) {
	t.Parallel()
	auditor, notary := witnesstest.StartWitness(t, "auditor"), witnesstest.StartWitness(t, "notary")
	l := newLog(t, 10, notary.Line()+auditor.Line()+"group one any auditor notary\nquorum one")
	notary.Answer(func(w http.ResponseWriter, _ *http.Request) { // only when the other cosignature is out
		for tick := time.Tick(time.Millisecond); t.Context().Err() == nil; <-tick {
			if raw, _ := os.ReadFile(l.path("checkpoint")); bytes.Contains(raw, []byte("— auditor")) {
				break
			}
		}
		w.WriteHeader(http.StatusBadGateway)
	})
	if r := l.publish(10); !r.Quorum || r.Witnesses[0].Cosigned || r.Witnesses[0].Conflict || !strings.Contains(r.Witnesses[0].Problem, "502") {
		t.Errorf("got %+v", r)
	}
	notary.Answer(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	l.cfg.WitnessTimeout = time.Millisecond
	l.restart()
	if r := l.publish(10); !strings.Contains(r.Witnesses[0].Problem, "has not answered in 1ms") {
		t.Errorf("got %+v", r)
	}
	notary.Answer(nil)
	l.cfg.WitnessTimeout = time.Hour
	l.restart()
	if l.publish(10); len(l.checkpointOf(5).Cosigned) != 2 || auditor.Requests() != 1 {
		t.Errorf("want both cosignatures and one request to the auditor, got %v and %d", l.checkpointOf(5).Cosigned, auditor.Requests())
	}
}

func TestStricterPolicyFindsALaterCheckpoint(t *testing.T) {
	t.Parallel()
	auditor, notary := witnesstest.StartWitness(t, "auditor"), witnesstest.StartWitness(t, "notary")
	l := newLog(t, 0, auditor.Line()+notary.Line()+"quorum auditor")
	for size, answer := range []http.HandlerFunc{http.NotFound, nil, http.NotFound} {
		notary.Answer(answer)
		l.publish(10 + uint64(size))
	}
	l.policy = auditor.Line() + notary.Line() + "quorum notary"
	if got := l.checkpointOf(5).Size; got != 11 {
		t.Errorf("got size %d", got)
	}
}

func TestWitnessOfAnotherHistoryRaisesTheAlarm(t *testing.T) {
	t.Parallel()
	l, w := oneWitness(t, 20)
	l.publish(20)
	second := &log{t: t, cfg: l.cfg, node: witnesstest.StartNode(t, 10), policy: l.policy}
	second.node.Replace(5, 10, 1)
	second.cfg.Dir, second.cfg.Node = t.TempDir(), second.node.Client
	second.restart()
	defer second.Close()
	metrics := publisher.NewMetrics()
	for _, height := range []uint64{10, 20, 30, 31} {
		if height == 31 { // the alarm outlasts an outage
			w.Answer(http.NotFound)
		}
		report := second.publish(height)
		metrics.Observe(report, nil, time.Now())
		page := httptest.NewRecorder()
		metrics.Handler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		if report.Quorum || !report.Witnesses[0].Conflict || !strings.Contains(page.Body.String(), `lp2pnode_checkpoint_witness_conflict{witness="auditor"} 1`) {
			t.Errorf("at %d: got %+v\n%s", height, report, page.Body)
		}
	}
	w.Answer(nil)
	if report := l.publish(25); !report.Quorum || report.Witnesses[0].Conflict {
		t.Errorf("the true history: got %+v", report)
	}
	for _, tip := range []uint64{8, 30} { // in the checkpoint, and above it
		proof := must(checkpoint.ParseProof(must(l.prove(l.cfg.Dir, second.node.Receipt(6, tip)))))
		if proof.Block != l.node.Receipt(0, proof.Height).Tip.Hash || proof.Height != map[uint64]uint64{8: 8, 30: 6}[tip] {
			t.Errorf("tip %d: want the true block, got %+v", tip, proof)
		}
	}
}

// Omniwitness answers 409 without a size if it has another root for the size of the request.
func TestConflictWithoutASizeRaisesTheAlarm(t *testing.T) {
	t.Parallel()
	l, w := oneWitness(t, 5)
	w.Answer(func(out http.ResponseWriter, r *http.Request) {
		var old int
		_, _ = fmt.Fscanf(r.Body, "old %d", &old)
		if out.WriteHeader(http.StatusConflict); old != 5 {
			fmt.Fprintln(out, 5)
		}
	})
	if got := l.publish(5).Witnesses[0]; !got.Conflict {
		t.Errorf("want a conflict, got %+v", got)
	}
}

func TestWrongAnswersAreNotPublished(t *testing.T) {
	t.Parallel()
	l, w := oneWitness(t, 5)
	text := checkpoint.Text(origin, 5, l.node.Receipt(0, 5).Tip.HistoryRoot)
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{200, "<html>", "no cosignature"},
		{200, "", "no cosignature"},
		{200, w.Cosign("another\n1\ntext\n", 1), "no cosignature"},
		{200, witnesstest.WitnessKey("stranger").Cosign(text, 1), "no cosignature"},
		{200, strings.Repeat(w.Cosign(text, 1), 1000), "too large"},
		{403, "", "enrol"},
		{404, "", "enrol"},
		{409, "-1", "status 409"},
		{302, "\x1b[2J", `status 302: "\x1b[2J"`},
	} {
		w.Answer(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(c.status); fmt.Fprint(w, c.body) })
		if got := l.publish(5).Witnesses[0]; got.Cosigned || got.Conflict || !strings.Contains(got.Problem, c.want) || strings.Count(l.files()["checkpoint"], "—") != 1 {
			t.Errorf("%d %.20q: want %q, got %+v", c.status, c.body, c.want, got)
		}
	}
}

func TestOneServerCosignsWithBothKindsOfKeys(t *testing.T) {
	t.Parallel()
	w := witnesstest.StartWitness(t, "auditor")
	secret, public, _ := cosignature.GenerateMLDSAKey("auditor")
	l := newLog(t, 5, w.Line()+fmt.Sprintln("witness quantum", public, w.URL)+"quorum quantum")
	text := checkpoint.Text(origin, 5, l.node.Receipt(0, 5).Tip.HistoryRoot)
	signed := must(note.Sign(&note.Note{Text: text}, must(cosignature.NewSignerForCosignatureV1(secret))))
	w.Answer(func(out http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(out, w.Cosign(text, 1), string(signed[len(text)+1:]))
	})
	if report := l.publish(5); !report.Quorum || w.Requests() != 1 || len(l.checkpointOf(3).Cosigned) != 2 {
		t.Errorf("got %+v after %d requests", report, w.Requests())
	}
	raw := []byte(l.files()["checkpoint"])
	raw[len(raw)-100] = map[bool]byte{true: 'B', false: 'A'}[raw[len(raw)-100] == 'A']
	_, err := l.trust().Open(raw)
	requireError(t, err, false, "the signature of auditor is wrong")
}

// A directory in the place of its temporary file fails the write of a file, as a full disk or a crash does.
func TestFailedWriteLeavesAWholeLog(t *testing.T) {
	t.Parallel()
	names := []string{"tile/0/000", "checkpoint", "checkpoints/index/0", "tile/entries/001.p/44", "tile/1/000.p/1", "checkpoints/300", "checkpoints/latest"}
	for _, name := range names[:tier.Size(3, len(names), len(names))] {
		l, _ := oneWitness(t, 0)
		l.publish(100)
		obstacle := l.path(name + ".partial")
		_ = os.MkdirAll(obstacle, 0o700)
		l.node.Grow(300)
		_, err := l.Round(t.Context())
		requireError(t, err, false, filepath.FromSlash(name))
		if l.checkpointOf(99).Size != 100 {
			t.Errorf("%s: the earlier checkpoint is lost", name)
		}
		_ = os.Remove(obstacle)
		l.restart()
		l.publish(300)
		if l.publish(301); l.checkpointOf(100).Size != 300 {
			t.Errorf("%s: the checkpoint was not kept", name)
		}
	}
}

func TestDamagedFilesGetAnError(t *testing.T) {
	t.Parallel()
	l, _ := oneWitness(t, 0)
	l.publish(300)
	server := httptest.NewServer(http.FileServer(http.Dir(l.cfg.Dir)))
	defer server.Close()
	whole, other := l.files(), l.node.Receipt(0, 290)
	other.Tip.Hash[0]++ // so that the entries are read
	flipped := func(name string) string { return whole[name][:34*34+5] + "\x00\x00\x00\x00" + whole[name][34*34+9:] }
	for _, c := range [][3]string{
		{"checkpoint", "not found", "no checkpoint"},
		{"checkpoint", strings.Repeat("x", checkpoint.MaxBytes+1), "too large"},
		{"checkpoint", strings.Replace(whole["checkpoint"], "300", "301", 1), "is wrong"},
		{"checkpoints/300", whole["checkpoint"][:50], "no checkpoint"},
		{"checkpoints/index/0", "300\n200\n", "ascending"},
		{"tile/0/001.p/44", whole["tile/0/001.p/44"][1:], "cut off"},
		{"tile/0/001.p/44", whole["tile/0/001.p/44"] + "x", "too large"},
		{"tile/0/001.p/44", flipped("tile/0/001.p/44"), "do not fit"},
		{"tile/entries/001.p/44", flipped("tile/entries/001.p/44"), "do not fit"},
	} {
		_ = os.WriteFile(l.path(c[0]), []byte(c[1]), 0o600)
		for _, location := range []string{l.cfg.Dir, strings.Replace(server.URL, "//", "//user:secret@", 1)} {
			_, err := l.prove(location, other)
			if requireError(t, err, false, c[2]); strings.Contains(fmt.Sprint(err), "secret") {
				t.Error(err)
			}
		}
		if !strings.HasPrefix(c[0], "checkpoints/") {
			_, err := l.Round(t.Context())
			requireError(t, err, false, "writes them again")
		}
		_ = os.WriteFile(l.path(c[0]), []byte(whole[c[0]]), 0o600)
	}
	for i, name := range []string{"checkpoints/latest", "checkpoints/index/0"} {
		_ = os.WriteFile(l.path(name), []byte("damaged"), 0o600)
		l.node.Grow(301 + uint64(i))
		_, err := l.Round(t.Context())
		requireError(t, err, false, "remove it")
		_ = os.Remove(l.path(name))
		l.publish(301 + uint64(i))
	}
	_, _ = os.RemoveAll(l.path("tile")), os.Remove(l.path("checkpoint")) // as the error says
	if l.publish(310); l.checkpointOf(290).Size != 302 {
		t.Error("the earlier checkpoint is lost")
	}
}

func TestKeyAndOriginStayWithTheDirectory(t *testing.T) {
	t.Parallel()
	l, other := newLog(t, 5, "quorum none"), newLog(t, 5, "quorum none")
	_, err := publisher.Open(t.Context(), l.cfg)
	requireError(t, err, false, "in use by another command")
	_ = l.Close()
	for want, change := range map[string]func(*publisher.Config){
		"cannot be an origin":       func(c *publisher.Config) { c.Origin = "https://" + origin },
		"pass that origin":          func(c *publisher.Config) { c.Origin = "south" },
		"would be published":        func(c *publisher.Config) { c.KeyFile = l.path("keys/log.key") },
		"if it is lost":             func(c *publisher.Config) { c.KeyFile += ".missing" },
		"has another key":           func(c *publisher.Config) { c.KeyFile = other.cfg.KeyFile },
		"is not the key of a log":   func(c *publisher.Config) { c.KeyFile = other.path("log.vkey") },
		"give each log its own key": func(c *publisher.Config) { c.Dir, c.Origin = t.TempDir(), "south" },
		"the policy has a key": func(c *publisher.Config) { // after a lost disk
			c.Dir, c.KeyFile, c.Policy = t.TempDir(), c.KeyFile+".missing", l.trust()
		},
		"must end with its address": func(c *publisher.Config) {
			c.Policy = must(checkpoint.ParsePolicy(fmt.Appendln(nil, "witness w", witnesstest.WitnessKey("w"), "\nquorum w")))
		},
	} {
		cfg := l.cfg
		change(&cfg)
		_, err := publisher.Open(t.Context(), cfg)
		requireError(t, err, true, want)
	}
}

// No answer of a witness changes what the log has signed, or counts without its key.
func FuzzAnswer(f *testing.F) {
	l, w := oneWitness(f, 5)
	f.Add(uint8(0), w.Cosign("another\n1\ntext\n", 1))
	f.Add(uint8(1), "3\n")
	f.Fuzz(func(t *testing.T, status uint8, body string) {
		w.Answer(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader([]int{200, 409, 422, 500}[status%4])
			fmt.Fprint(w, body)
		})
		if report, err := l.Round(t.Context()); err != nil || report.Quorum || report.Witnesses[0].Problem == "" || strings.Count(l.files()["checkpoint"], "\n") != 5 {
			t.Errorf("got %+v, %v", report, err)
		}
	})
}

// Whatever one file of a log has, a proof from it is true.
func FuzzDirectory(f *testing.F) {
	l, _ := oneWitness(f, 0)
	l.publish(7)
	whole, policy, r := l.files(), l.trust(), l.node.Receipt(1, 5)
	names, block := slices.Sorted(maps.Keys(whole)), r.Tip.Hash
	r.Tip.Hash[0]++
	for i, name := range names {
		f.Add(uint8(i), []byte(whole[name]))
	}
	f.Fuzz(func(t *testing.T, file uint8, content []byte) {
		name := names[int(file)%len(names)]
		_ = os.WriteFile(l.path(name), content, 0o600)
		defer func() { _ = os.WriteFile(l.path(name), []byte(whole[name]), 0o600) }()
		if raw, err := must(tiles.NewSource(l.cfg.Dir)).Prove(t.Context(), policy, r); err == nil {
			proof := must(checkpoint.ParseProof(raw))
			if proof.Block != block || !proof.Proves(block, must(policy.Open(proof.Checkpoint))) {
				t.Errorf("got %s", raw)
			}
		}
	})
}
