package token

import (
	"strings"
	"testing"
)

func TestMistakeNamesWhatWasCopiedWithAToken(t *testing.T) {
	for want, secrets := range map[string][]string{
		"leave them out": {`"SECRET"`, `'SECRET`, `SECRET"`, "“SECRET”"},
		"word Bearer, ":  {"BearerSECRET", "bearer SECRET", "Authorization:BearerSECRET"},
		"leave out both": {`"BearerSECRET"`},
	} {
		for _, secret := range secrets {
			if got := Mistake(secret); !strings.Contains(got, want) || strings.Contains(got, "SECRET") {
				t.Errorf("%s: want %q without the token, got %q", secret, want, got)
			}
		}
	}
	for _, secret := range []string{"", "SECRET", "SECRETBEARER"} {
		if got := Mistake(secret); got != "" {
			t.Errorf("%q: got %q", secret, got)
		}
	}
}
