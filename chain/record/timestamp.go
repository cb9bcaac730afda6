package record

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/timestamp"
)

// TimeStamp is an RFC 3161 time-stamp, whose TSTInfo must be on record as a file (protocol §9.9).
type TimeStamp struct {
	DER []byte // the token, or the reply that has it
	// Digest is the hash of Options.File with the function of the time-stamp. SHA-256 needs none.
	Digest []byte
}

// verifyTimeStamp is Verify for a time-stamp. Without a receipt, it takes the one inside.
func verifyTimeStamp(receipt []byte, o Options) Verdict {
	v := &verifier{Options: o}
	token, err := timestamp.Parse(o.TimeStamp.DER)
	if err != nil {
		v.conclude(NotValid, CodeDamaged, "%s is neither a receipt nor a time-stamp that can be checked", cmp.Or(o.Name, "this"))
		v.explain("The reason: %v.", err)
		return v.Verdict
	}
	what, compared := v.compareImprint(token.Imprint)
	if v.Result != "" {
		return v.Verdict
	}
	if receipt == nil {
		receipt = token.Receipt
	}
	if receipt == nil {
		v.askForRecord()
		return v.Verdict
	}
	info := File{SHA256: sha256.Sum256(token.Info), Size: uint64(len(token.Info))}
	o.TimeStamp, o.File, o.Text = nil, &info, ""
	switch v.Verdict = Verify(receipt, o); {
	case v.Code == CodeDiffers || v.Code == CodeNeedsReceiptFile:
		v.Basis = ""
		v.conclude(NotValid, CodeDiffers, "the time-stamp is not the one on record")
		v.explain("The time-stamp was changed, or the receipt belongs to another record.")
	case v.onRecord != "":
		v.compareTime(token.Time)
		v.sayProved(what, "", compared)
	}
	return v.Verdict
}

// compareImprint compares Options.File or Options.Text with a time-stamp, and returns what that is for.
func (v *verifier) compareImprint(want timestamp.Imprint) (what string, compared bool) {
	var got []byte
	switch {
	case v.Text != "":
		sum := want.Hash.New()
		sum.Write([]byte(v.Text))
		what, got = "the text "+quote(v.Text), sum.Sum(nil)
	case v.File == nil:
		return fmt.Sprintf("data with %s %x", want.Hash, want.Digest), false
	case want.Hash == crypto.SHA256:
		what, got = v.fileName(), v.File.SHA256[:]
	default:
		what, got = v.fileName(), v.TimeStamp.Digest
	}
	if !bytes.Equal(got, want.Digest) {
		v.conclude(NotValid, CodeDiffers, "the time-stamp is not for %s, whose %s is %x, not %x", what, want.Hash, got, want.Digest)
		v.explain("The time-stamp may be valid for another file. One from a signing tool is for the signature, not for the signed file.")
	}
	return what, true
}

// askForRecord concludes on a time-stamp without a receipt. No node can prove that it has no record.
func (v *verifier) askForRecord() {
	v.conclude(NotProved, CodeTimeStampUnrecorded, "no record of the time-stamp was found")
	switch {
	case v.Unanswered.Node != nil:
		v.explain("It carries no receipt, and the node did not give one: %v.", v.Unanswered.Node)
	case v.Node != nil:
		v.explain("It carries no receipt, and %s has no record of it. The time-stamp is forged or of another authority, or the node is out of date or of another chain.", v.Node.Name)
	default:
		v.explain("It carries no receipt. Name a node of its chain with --api.")
	}
}

// compareTime compares the time that a time-stamp claims with its proved record. A later receipt
// proves a later date, so only the block of the record shows that a time-stamp was dated back.
func (v *verifier) compareTime(claimed time.Time) {
	v.Stamped = claimed
	latest, says := claimed.Add(timestamp.Tolerance), claimed.Format(dateLayout)
	switch block := roundUp(v.Receipt.Header.Timestamp); {
	case block.After(latest):
		v.qualify(CodeDatedBack, "its time-stamp is dated back to "+says, true, NotValid)
		v.explain("The time-stamp was recorded in a block of %s. Tools that check only its signature accept the earlier time.", block.Format(dateLayout))
	case v.Date.IsZero() || v.Date.After(latest):
		v.qualify(CodeTimeUnconfirmed, "the receipt does not confirm the time-stamp's own time, "+says, false, "")
	default:
		v.explain("The time-stamp itself says %s. This proof does not depend on its signature or certificate, which were not checked.", says)
	}
}
