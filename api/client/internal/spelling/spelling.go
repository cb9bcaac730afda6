// Package spelling treats two records of a file as one if its name differs only in its Unicode
// form. Systems and releases write such a name differently.
package spelling

import (
	"slices"

	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// Normal returns the data of a record with the name of its file in NFC. Other data stays as it is.
func Normal(data string) string {
	if norm.NFC.IsNormalString(data) {
		return data
	}
	return inForm(data, norm.NFC)
}

// Usual returns the data of a record, and its other forms in NFC and NFD.
func Usual(data string) []string {
	forms := []string{data}
	for _, form := range []norm.Form{norm.NFC, norm.NFD} {
		if form.IsNormalString(data) {
			continue
		}
		if other := inForm(data, form); !slices.Contains(forms, other) {
			forms = append(forms, other)
		}
	}
	return forms
}

func inForm(data string, form norm.Form) string {
	r := record.Parse(data)
	if r.File == nil || form.IsNormalString(r.File.Name) {
		return data
	}
	r.File.Name = form.String(r.File.Name)
	if renamed, err := r.Encode(); err == nil {
		return renamed
	}
	return data
}
