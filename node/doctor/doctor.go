// Package doctor looks for what keeps a node from starting, from finding peers or from
// getting new blocks. If the node runs, doctor asks it. Otherwise it tries what the node
// would do. It changes nothing.
package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node"
)

const (
	apiTimeout = 5 * time.Second
	lowSpace   = 512 << 20 // bytes; or twice the node's MinFree
)

// Config says what would run.
type Config struct {
	Node  node.Config  // as a node would be opened
	API   string       // host:port of its API; "" is none
	Ports func() error // tries to listen as the node would; the error says what to do
}

// Result is what a check found.
type Result struct {
	Check string `json:"check"`
	OK    bool   `json:"ok"`
	Found string `json:"found"`
	Fix   string `json:"fix,omitempty"` // what to do if not OK
}

func ok(format string, args ...any) Result {
	return Result{OK: true, Found: fmt.Sprintf(format, args...)}
}

func problem(fix, format string, args ...any) Result {
	return Result{Found: strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " "), Fix: fix}
}

// examination is what the checks know.
type examination struct {
	cfg     Config
	fs      vfs.FS
	rules   *chain.Rules
	running bool            // a node uses the data directory
	status  *client.Status  // of the node that runs; nil if it does not answer
	offsets []time.Duration // of the clocks of other nodes
}

// Run makes all checks in order and reports each result as soon as it is known. It fails
// only if cfg describes no node or ctx ends.
func Run(ctx context.Context, cfg Config, report func(Result)) error {
	rules, err := chain.NewRules(cfg.Node.Params)
	if err != nil {
		return fmt.Errorf("genesis: %w", err)
	}
	e := &examination{cfg: cfg, fs: cfg.Node.FS, rules: rules}
	if e.fs == nil {
		e.fs = vfs.Default
	}
	for _, check := range []struct {
		name string
		run  func(context.Context) []Result
	}{
		{"node", e.checkNode},
		{"mining", e.checkMining},
		{"directory", e.checkDirectory},
		{"space", e.checkSpace},
		{"ports", e.checkPorts},
		{"bootstrap", e.checkEntries},
		{"lan", e.checkLAN},
		{"reach", e.checkReach},
		{"clock", e.checkClock},
	} {
		for _, r := range check.run(ctx) {
			r.Check = check.name
			report(r)
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// checkNode asks the node that uses the data directory, or the one that answers at the
// API's address.
func (e *examination) checkNode(ctx context.Context) []Result {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	holder := e.holder()
	url := holder.API
	switch {
	case !e.running && e.cfg.API != "":
		url = "http://" + localAddr(e.cfg.API)
	case e.running && url == "":
		return []Result{ok("process %d uses %s and has no API to ask", holder.PID, e.cfg.Node.DataDir)}
	case url == "":
		return []Result{ok("no node runs here")}
	}
	status, err := client.New(url).Status(ctx)
	switch {
	case err != nil && e.running:
		return []Result{problem(fmt.Sprintf("read the node's log, stop process %d, and start the node again", holder.PID),
			"process %d uses %s, but its API does not answer: %s", holder.PID, e.cfg.Node.DataDir, err)}
	case err != nil:
		return []Result{ok("no node runs here")}
	case status.Genesis != e.rules.Genesis().Hash:
		return []Result{ok("no node of this chain runs here; the one at %s has chain %s, genesis %s", url, status.ChainID, status.Genesis)}
	}
	e.running, e.status = true, status
	results := []Result{ok("%s: chain %s at height %d, peers: %d", url, status.ChainID, status.Height, status.Peers)}
	if status.Duplicate != "" {
		results = append(results, problem("", "%s", status.Duplicate))
	}
	for _, c := range status.Problems {
		if c.Detail != status.Duplicate {
			results = append(results, problem(c.Fix, "%s: %s", c.Name, c.Detail))
		}
	}
	return results
}

// startTime is how long a node may prepare before it mines.
const startTime = time.Minute

// checkMining says why the running node does not mine.
func (e *examination) checkMining(context.Context) []Result {
	switch s := e.status; {
	case s == nil:
		return nil
	case s.Mining:
		return []Result{ok("on")}
	case s.MiningPaused == "":
		return []Result{ok("off, so another node has to mine")}
	case !s.Synced || time.Since(s.Started) < startTime || e.rules.Params.ByTurns(): // it may be no validator
		return []Result{ok("paused: %s", s.MiningPaused)}
	default:
		return []Result{problem("", "paused: %s", s.MiningPaused)}
	}
}

// holder returns the node that uses the data directory.
func (e *examination) holder() store.LockHolder {
	dir := e.cfg.Node.DataDir
	if dir == "" || !e.exists(e.fs.PathJoin(dir, "chain")) {
		return store.LockHolder{} // locking would create the directory
	}
	lock, err := store.LockDir(dir, e.fs)
	if err == nil {
		_ = lock.Close() // nothing was written
		return store.LockHolder{}
	}
	var taken *store.LockedError
	if e.running = errors.As(err, &taken); e.running {
		return taken.Holder
	}
	return store.LockHolder{}
}

func (e *examination) exists(path string) bool {
	_, err := e.fs.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// localAddr returns where a listener on hostport is dialled on this machine.
func localAddr(hostport string) string {
	host, port, err := net.SplitHostPort(hostport)
	if ip := net.ParseIP(host); err == nil && (host == "" || ip != nil && ip.IsUnspecified()) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return hostport
}

// checkDirectory tries whether a node can open the data directory. A running node has.
func (e *examination) checkDirectory(context.Context) []Result {
	dir := e.cfg.Node.DataDir
	if dir == "" || e.running {
		return nil
	}
	const fix = "give the directory to the user who runs the node (chown -R USER DIRECTORY), or choose another with --data-dir"
	existing := e.existing()
	probe := e.fs.PathJoin(existing, "doctor.tmp")
	f, err := e.fs.Create(probe, vfs.WriteCategoryUnspecified)
	if err == nil {
		err = errors.Join(f.Close(), e.fs.Remove(probe))
	}
	switch {
	case err != nil:
		return []Result{problem(fix, "%s cannot be written: %s", existing, err)}
	case !e.exists(e.fs.PathJoin(dir, "chain")):
		return []Result{ok("%s has no chain yet; the first start creates it", dir)}
	}
	lock, err := store.LockDir(dir, e.fs)
	if err != nil {
		return []Result{problem(fix, "%s", err)}
	}
	_, err = store.Inspect(lock, e.rules)
	err = errors.Join(err, lock.Close())
	switch {
	case errors.Is(err, store.ErrOtherChain):
		return []Result{problem("choose another directory with --data-dir, or pass that chain's file with --genesis", "%s", err)}
	case errors.Is(err, store.ErrOtherFormat):
		return []Result{problem("install the version that wrote it", "%s", err)}
	case err != nil:
		return []Result{problem("restore a backup, or delete "+e.fs.PathJoin(dir, "chain")+": the node then downloads the chain from its peers", "%s", err)}
	}
	return []Result{ok("%s can be used", dir)}
}

// existing returns the data directory, or the nearest one above it that exists.
func (e *examination) existing() string {
	dir := e.cfg.Node.DataDir
	for !e.exists(dir) && e.fs.PathDir(dir) != dir {
		dir = e.fs.PathDir(dir)
	}
	return dir
}

// checkSpace compares the free disk space with what a node needs.
func (e *examination) checkSpace(context.Context) []Result {
	if e.cfg.Node.DataDir == "" || e.running {
		return nil
	}
	usage, err := e.fs.GetDiskUsage(e.existing())
	switch {
	case err != nil:
		return []Result{problem("see that the disk of the data directory is mounted", "the free disk space is unknown: %s", err)}
	case usage.AvailBytes < max(lowSpace, 2*e.cfg.Node.MinFree):
		return []Result{problem("free disk space, or choose a larger disk with --data-dir", "%d MiB free of %d MiB", usage.AvailBytes>>20, usage.TotalBytes>>20)}
	}
	return []Result{ok("%d MiB free", usage.AvailBytes>>20)}
}

func (e *examination) checkPorts(context.Context) []Result {
	if e.running || e.cfg.Ports == nil {
		return nil
	}
	if err := e.cfg.Ports(); err != nil {
		return []Result{problem("", "%s", err)}
	}
	return []Result{ok("free")}
}
