package serve

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRefusalNamesWhatWasCopiedWithAToken(t *testing.T) {
	for _, c := range []struct{ target, header, want string }{
		{"/", `Bearer "ABC"`, "in quotes"},
		{"/", "Bearer Bearer ABC", "the word Bearer"},
		{"/?token=%22ABC%22", "", "in quotes"},
		{"/?token=XYZ", "", "missing or wrong"},
	} {
		r := httptest.NewRequest(http.MethodPost, c.target, nil)
		r.Header.Set("Authorization", c.header)
		w := httptest.NewRecorder()
		route := Route{Token: "ABC", TokenInURL: true}
		route.refuse(w, r)
		if w.Code != http.StatusUnauthorized || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%+v: got %d, %s", c, w.Code, w.Body)
		}
	}
}
