package batchfile_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
)

// unsureNode has no records, and answers each question about a block with the code of an error.
type unsureNode client.Code

func (code unsureNode) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if r.URL.Path == "/v1/headers" {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintf(w, `{"status":503,"code":%q,"detail":"no answer"}`, code)
	} else {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, "[]")
	}
	return w.Result(), nil
}

func TestLogNotesItsBatchesAndGoesOnWhileTheNodeIsUncertain(t *testing.T) {
	logtest.WithoutSyncs(t)
	for code, goesOn := range map[client.Code]bool{client.CodeBehind: true, client.CodeDisagreement: true, "internal": false} {
		synctest.Test(t, func(t *testing.T) {
			s, path := batchfile.NewChain(logtest.NewValidator()), filepath.Join(t.TempDir(), "r.jsonl")
			s.Node = client.New("node.invalid")
			s.Node.HTTP.Transport = unsureNode(code)
			recordLine := func() error {
				_, err := batchfile.RecordStream(t.Context(), s, strings.NewReader("a\n"), path, batchfile.Options{}.WithDefaults())
				return err
			}
			if err := recordLine(); err != nil {
				t.Fatal(err)
			}
			err := recordLine()
			if _, errDoubts := os.Stat(receiptfile.DoubtsFile(path)); (err == nil) != goesOn || (errDoubts == nil) != goesOn {
				t.Errorf("after the answer %s, want success and a note to be %v, got %v and %v", code, goesOn, err, errDoubts)
			}
		})
	}
}
