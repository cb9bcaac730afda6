package checkpoint_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/witnesstest"
)

// The vectors of chain/record have the other policies, checkpoints and proofs.
func TestPolicyIsBoundedAndShowsNoSecret(t *testing.T) {
	var many strings.Builder
	for i := range 65 {
		fmt.Fprintln(&many, "witness", i, witnesstest.WitnessKey(fmt.Sprint(i)))
	}
	for text, want := range map[string]string{
		many.String(): "line 65: want at most 64 witnesses",
		strings.Repeat("#", checkpoint.MaxBytes+1):            "too large",
		"quorum\u00a0none":                                    "line 1: it has a no-break space",
		"log PRIVATE+KEY+n+01020304+secret":                   "private key",
		"PRIVATE+KEY+n+01020304+secret":                       "private key",
		fmt.Sprint("witness w ", witnesstest.LogKey("w", "")): "write it as " + witnesstest.WitnessKey("w").String(),
	} {
		if _, err := checkpoint.ParsePolicy([]byte(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "+secret") {
			t.Errorf("%.40q: want %q, got %v", text, want, err)
		}
	}
}

// All witnesses meet each policy, and none meets only "quorum none".
func FuzzPolicy(f *testing.F) {
	f.Add(fmt.Sprintf("log %s\nwitness a %s https://a\nwitness b %s\ngroup g any a\ngroup h 2 g b # two\nquorum h\n", witnesstest.LogKey("log", ""), witnesstest.WitnessKey("a"), witnesstest.WitnessKey("b")))
	f.Add("quorum none")
	f.Fuzz(func(t *testing.T, text string) {
		policy, err := checkpoint.ParsePolicy([]byte(text))
		if err != nil {
			return
		}
		c := &checkpoint.Checkpoint{Cosigned: map[string]time.Time{}}
		_, byNobody := policy.Quorum(c)
		for _, w := range policy.Witnesses {
			c.Cosigned[w.Name] = witnesstest.Began
		}
		if q, met := policy.Quorum(c); !met || q.By.IsZero() != byNobody || byNobody && !strings.Contains(strings.ReplaceAll(text, "\x00", ""), "none") {
			t.Errorf("got %+v, %t; by nobody %t", q, met, byNobody)
		}
	})
}
