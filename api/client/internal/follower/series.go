package follower

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const stateFormat = "lp2p-follow/1"

// seriesState is the content of the state file. Each start and end follows from it, so a follower
// that has crashed repeats the same records.
type seriesState struct {
	Format string        `json:"format"`
	From   chain.Address `json:"from"`
	// Log is the latest log that has a batch. Its Number is 0 before the first one. It has no Reason if
	// it was begun without a start, by an earlier release or without Options.Follow.
	Log   loglink.Start   `json:"log"`
	Ended *ending         `json:"ended,omitzero"` // nil while Log goes on
	Files json.RawMessage `json:"files,omitzero"` // the knownFiles
	Late  []lateBatches   `json:"late,omitzero"`  // that the salts still have to cover
	// LackingSince is the time of the oldest receipt that the node lacked in the last search, in Unix milliseconds, or 0.
	LackingSince uint64 `json:"lacking_since,omitzero"`
}

// ending is what the next start will say about the log before.
type ending struct {
	Last chain.Hash `json:"last,omitzero"` // zero if it is unknown
	Lost bool       `json:"lost,omitzero"`
}

// series signs the links between the logs of a follower, and keeps its state file.
type series struct {
	sender      batchfile.Chain
	receiptFile string
	links       linksFile
	proved      map[string]chain.Hash // the block of each link's latest receipt, by the link's data

	mu    sync.Mutex
	state seriesState           // guarded by mu
	ended map[chain.Hash]uint64 // the number of each log, by the batch that the next start names; guarded by mu
}

// openSeries reads the state of a series, or rebuilds it from the other files. present is the receipt
// file of the present log, or nil if that is damaged.
func openSeries(ctx context.Context, sender batchfile.Chain, receiptFile string, present *batchfile.File, warn func(error)) (*series, error) {
	s := &series{sender: sender, receiptFile: receiptFile, proved: map[string]chain.Hash{}, ended: map[chain.Hash]uint64{}}
	s.links = linksFile{path: receiptFile + loglink.Suffix, key: sender.Address()}
	var latest loglink.Start
	err := s.links.each(func(l loglink.Link) {
		s.proved[l.Receipt.Transaction.Data] = l.Receipt.Header.Hash
		if l.Start != nil {
			s.ended[l.Start.Previous] = l.Start.Number - 1
		}
		if l.Start != nil && l.Start.Number >= latest.Number {
			latest = *l.Start
		}
	})
	if err != nil {
		return nil, err
	}
	text, err := safefile.ReadFile(receiptFile+receiptfile.StateSuffix, receiptfile.MaxNotesBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, fmt.Errorf("%w (if it is damaged, remove it, and it is rebuilt from the receipt files)", err)
	case json.Unmarshal(text, &s.state) != nil || s.state.Format != stateFormat:
		warn(fmt.Errorf("%s is damaged, so it is rebuilt from the receipt files", receiptFile+receiptfile.StateSuffix))
	case s.state.From != sender.Address(): // another key begins a series of its own
		s.state.From, s.state.Log, s.state.Ended = sender.Address(), loglink.Start{}, &ending{}
		s.state.Late = nil
		return s, nil
	case s.state.Log.Number >= latest.Number: // or else the state is an old copy
		return s, nil
	}
	return s, s.rebuild(ctx, latest, present)
}

// rebuild makes the state of a series from its latest start and its receipt files.
func (s *series) rebuild(ctx context.Context, latest loglink.Start, present *batchfile.File) error {
	dated, err := receiptfile.Dated(s.receiptFile)
	if err != nil {
		return err
	}
	s.state = seriesState{Format: stateFormat, From: s.sender.Address(), Log: latest}
	before := max(latest.Number, uint64(len(dated)))
	if present != nil && present.Snapshot().Items == 0 {
		s.state.Log.Number, s.state.Ended = before, &ending{}
		return nil
	}
	var first chain.Hash
	if present != nil {
		if first, err = present.FirstBatch(ctx); err != nil {
			return err
		}
	}
	switch {
	case latest.Number > 0 && (first == latest.First || present == nil):
	case latest.Number > 0 && present.Snapshot().Receipt == nil && firstOfNewest(ctx, dated) == latest.First: // this log still waits for its start
		s.state.Ended = &ending{}
	case latest.Number > 0: // the log of the latest start is not this one, and nothing says why
		s.state.Ended = &ending{Lost: true}
	default:
		s.state.Log = loglink.Start{First: first, Number: before + 1}
	}
	return ctx.Err()
}

// firstOfNewest returns the first batch of the last dated receipt file, or zero if that is unknown.
func firstOfNewest(ctx context.Context, dated []string) (none chain.Hash) {
	if len(dated) == 0 {
		return none
	}
	f, err := os.Open(dated[len(dated)-1])
	if err != nil {
		return none
	}
	defer f.Close()
	first, err := receiptfile.FirstBatch(batchfile.FromStart(ctx, f))
	if err != nil {
		return none
	}
	return loglink.HashOf(first.String())
}

// update changes the state, and has it on the disk before it returns. After an error, nothing has changed.
func (s *series) update(change func(*seriesState)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.state
	if next.Ended != nil {
		next.Ended = new(*next.Ended)
	}
	change(&next)
	text, err := json.Marshal(next)
	if err == nil {
		err = safefile.Replace(stateDisk{}, s.receiptFile+receiptfile.StateSuffix, append(text, '\n'))
	}
	if err == nil {
		s.state = next
	}
	return err
}

func (s *series) current() seriesState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// stateDisk syncs the state as the follower syncs its other files.
type stateDisk struct{ safefile.OS }

type stateFile struct{ *os.File }

func (f stateFile) Sync() error { return safefile.SyncLog(f.File) }

func (d stateDisk) Create(path string) (safefile.File, error) {
	f, err := d.OS.Create(path)
	if plain, ok := f.(*os.File); ok {
		return stateFile{plain}, err
	}
	return f, err
}

// end notes that the log of the receipt file is over. Call it before the file gets its dated name.
// last is the receipt of its last batch, or nil if that is unknown. files, unless it is nil, is saved with the note.
func (s *series) end(last *chain.Receipt, lost bool, files json.RawMessage) error {
	return s.update(func(state *seriesState) {
		if files != nil {
			state.Files = files
		}
		if state.Ended == nil {
			state.Ended = &ending{}
		}
		if last != nil {
			state.Ended.Last = loglink.HashOf(last.Transaction.Data)
		}
		state.Ended.Lost = state.Ended.Lost || lost
	})
}

// restarts reports whether the next log has to begin as lost.
func (state seriesState) restarts() bool {
	e := state.Ended
	return e != nil && state.Log.Number > 0 && (e.Lost || e.Last == chain.Hash{})
}

// announce records the end of the log before and the start of the log in a receipt file, and syncs
// their receipts. The file must have its first batch on the disk. A repeated call gets the same records.
func (s *series) announce(ctx context.Context, f *batchfile.File, numbering loglink.Numbering) error {
	first, err := f.FirstBatch(ctx)
	if err != nil {
		return err
	}
	if state := s.current(); state.Ended != nil || state.Log.First != first {
		if err := s.update(func(state *seriesState) { s.begin(state, first, f.IsRestarted(), numbering) }); err != nil {
			return err
		}
	}
	start := s.current().Log
	if start.Reason == loglink.Rotated {
		if err := s.record(ctx, loglink.End{Last: start.Previous}.String()); err != nil {
			return err
		}
	}
	if start.Reason == "" {
		return nil
	}
	return s.record(ctx, start.String())
}

// begin makes the log with a first batch the latest of the series.
func (s *series) begin(state *seriesState, first chain.Hash, marked bool, numbering loglink.Numbering) {
	if state.Ended == nil { // a log without a start has got its first batch
		state.Log.First = first
		return
	}
	start := loglink.Start{First: first, Number: state.Log.Number + 1, Previous: state.Ended.Last, Reason: loglink.Rotated}
	start.Numbering = cmp.Or(numbering, state.Log.Numbering)
	start.Name = s.sender.Name
	if marked || state.restarts() {
		start.Number, start.Reason = max(2, start.Number), loglink.Lost
	} else if start.Number == 1 {
		start.Previous, start.Reason = chain.Hash{}, loglink.First
	}
	state.Log, state.Ended = start, nil
	state.Late = state.lateToCover()
	s.ended[start.Previous] = start.Number - 1
}

// record gets the receipt of a link, and adds it to the links file unless that has it.
func (s *series) record(ctx context.Context, link string) error {
	r, err := s.sender.RecordOnce(ctx, link)
	if err != nil || s.proved[link] == r.Header.Hash {
		return err
	}
	if err := s.links.add(r); err != nil {
		return err
	}
	s.proved[link] = r.Header.Hash
	return nil
}
