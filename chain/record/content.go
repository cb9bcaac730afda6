package record

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// checkContent compares Options.File and Options.Text with a single record.
func (v *verifier) checkContent() bool {
	data, want := v.Receipt.Transaction.Data, v.record.File
	switch {
	case v.needsReceiptFile():
		return true
	case v.Text != "" && v.Text != data && (v.Text != v.record.Text || v.record.Withdrawn):
		v.conclude(NotValid, CodeDiffers, "the text %s is not on record", quote(v.Text))
		v.explain("The receipt is about %s.", v.recorded())
		return false
	case v.File == nil:
		return true
	case want == nil:
		v.conclude(NotValid, CodeDiffers, "the transaction records no file, but %s", quote(data))
		v.explain("The receipt may be valid for another file or a text. To compare a text, pass it with --text.")
		return false
	case v.File.Size != want.Size:
		v.conclude(NotValid, CodeDiffers, "%s is not the file on record: it has %d bytes, the file on record has %d", v.fileName(), v.File.Size, want.Size)
	case v.File.SHA256 != want.SHA256:
		v.conclude(NotValid, CodeDiffers, "%s is not the file on record: its SHA-256 is %s, not %s", v.fileName(), v.File.SHA256, want.SHA256)
	default:
		return true
	}
	v.explain("The receipt may be valid for another file.")
	return false
}

func (v *verifier) checkName() bool {
	if v.FileName == "" || v.needsReceiptFile() || v.record.File != nil && comparableName(v.record.File.Name) == comparableName(v.FileName) {
		return true
	}
	v.conclude(NotValid, CodeWrongName, "the record is not of a file named %q", v.FileName)
	v.explain("The receipt is about %s.", v.recorded())
	return false
}

func (v *verifier) checkSubject() bool {
	if v.Subject == "" || v.demandsName() { // addName decides
		return true
	}
	want, _ := CleanSubject(v.Subject)                                             // no record has a subject that it refuses
	if got := SubjectOf(&v.Receipt.Transaction); got == want || got == v.Subject { // by their bytes, as nodes compare them
		return true
	}
	v.conclude(NotValid, CodeWrongSubject, "the record is not about %q", v.Subject)
	if v.record.Subject == "" {
		v.explain("It has no subject.")
	} else {
		v.explain("Its subject is %q.", v.record.Subject)
	}
	return false
}

func (v *verifier) isBatch() bool {
	_, err := ParseBatch(v.Receipt.Transaction.Data)
	return err == nil
}

// recordsFiles reports whether the record stands for content that the verdict does not show.
func (v *verifier) recordsFiles() bool { return v.record.File != nil || v.isBatch() }

// needsReceiptFile reports whether the user asks for an item of a batch, of which a single receipt
// has only the root.
func (v *verifier) needsReceiptFile() bool {
	return (v.File != nil || v.FileName != "" || v.Text != "" && v.Text != v.Receipt.Transaction.Data) && v.isBatch()
}

func (v *verifier) askForReceiptFile() {
	v.Basis = ""
	v.conclude(NotProved, CodeNeedsReceiptFile, "%s has only the root of %s, so nothing was compared", cmp.Or(v.Name, "the receipt"), v.recorded())
	v.explain("Pass the receipt file that lp2pnode record wrote, or the proof of one item.")
}

func (v *verifier) fileName() string { return cmp.Or(v.File.Name, "your file") }

// isRenamed reports whether the user's file, which equals the recorded one, has another name.
func (v *verifier) isRenamed() bool {
	if v.File == nil || v.File.Name == "" {
		return false
	}
	path, name := comparableName(v.File.Name), comparableName(v.record.File.Name)
	return !endsInPath("/"+path, name) && !strings.HasSuffix(path, `\`+name)
}

// comparableName returns a name in a form that does not depend on the system that wrote it: in NFC,
// and without the U+034F that some normalisers put into a long row of combining marks.
func comparableName(name string) string {
	return strings.ReplaceAll(norm.NFC.String(strings.ReplaceAll(name, "\u034f", "")), "\u034f", "")
}

// subject says in a few words what a proved record is, or which file of the user it matches.
func (v *verifier) subject() string {
	switch {
	case v.File == nil:
		return v.recorded()
	case v.isRenamed():
		return fmt.Sprintf("%s, as %s,", v.fileName(), quoteUpTo(v.record.File.Name, maxNameLetters))
	}
	return v.fileName()
}

// recorded says in a few words what is on record.
func (v *verifier) recorded() string {
	tx := &v.Receipt.Transaction
	if b, err := ParseBatch(tx.Data); err == nil {
		return b.subject()
	}
	r, about := v.record, ""
	if r.Subject != "" {
		about = " about " + quote(r.Subject)
	}
	switch {
	case r.File != nil:
		return fmt.Sprintf("a file %s%s with SHA-256 %s", quoteUpTo(r.File.Name, maxNameLetters), about, r.File.SHA256)
	case r.Withdrawn:
		return "a withdrawal of the record" + about
	case tx.Data != "" || tx.To == "":
		return "the text " + quote(r.Text) + about
	case tx.Amount == 1:
		return fmt.Sprintf("a payment of 1 unit to %s", tx.To)
	}
	return fmt.Sprintf("a payment of %d units to %s", tx.Amount, tx.To)
}

// maxNameLetters is enough for the name of any file, so that a verdict shows where two names differ.
const maxNameLetters = 255

// printable replaces the characters with which a name or a node's answer could begin a line of its
// own in a verdict, or reorder its words.
func printable(text string) string {
	return strings.Map(func(c rune) rune {
		if unicode.In(c, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) {
			return unicode.ReplacementChar
		}
		return c
	}, text)
}

// quote returns the beginning of a text in quotes, without control characters.
func quote(text string) string { return quoteUpTo(text, 60) }

func quoteUpTo(text string, letters int) string {
	if start := fmt.Sprintf("%.*s", letters, text); start != text {
		return fmt.Sprintf("%q… (%d bytes)", start, len(text))
	}
	return strconv.Quote(text)
}
