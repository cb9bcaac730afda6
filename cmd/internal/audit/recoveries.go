package audit

import (
	"context"
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
)

// addRecoveries says on which unnamed recoveries a finished verdict rests. seen has those of all answers of the node.
// The notice is no finding, because the node of an agreed recovery looks exactly like that of a lone one.
func (v *Verdict) addRecoveries(ctx context.Context, seen *chainview.Seen, o job.VerifyOptions) {
	v.explainRefusedNode()
	unnamed := recoveries.Unnamed(seen.Hashes(), o.Recoveries)
	if unnamed == nil || hasOtherChain(ctx, o) {
		return
	}
	v.Recoveries = unnamed
	v.Summary += recoveries.Suffix(unnamed)
	v.Basis += " " + recoveries.Advice(unnamed)
}

// explainRefusedNode adds to the basis why the named recoveries rule out the node, if they do. That error has the hash and the advice.
func (v *Verdict) explainRefusedNode() {
	for _, f := range v.Findings {
		if errors.Is(f.err, recoveries.ErrOther) {
			v.Basis += fmt.Sprintf(" The node was not checked: %v.", f.err)
			return
		}
	}
}

// hasOtherChain reports whether the node is certain to have another genesis file, so that its answers have not counted.
func hasOtherChain(ctx context.Context, o job.VerifyOptions) bool {
	if o.Genesis == nil {
		return false
	}
	status, err := o.Client.Status(ctx)
	return err == nil && status.Genesis != o.Genesis.Genesis().Hash
}
