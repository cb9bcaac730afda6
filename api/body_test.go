package api

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestATooLargeBodyIsRefusedWithTheLimitOfItsRoute(t *testing.T) {
	base, _ := serve(t, openNode(t, toyConfig()))
	for path, c := range map[string]struct {
		size int
		end  string
	}{
		"/v1/sign-in":      {16<<10 + 1, "at most 16384 bytes"},
		"/v1/transactions": {1<<20 + 1, "(max_block_bytes)"},
	} {
		resp, err := http.Post(base+path, "application/json", strings.NewReader(strings.Repeat(" ", c.size)))
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode != http.StatusRequestEntityTooLarge || !strings.Contains(string(body), c.end+`"`) {
			t.Errorf("%s: got %s: %s", path, resp.Status, body)
		}
	}
}
