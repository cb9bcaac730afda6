package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

func TestFilesOfARevokedKeyGetOneReason(t *testing.T) {
	var out strings.Builder
	report := &directoryReport{line: &progress{out: toFile(&out)}}
	for i := range 3 {
		report.leaveOut(fmt.Sprint(i), &client.RevokedError{Why: errors.New("it is retired")})
	}
	report.leaveOut("other", errors.New("unreadable"))
	report.summarize(4, false)
	err := report.revoked.err("file")
	if want := "3 files could not be recorded, because the key may no longer write: it is retired"; err == nil || err.Error() != want {
		t.Errorf("want %q, got %v", want, err)
	}
	if want := "left out \"other\": unreadable\n0 recorded, 0 pending, 4 left out\n"; out.String() != want {
		t.Errorf("want %q, got %q", want, out.String())
	}
}

func TestCandidateForAnAdministrationKey(t *testing.T) {
	for _, c := range []struct {
		name  string
		state chain.WriterState
		nonce uint64
		want  string
	}{
		{"north", chain.WriterActive, 0, "<nil>"},
		{"north", chain.WriterActive, 1, "has sent 1 transaction"},
		{"nort", chain.WriterProposed, 0, "to the name nort for ever"},
	} {
		key := new(client.Account)
		key.Nonce, key.Writer = c.nonce, chain.Writer{Organisation: c.name, State: c.state}
		if err := checkCandidate(key, "north"); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
