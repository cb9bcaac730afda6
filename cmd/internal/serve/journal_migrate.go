package serve

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// progressFile, among the tables, says how far a migration has got. It has a line with a progress, and
// then a journal with the keys that were open at that point.
const progressFile = "migration"

const maxProgressBytes = 1 << 10 // of its first line

// progress says that the tables have all finished keys before a position.
type progress struct {
	Next position   `json:"next"`
	Sum  chain.Hash `json:"sum"`  // SHA-256 of the file before Next, because an earlier release may have rewritten it since
	Open int        `json:"open"` // how many entries follow
}

// migration converts a journal of the first format, and continues an interrupted conversion.
type migration struct {
	*journal
	path   string    // of progressFile
	sum    hash.Hash // of the journal's first bytes
	summed int64     // how many
}

// migrate loads a journal of the first format. The file keeps all its entries until the sweep replaces it
// atomically, so after a crash either release can use it, and its entries hide what the tables have got so far.
func (j *journal) migrate(ctx context.Context) error {
	j.log.Info("converting the journal of an earlier release, which can take minutes if it has millions of request keys", "path", j.file.Path)
	dir := j.file.Path + tablesSuffix
	_, missing := j.disk.List(dir)
	if err := j.disk.MakeDir(dir); err != nil {
		return err
	}
	m := &migration{journal: j, path: j.disk.PathJoin(dir, progressFile), sum: sha256.New()}
	m.reportProgress()
	if err := j.load(ctx, m); err != nil {
		if errors.Is(missing, fs.ErrNotExist) && ctx.Err() == nil {
			_ = j.disk.RemoveAll(dir) // it only takes space, and the disk may be full
		}
		return err
	}
	if err := j.sweep(); err != nil {
		_ = j.tables.Close() // they are synced
		return err
	}
	// The sweep has replaced the file by one of the second format. A crash here leaves the progress behind,
	// which such a journal ignores. Removing it earlier would make a crash repeat the whole conversion.
	_ = j.disk.Remove(m.path)
	return nil
}

// resume restores the open keys of the saved progress, and returns where to go on. Without a progress
// that fits the file and the tables, that is the beginning.
func (m *migration) resume() position {
	file, size, err := m.disk.OpenFile(m.path)
	if err != nil {
		return position{}
	}
	defer file.Close()
	var saved progress
	decoder := json.NewDecoder(io.NewSectionReader(file, 0, min(size, maxProgressBytes)))
	if decoder.Decode(&saved) != nil || saved.Next.Offset <= 0 || saved.Next.Lines <= 0 {
		return position{}
	}
	var open []entry
	start := decoder.InputOffset() + 1
	read, err := readEntries(io.NewSectionReader(file, start, size-start), func(e entry) error {
		open = append(open, e)
		return nil
	})
	keys, _ := m.tables.State()
	isWhole := err == nil && start+read == size && len(open) == saved.Open && keys > 0
	if sum, err := m.sumUpTo(saved.Next.Offset); !isWhole || err != nil || sum != saved.Sum {
		m.sum.Reset()
		m.summed = 0
		return position{}
	}
	for _, e := range open {
		m.set(e)
	}
	m.log.Info("continuing an interrupted conversion", "line", saved.Next.Lines+1)
	m.reportProgress()
	return saved.Next
}

// save notes that the tables, which are synced, have all finished keys before a position. A crash leaves
// this progress or the one before, and reading entries a second time does no harm.
func (m *migration) save(next position) error {
	sum, err := m.sumUpTo(next.Offset)
	if err != nil {
		return err
	}
	var text bytes.Buffer
	_ = json.NewEncoder(&text).Encode(progress{Next: next, Sum: sum, Open: len(m.open)}) // A buffer takes everything.
	_, _ = m.writeTo(&text)
	partial := m.path + safefile.ReplaceSuffix
	file, err := m.disk.CreateFile(partial)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(text.Bytes(), 0)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	m.reportProgress()
	return safefile.Retry(func() error { return m.disk.Rename(partial, m.path) })
}

// sumUpTo returns the hash of the journal before an offset, which must not be lower than in the last call.
func (m *migration) sumUpTo(offset int64) (chain.Hash, error) {
	n, err := io.Copy(m.sum, io.NewSectionReader(m.file, m.summed, offset-m.summed))
	m.summed += n
	return chain.Hash(m.sum.Sum(nil)), err
}

func (m *migration) reportProgress() {
	if m.report != nil {
		m.report(fmt.Sprintf("converting the journal of an earlier release, of which %d MiB are done", m.summed>>20))
	}
}
