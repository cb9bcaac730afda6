package serve

import (
	"crypto"
	"fmt"
	"io"
	"sync"
	"time"
)

// The pause after a signer has failed doubles from the first to the second.
const (
	minSignerPause = 2 * time.Second
	maxSignerPause = 5 * time.Minute
)

// Pace returns a signer that asks s one question at a time. After a failure it repeats that error
// without asking, for a time that grows with each failure in a row. So neither a person who confirms
// each signature nor a device that counts wrong PINs is asked once for every waiting record.
func Pace(s crypto.Signer) crypto.Signer { return &pacedSigner{Signer: s} }

type pacedSigner struct {
	crypto.Signer

	mu      sync.Mutex // guards all below, and is held during a question
	failure error      // of the last question
	pause   time.Duration
	next    time.Time // of the next question
}

func (p *pacedSigner) Sign(random io.Reader, message []byte, opts crypto.SignerOpts) ([]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if left := time.Until(p.next); left > 0 {
		return nil, fmt.Errorf("%w (the signer is asked again in %s)", p.failure, left.Truncate(time.Second)+time.Second)
	}
	signature, err := p.Signer.Sign(random, message, opts)
	if err == nil {
		p.pause = 0
		return signature, nil
	}
	p.pause = min(max(2*p.pause, minSignerPause), maxSignerPause)
	p.failure, p.next = err, time.Now().Add(p.pause)
	return nil, err
}
