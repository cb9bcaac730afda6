package record

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// SubjectType is the field type of a record with a subject. Such a record has these bytes without
// escapes, so a search for them finds all.
const SubjectType = "lp2p.subject"

const maxSubjectBytes = 256

// Record is what the data of a transaction says: a file, a text or a withdrawal.
//
// A record with a subject replaces the previous record of its issuer about that subject.
type Record struct {
	Subject   string // or empty
	File      *File  // or nil
	Text      string // if there is no file; of a withdrawal, its reason
	Withdrawn bool   // the issuer withdraws its record about Subject
}

// subjectForm is the JSON of a record with a subject.
type subjectForm struct {
	File      *File  `json:"file,omitzero"`
	Subject   string `json:"subject"`
	Text      string `json:"text,omitzero"`
	Type      string `json:"type"`
	Withdrawn bool   `json:"withdrawn,omitzero"`
}

// Parse reads the data of a transaction. Data of no other form is a text.
func Parse(data string) Record {
	if r, ok := ParseWithSubject(data); ok {
		return r
	}
	if file, err := ParseFile(data); err == nil {
		return Record{File: &file}
	}
	return Record{Text: data}
}

// ParseWithSubject is like Parse for a record with a subject. It rejects other data quickly.
func ParseWithSubject(data string) (Record, bool) {
	if !strings.Contains(data, `"`+SubjectType+`"`) {
		return Record{}, false
	}
	var f subjectForm
	if _, err := canonical.FromJSON([]byte(data), &f); err != nil || f.Type != SubjectType {
		return Record{}, false
	}
	r := Record{Subject: f.Subject, File: f.File, Text: f.Text, Withdrawn: f.Withdrawn}
	if checkSubject(r.Subject) != nil || r.check() != nil {
		return Record{}, false
	}
	return r, true
}

// Encode returns the record as the data of a transaction. It passes a subject through CleanSubject.
func (r Record) Encode() (data string, err error) {
	if err := r.check(); err != nil {
		return "", err
	}
	data = r.Text
	if r.File != nil {
		data, err = r.File.Encode()
	}
	if err != nil || r.Subject == "" {
		return data, err
	}
	f := subjectForm{File: r.File, Text: r.Text, Type: SubjectType, Withdrawn: r.Withdrawn}
	if f.Subject, err = CleanSubject(r.Subject); err != nil {
		return "", err
	}
	raw, err := canonical.Marshal(f)
	return string(raw), err
}

func (r Record) check() error {
	switch {
	case r.File != nil && (r.Text != "" || r.Withdrawn):
		return errors.New("the record of a file has no text, and withdraws nothing")
	case r.Withdrawn && r.Subject == "":
		return errors.New("a withdrawal needs a subject")
	case r.File == nil && r.Text == "" && !r.Withdrawn:
		return errors.New("a record needs a file or a text")
	case !utf8.ValidString(r.Text):
		return fmt.Errorf("want text in UTF-8, got %.60q", r.Text)
	}
	return nil
}

// CleanSubject returns a typed name as a subject: without white space around it, and in Unicode
// form NFC. So names that look alike on different systems have the same bytes.
func CleanSubject(name string) (string, error) {
	subject := norm.NFC.String(input.Trim(name))
	if err := checkSubject(subject); err != nil {
		return "", err
	}
	return subject, nil
}

// checkSubject does not ask for NFC, because the answer would depend on the version of Unicode.
func checkSubject(subject string) error {
	switch {
	case subject == "" || len(subject) > maxSubjectBytes:
		return fmt.Errorf("want a subject of 1 to %d bytes, got %d", maxSubjectBytes, len(subject))
	case !utf8.ValidString(subject) || strings.ContainsFunc(subject, unicode.IsControl):
		return fmt.Errorf("want a subject in UTF-8 without control characters, got %.60q", subject)
	}
	return nil
}

// SubjectOf returns the subject by which a later record replaces or withdraws a transaction. That
// is its own subject, or else its id. tx must come from chain.NewTransaction or a decoder.
func SubjectOf(tx *chain.Transaction) string {
	if r, ok := ParseWithSubject(tx.Data); ok {
		return r.Subject
	}
	return tx.ID().String()
}
