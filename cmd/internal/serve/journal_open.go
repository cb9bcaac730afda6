package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/serve/keytable"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// tablesSuffix follows the name of a journal in that of the directory of its tables. The lock of the journal covers both.
const tablesSuffix = ".tables"

// journalConfig is what a journal depends on.
type journalConfig struct {
	log       *slog.Logger
	now       func() time.Time
	disk      keytable.Disk // of the tables
	maxRecent int           // so many recent keys cause a sweep
	report    func(string)  // gets the progress of a migration; may be nil
}

func newJournalConfig(log *slog.Logger, disk keytable.Disk) journalConfig {
	return journalConfig{log: log, now: time.Now, disk: disk, maxRecent: 1 << 15}
}

// openJournal locks and reads a journal, or makes one. It migrates a journal of the first format.
func openJournal(ctx context.Context, path string, cfg journalConfig) (*journal, error) {
	file, err := safefile.LockExisting(path)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := cfg.disk.List(path + tablesSuffix); err == nil {
			cfg.log.Warn("the journal is missing although its tables exist, so a repeat of a recent request may make a second record", "path", path)
		}
		file, err = createJournal(path, cfg.disk)
	}
	if errors.Is(err, safefile.ErrBusy) {
		return nil, fmt.Errorf("another lp2pnode serve has this key: stop it, or use another key (its journal is %s)", path)
	} else if err != nil {
		return nil, fmt.Errorf("cannot open the journal of request keys: %w", err)
	}
	j := &journal{
		journalConfig: cfg, file: file, sweepDue: make(chan struct{}, 1), compactDue: make(chan struct{}, 1),
		open: map[chain.Hash]entry{}, recent: map[chain.Hash]keytable.Record{}, owners: map[chain.Hash]chain.Hash{},
	}
	start := make([]byte, 2*len(journalHeader))
	n, err := file.ReadAt(start, 0)
	switch header := headerOf(start[:n]); {
	case header == journalHeader:
		j.sweptSize = int64(len(header))
		err = j.load(ctx, nil)
	case header == firstHeader:
		err = j.migrate(ctx)
	case err == nil || errors.Is(err, io.EOF):
		err = damagedAt(1)
	}
	if err != nil {
		_ = j.file.Close() // it has no new entry
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return j, nil
}

// createJournal makes an empty journal, unless another process is faster, and locks the journal.
func createJournal(path string, disk keytable.Disk) (*safefile.Locked, error) {
	if err := safefile.MakeDirs(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	if err := disk.MakeDir(path + tablesSuffix); err != nil {
		return nil, err
	}
	if err := safefile.Write(path, []byte(journalHeader), 0o600); err != nil && !errors.Is(err, safefile.ErrExists) {
		return nil, err
	}
	return safefile.LockExisting(path)
}

// load opens the tables and reads the file. If that has many keys, it moves them to the tables on the way.
// m is nil unless the file has the first format.
func (j *journal) load(ctx context.Context, m *migration) (err error) {
	dir := j.file.Path + tablesSuffix
	j.tables, err = keytable.Open(j.disk, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("its directory %s is missing: bring it back, or create an empty one; a repeated request may then make a second record", dir)
	} else if err != nil {
		return err
	}
	from := position{}
	if m != nil {
		from = m.resume()
	}
	j.size, err = readEntriesFrom(io.NewSectionReader(j.file, from.Offset, math.MaxInt64-from.Offset), from, func(e entry, next position) error {
		j.set(e)
		if len(j.recent) < 2*j.maxRecent { // an ordinary start writes nothing, so it works on a full disk
			return ctx.Err()
		}
		if err := j.moveRecent(); err != nil {
			return err
		}
		// The keys are now in a synced table, and still in the file. After a crash here, the next start reads
		// them again from the earlier progress. Saving the progress first would let it skip keys that no table has.
		if m != nil {
			if err := m.save(next); err != nil {
				return err
			}
		}
		return j.tables.Compact(ctx, j.oldest())
	})
	if err == nil {
		err = j.mendEnd()
	}
	if err != nil {
		_ = j.tables.Close() // they are synced
	}
	return err
}

// mendEnd makes the file end with a whole line.
func (j *journal) mendEnd() error {
	if err := j.file.Shorten(j.size); err != nil {
		return err
	}
	var last [1]byte
	if _, err := j.file.ReadAt(last[:], j.size-1); err != nil || last[0] == '\n' {
		return err
	}
	return j.write([]byte("\n"), false)
}
