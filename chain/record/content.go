package record

import (
	"strings"

	"golang.org/x/text/unicode/norm"
)

// Details of CodeDiffers.
type (
	otherText struct{} // Options.Text is not on record
	otherFile struct{} // Options.File is not on record
)

// checkContent compares Options.File, Options.Text and Options.FileName with a single record.
func (r *report) checkContent() {
	if r.needsReceiptFile() {
		r.add(NotProved, CodeNeedsReceiptFile, nil)
		return
	}
	want := r.record.File
	if r.Text != "" && r.Text != r.receipt.Transaction.Data && (r.Text != r.record.Text || r.record.Withdrawn) {
		r.add(NotValid, CodeDiffers, otherText{})
	}
	switch {
	case r.File == nil && r.Text == "" && r.format == "" && r.recordsFiles():
		r.add(Valid, CodeNotCompared, nil)
	case r.File == nil:
	case !r.recordsContent(*r.File):
		r.add(NotValid, CodeDiffers, otherFile{})
	case r.FileName == "" && r.isRenamed():
		r.add(Valid, CodeOtherName, nil)
	}
	if r.FileName != "" && (want == nil || comparableName(want.Name) != comparableName(r.FileName)) {
		r.add(NotValid, CodeWrongName, nil)
	}
}

func (r *report) recordsContent(f File) bool {
	want := r.record.File
	return want != nil && want.Size == f.Size && want.SHA256 == f.SHA256
}

func (r *report) checkSubject() {
	if r.Subject == "" || r.demandsName() { // checkBatchName decides
		return
	}
	want, _ := CleanSubject(r.Subject)                                             // no record has a subject that it refuses
	if got := SubjectOf(&r.receipt.Transaction); got != want && got != r.Subject { // by their bytes, as nodes compare them
		r.add(NotValid, CodeWrongSubject, nil)
	}
}

func (r *report) isBatch() bool {
	_, err := ParseBatch(r.receipt.Transaction.Data)
	return err == nil
}

// recordsFiles reports whether the record stands for content that the verdict does not show.
func (r *report) recordsFiles() bool { return r.record.File != nil || r.isBatch() }

// needsReceiptFile reports whether the user asks about the items of a batch, of which a single
// receipt has only the root.
func (r *report) needsReceiptFile() bool {
	return (r.File != nil || r.FileName != "" || r.Text != "" && r.Text != r.receipt.Transaction.Data || r.Complete && r.format == "") && r.isBatch()
}

// isRenamed reports whether the user's file, which equals the recorded one, has another name.
func (r *report) isRenamed() bool {
	if r.File == nil || r.File.Name == "" {
		return false
	}
	path, name := comparableName(r.File.Name), comparableName(r.record.File.Name)
	return !endsInPath("/"+path, name) && !strings.HasSuffix(path, `\`+name)
}

// comparableName returns a name in a form that does not depend on the system that wrote it: in NFC,
// and without the U+034F that some normalisers put into a long row of combining marks.
func comparableName(name string) string {
	return strings.ReplaceAll(norm.NFC.String(strings.ReplaceAll(name, "\u034f", "")), "\u034f", "")
}
