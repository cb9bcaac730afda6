package job

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/api/client/internal/outbox"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
)

// Sender signs and sends the transactions of a job. A *client.Sender is one. Give that the Dir of
// [OutboxDir], so that you can repeat a job after a crash.
//
// A job waits until its transactions are recorded. To show progress or to wait less, wrap a Sender
// and change the options that it gets. A job calls Rules before Address.
type Sender interface {
	Address() chain.Address
	Rules(context.Context) (*chain.Rules, error)
	Send(context.Context, client.SendOptions, ...chain.Transaction) ([]client.Sent, error)
}

func errNilSender() error {
	return errorf(CodeOptions, "the sender is nil: make one with client.NewSender")
}

// Result is what a job has sent.
type Result struct {
	// Sent is the transaction. Of an archive or a log, it is the last batch that has a receipt. It
	// is zero if there is none, and for a directory whose files get a record each.
	client.Sent

	Items uint64 // of a directory or a log: its files or lines that have a record
	New   uint64 // those that this call has added

	Version *archive.Version // with RecordOptions.Receipts: its receipt file, and what has changed

	Kept    bool   // the receipt file existed, and is that of this record
	Done    bool   // of an order: the node's tip has its effect, or has counted its vote
	Warning *Error // something that the user should know, or nil
}

// sendOne sends a transaction, and returns its result also with an error.
func sendOne(ctx context.Context, s Sender, opts client.SendOptions, t chain.Transaction) (*Result, error) {
	sent, err := s.Send(ctx, opts, t)
	if len(sent) == 0 {
		return nil, err
	}
	return &Result{Sent: sent[0]}, sent[0].Err
}

// OutboxDir creates and returns the directory in which the command lp2pnode keeps the transactions
// that are on their way, for client.SenderConfig.Dir. So your program and the command can share a
// key, and continue each other's jobs.
//
// The directory is in dataDir, or in the user's cache if that is read-only. An empty dataDir means
// the variable LP2P_DATA_DIR, or else the command's default.
func OutboxDir(dataDir string) (string, error) {
	dirs, noCache := outboxDirs(dataDir)
	var first error
	for _, dir := range dirs {
		err := cmp.Or(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "writable"), nil, 0o600))
		if err == nil || safefile.InUse(err) {
			return dir, nil
		}
		first = cmp.Or(first, fmt.Errorf("cannot write to %s: %w", dir, err))
	}
	return "", cmp.Or(first, noCache)
}

// HasOpenFile reports whether the directory of OutboxDir reserves nonces of a key for a file of [client.Sender.SignFile], on
// any chain. It creates nothing.
func HasOpenFile(dataDir string, key chain.Address) bool {
	dirs, _ := outboxDirs(dataDir)
	return slices.ContainsFunc(dirs, func(dir string) bool {
		found, _ := fs.Glob(os.DirFS(dir), "*-"+string(key)+"/*"+outbox.ReservationSuffix)
		return len(found) > 0
	})
}

// outboxDirs returns the directories that OutboxDir tries, and why the user's cache is not among them.
func outboxDirs(dataDir string) (dirs []string, noCache error) {
	name := "outbox"
	if uid := os.Geteuid(); uid >= 0 { // so that root leaves no files that stop the owner
		name += "-" + strconv.Itoa(uid)
	}
	if dataDir = cmp.Or(dataDir, os.Getenv("LP2P_DATA_DIR"), userdir.Data(os.Getenv)); dataDir != "" {
		dirs = append(dirs, filepath.Join(dataDir, name))
	}
	cache, noCache := os.UserCacheDir()
	if noCache == nil {
		dirs = append(dirs, filepath.Join(cache, "lp2pnode", name))
	}
	return dirs, noCache
}
