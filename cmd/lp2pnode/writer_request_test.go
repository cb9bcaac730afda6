package main

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/group/applicant"
)

var someRequest = "north.example-1:" + someAddress + ":" + strings.Repeat("0f", 64)

func TestRequestIsFoundInAMail(t *testing.T) {
	for _, line := range []string{someRequest, someRequest + ":" + someAddress} {
		findsInAMail(t, line)
	}
}

func findsInAMail(t *testing.T, line string) {
	for name, text := range map[string]string{
		"alone":        line + "\r\n",
		"in quotes":    "“" + line + "”",
		"wrapped":      line[:40] + "\r\n " + line[40:120] + "\r\n " + line[120:],
		"with a text":  "here it is\n" + line[:72] + "\n" + line[72:] + "\nbye\n",
		"in an answer": "> > Hello: my key\n> > " + line[:72] + "\n> > " + line[72:] + "\n",
		"twice":        line + "\n\n> " + line,
	} {
		if q, err := applicant.Find(text); err != nil || q.String() != line {
			t.Errorf("%s: got %s, %v", name, q, err)
		}
	}
	for text, want := range map[string]string{"": "want the line", line[:150]: "cut off", line + "\nx" + line: "several"} {
		if _, err := applicant.Find(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: want %q, got %v", text, want, err)
		}
	}
}

func FuzzFindRequest(f *testing.F) {
	f.Add("> " + someRequest)
	f.Add(someRequest + ":" + someAddress)
	f.Fuzz(func(t *testing.T, text string) {
		if q, err := applicant.Find(text); err == nil {
			if again, err := applicant.Find(q.String()); err != nil || again != q {
				t.Errorf("%s became %s, %v", q, again, err)
			}
		}
	})
}
