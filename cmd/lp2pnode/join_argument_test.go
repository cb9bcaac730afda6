package main

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/text/encoding/unicode"

	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

func TestOnlyTheArgumentOfJoinIsHidden(t *testing.T) {
	const invitation = "lp2pf1example"
	for line, want := range map[string]string{
		"join @": "join -",
		"--data-dir join join --mine=false @ --organisation east": "--data-dir join join --mine=false - --organisation east",
		"join lp2pf1ex am ple --mine=false":                       "join - --mine=false",
		"find @ --data-dir join":                                  "",
		"join 127.0.0.1":                                          "",
		"join 127.0.0.1 --name @":                                 "",
		"join @ --no-such-flag":                                   "",
		"find @":                                                  "",
	} {
		args := strings.Fields(strings.ReplaceAll(line, "@", invitation))
		rest, hidden := withoutInvitation(args)
		if want == "" && (hidden != "" || !slices.Equal(rest, args)) || want != "" && (hidden != invitation || strings.Join(rest, " ") != want) {
			t.Errorf("%s: got %q and %q", line, rest, hidden)
		}
	}
}

func TestJoinReadsItsArgumentFromStandardInput(t *testing.T) {
	for _, row := range []struct{ line, input, want string }{
		{"join", "", "ADDRESS|INVITATION is missing"},
		{"join --api off", "    lp2pnode join lp2pf1example --organisation NAME\n", "this is a whole command"},
		{"join --confirm " + strings.Repeat("ab", 32) + " --api off", "127.0.0.1:1\r\n", "--confirm needs an invitation instead of an address"},
		{"join - --rules 1 --api off", "127.0.0.1:1", "--rules needs an invitation instead of an address"},
	} {
		var out strings.Builder
		code := run(t.Context(), strings.Fields(row.line), []string{"XDG_DATA_HOME=" + t.TempDir()}, strings.NewReader(row.input), &out, &out)
		if code != exitUsage || !strings.Contains(out.String(), row.want) {
			t.Errorf("%s: want %q, got status %d and %s", row.line, row.want, code, &out)
		}
	}
}

func TestInvitationOnStandardInputIsReadAsPeopleSaveIt(t *testing.T) {
	inviter, err := peer.Decode(string(keys.Generate().Address()))
	if err != nil {
		t.Fatal(err)
	}
	ordinary := invite.Token{Inviter: inviter}.String()
	for _, whole := range []string{ordinary, "lp2pf1" + strings.TrimPrefix(ordinary, "lp2p1")} {
		first, second := whole[:72], whole[72:]
		utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(first + "\r\n" + second + "\r\n")
		for _, c := range []struct {
			input, want string
			readsToEnd  bool
		}{
			{whole + "\n", whole, false},
			{first + "\n" + second + "\n", whole, false},
			{"\uFEFF\n  " + first + " \r\n\r\n  " + second + "\r\nRegards\n", whole, false},
			{utf16, whole, false},
			{first + "\n" + second, whole, true},
			{first + "\n", first, true},
			{first + "\n…\n", first + "…", false},
			{"lp2p1.example.org\n", "lp2p1.example.org", false},
			{"north\n", "north", false},
		} {
			in := io.Reader(strings.NewReader(c.input))
			if !c.readsToEnd {
				in = io.MultiReader(in, iotest.ErrReader(errors.New("it has waited for another line")))
			}
			got, err := newCLI(nil, in, io.Discard, io.Discard).readInvitation(t.Context())
			if got != c.want || err != nil {
				t.Errorf("%q: want %q, got %q and %v", c.input, c.want, got, err)
			}
		}
	}
}
