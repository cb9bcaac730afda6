package batchfile

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// mayGoOn reports whether a recorded line may be recorded again in a longer form. Anybody who can write to the receipt
// file can call a line unended, so its salt has to say so too, which the root of its batch signs.
func mayGoOn(recorded *record.Leaf) bool {
	return recorded.Unended && loglink.HasUnendedMark(recorded.Salt)
}

// takeStream is Take for the lines of a stream, which are appended to the recorded ones.
func (b *Batcher) takeStream(ctx context.Context, next func() (*record.Leaf, error)) (*Result, error) {
	if last := b.File.Last; last != nil && last.Unended && !last.IsErased() && !mayGoOn(last) {
		b.Warn(fmt.Errorf("nothing proves that line %d of %s was unfinished when it was recorded, so further text begins a new line: unless an earlier release has recorded it, find out who changed the file", b.File.Items, b.File.Path))
	}
	return b.Take(ctx, func() error { return appendStream(b.File, next) })
}

// joinRest returns the last line of a file together with the first one of a stream, or nil if that is a line of its own.
func (f *File) joinRest(rest *record.Leaf) *record.Leaf {
	switch last := f.Last; {
	case last == nil || !last.Unended:
		return nil
	case last.IsErased():
		return rest
	case f.Snapshot().Items == 1:
		return nil
	}
	whole := f.Last.Join(rest)
	if whole == nil || !mayGoOn(f.Last) && !SameLine(whole, f.Last) { // Any line may get its end.
		return nil
	}
	return whole
}
