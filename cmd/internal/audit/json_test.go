package audit_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
)

// These types are internal, but verify --json prints them. The scenario of test/compat has only clean
// verdicts, so it does not see the optional fields.
func TestVerdictsKeepTheirReleasedJSONFields(t *testing.T) {
	for kind, released := range map[reflect.Type]string{
		reflect.TypeFor[audit.Finding]():       "code result text receipt other file nonces logs lines since until",
		reflect.TypeFor[audit.SeriesVerdict](): "organisation earlier",
		reflect.TypeFor[audit.ExportVerdict](): "ignored",
	} {
		has := map[string]bool{}
		for _, field := range reflect.VisibleFields(kind) {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			has[name] = true
		}
		for name := range strings.FieldsSeq(released) {
			if !has[name] {
				t.Errorf("%s has lost the JSON field %s", kind, name)
			}
		}
	}
}
