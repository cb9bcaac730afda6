package job

import (
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/internal/records/recordkind"
)

// findKind returns what the options ask to record, or an error with CodeOptions.
func (r *recording) findKind() (recordkind.Kind, error) {
	kind, err := recordkind.Of(recordkind.Request{
		Text: r.Text != "", Path: r.Path != "" && r.Stream == nil, Paths: len(r.Paths) > 0, Stream: r.Stream != nil,
		Info: r.info,
		Options: recordkind.Subject.If(r.Subject != "") |
			recordkind.Embed.If(r.Embed) |
			recordkind.Again.If(r.Again) |
			recordkind.Receipt.If(r.Receipt != "") |
			recordkind.Receipts.If(r.Receipts != "") |
			recordkind.Lines.If(r.Lines) |
			recordkind.Follow.If(r.Follow) |
			recordkind.Finished.If(r.Finished),
	})
	if errors.Is(err, recordkind.ErrDirectory) || errors.Is(err, recordkind.ErrNotDirectory) {
		err = fmt.Errorf("cannot record %.80q: %w", r.Path, err)
	}
	return kind, withCode(CodeOptions, err)
}
