package record

import (
	"bytes"
	"crypto"
	"crypto/sha256"
	"errors"

	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
)

// TimeStamp is an RFC 3161 time-stamp, whose TSTInfo must be on record as a file (protocol §9.9).
type TimeStamp struct {
	DER []byte // the token, or the reply that has it
	// Digest is the hash of Options.File with the function of the time-stamp. SHA-256 needs none.
	Digest []byte
	// Others counts the further tokens of the signature that had this one. The verdict says that they were not checked.
	Others int
}

// Details of the findings about a time-stamp.
type (
	noTimeStamp   struct{ why error }     // CodeDamaged or CodeCannotCheck
	otherImprint  struct{ digest []byte } // CodeDiffers: the hash of the user's file or text
	otherToken    struct{}                // CodeDiffers: the receipt records something else
	furtherTokens struct{}                // CodeNotCompared: TimeStamp.Others
)

// lacksFile reports whether the finding says that no file was compared.
func (f finding) lacksFile() bool {
	return f.Code == CodeNotCompared && f.detail != furtherTokens{}
}

// checkTimeStamp runs all checks of a time-stamp. Without a receipt, it takes the one inside.
func (r *report) checkTimeStamp(receipt []byte) {
	if r.TimeStamp.Others > 0 {
		r.add(Valid, CodeNotCompared, furtherTokens{})
	}
	token, err := timestamp.Parse(r.TimeStamp.DER)
	if errors.Is(err, timestamp.ErrNoToken) || errors.Is(err, timestamp.ErrAlgorithm) { // other authorities accept more hash functions
		r.add(NotProved, CodeCannotCheck, noTimeStamp{err})
		return
	} else if err != nil {
		r.add(NotValid, CodeDamaged, noTimeStamp{err})
		return
	}
	r.token = token
	r.compareImprint(token.Imprint)
	if r.FileName != "" {
		r.add(NotProved, CodeCannotCheck, nil)
	}
	if receipt == nil {
		receipt = token.Receipt
	}
	if receipt == nil { // no node can prove that it has no record
		r.add(NotProved, CodeTimeStampUnrecorded, nil)
		return
	}
	if !r.decode(receipt) {
		return
	}
	recorded := r.recordsContent(File{SHA256: sha256.Sum256(token.Info), Size: uint64(len(token.Info))})
	if !recorded {
		r.add(NotValid, CodeDiffers, otherToken{})
	}
	if r.checkReceipt(); recorded && r.isProved() {
		r.compareTime()
	}
}

// compareImprint compares Options.File and Options.Text with a time-stamp.
func (r *report) compareImprint(want timestamp.Imprint) {
	var digests [][]byte
	if r.Text != "" {
		sum := want.Hash.New()
		sum.Write([]byte(r.Text))
		digests = append(digests, sum.Sum(nil))
	}
	if r.File != nil && want.Hash == crypto.SHA256 {
		digests = append(digests, r.File.SHA256[:])
	} else if r.File != nil {
		digests = append(digests, r.TimeStamp.Digest)
	}
	if len(digests) == 0 {
		r.add(Valid, CodeNotCompared, nil)
	}
	for _, got := range digests {
		if !bytes.Equal(got, want.Digest) {
			r.add(NotValid, CodeDiffers, otherImprint{got})
		}
	}
}

// compareTime compares the time that a time-stamp claims with its proved record. A later receipt
// proves a later date, so only the block of the record shows that a time-stamp was dated back.
func (r *report) compareTime() {
	switch latest := r.token.Time.Add(timestamp.Tolerance); {
	case roundUp(r.receipt.Header.Timestamp).After(latest):
		r.add(NotValid, CodeDatedBack, nil)
	case r.date.IsZero() || r.date.After(latest):
		r.add(Valid, CodeTimeUnconfirmed, nil)
	}
}
