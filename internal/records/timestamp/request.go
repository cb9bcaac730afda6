package timestamp

import (
	"encoding/asn1"
	"errors"
	"fmt"
	"math/big"
	"time"

	"golang.org/x/crypto/cryptobyte"
	tag "golang.org/x/crypto/cryptobyte/asn1"
)

const (
	// MaxRequestBytes limits a request. Those of stock clients have about 100 bytes.
	MaxRequestBytes = 4096

	maxNonceBits = 512
)

// Request is a TimeStampReq.
type Request struct {
	Imprint      Imprint
	Nonce        *big.Int // or nil
	Certificates bool     // the token must have the authority's certificates
}

// ParseRequest reads a request in DER or BER, or says why an authority refuses it.
func ParseRequest(der []byte) (*Request, *Refusal) {
	malformed := &Refusal{BadDataFormat, "want an RFC 3161 request in DER, as openssl ts -query writes it"}
	input, q := cryptobyte.String(der), &Request{}
	var fields cryptobyte.String
	var version int64
	if len(der) > MaxRequestBytes {
		return nil, malformed
	}
	strict, ok := definite(&input)
	whole := cryptobyte.String(strict)
	if !ok || !input.Empty() || !whole.ReadASN1(&fields, tag.SEQUENCE) || !fields.ReadASN1Integer(&version) {
		return nil, malformed
	}
	if version != 1 {
		return nil, &Refusal{BadRequest, fmt.Sprintf("want version 1, got %d", version)}
	}
	var err error
	if q.Imprint, err = readImprint(&fields); errors.Is(err, ErrAlgorithm) {
		return nil, &Refusal{BadAlgorithm, err.Error()}
	} else if err != nil {
		return nil, &Refusal{BadDataFormat, err.Error()}
	}
	if fields.PeekASN1Tag(tag.OBJECT_IDENTIFIER) {
		var policy asn1.ObjectIdentifier
		if !fields.ReadASN1ObjectIdentifier(&policy) || !policy.Equal(oidPolicy) {
			return nil, &Refusal{UnacceptedPolicy, fmt.Sprintf("ask for no policy, or for %s", oidPolicy)}
		}
	}
	if fields.PeekASN1Tag(tag.INTEGER) {
		if q.Nonce = readNonce(&fields); q.Nonce == nil {
			return nil, malformed
		}
	}
	if fields.PeekASN1Tag(tag.BOOLEAN) {
		var value []byte
		if !fields.ReadASN1Bytes(&value, tag.BOOLEAN) || len(value) != 1 {
			return nil, malformed
		}
		q.Certificates = value[0] != 0 // LibreOffice 7 writes 01, where DER has ff
	}
	switch {
	case fields.PeekASN1Tag(field0):
		return nil, &Refusal{UnacceptedExtension, "send a request without extensions"}
	case !fields.Empty():
		return nil, malformed
	case q.Nonce != nil && q.Nonce.BitLen() > maxNonceBits:
		return nil, &Refusal{BadRequest, fmt.Sprintf("want a nonce of at most %d bits", maxNonceBits)}
	}
	return q, nil
}

// readNonce returns an INTEGER, or nil. A client that writes random bytes as they are sometimes has a
// needless first byte, which DER forbids.
func readNonce(fields *cryptobyte.String) *big.Int {
	var raw []byte
	if !fields.ReadASN1Bytes(&raw, tag.INTEGER) || len(raw) == 0 {
		return nil
	}
	n := new(big.Int).SetBytes(raw)
	if raw[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(raw))))
	}
	return n
}

// Info returns the TSTInfo that answers the request, in DER. The serial number comes from random
// bytes, so that the record of the result does not show which hash it has.
func (q *Request) Info(now time.Time, random [16]byte) []byte {
	random[0] &= 0x7f
	return encode(func(b *cryptobyte.Builder) {
		sequence(b, func(b *cryptobyte.Builder) {
			b.AddASN1Int64(1)
			b.AddASN1ObjectIdentifier(oidPolicy)
			b.AddBytes(q.Imprint.der)
			b.AddASN1BigInt(new(big.Int).SetBytes(random[:]))
			b.AddASN1GeneralizedTime(now.UTC())
			sequence(b, func(b *cryptobyte.Builder) { b.AddASN1Int64(1) }) // accurate to a second
			if q.Nonce != nil {
				b.AddASN1BigInt(q.Nonce)
			}
		})
	})
}

// Failure is a bit of PKIFailureInfo.
type Failure int

// The failures.
const (
	BadAlgorithm        Failure = 0
	BadRequest          Failure = 2
	BadDataFormat       Failure = 5
	TimeNotAvailable    Failure = 14
	UnacceptedPolicy    Failure = 15
	UnacceptedExtension Failure = 16
	SystemFailure       Failure = 25
)

// Refusal is why an authority gives no token.
type Refusal struct {
	Failure Failure
	Text    string
}

// Reply returns the TimeStampResp with the status "rejection".
func (r *Refusal) Reply() []byte {
	bits := make([]byte, 2+r.Failure/8) // the first byte counts the unused bits of the last
	bits[0], bits[len(bits)-1] = byte(7-r.Failure%8), 0x80>>(r.Failure%8)
	return encode(func(b *cryptobyte.Builder) {
		sequence(b, func(b *cryptobyte.Builder) {
			sequence(b, func(b *cryptobyte.Builder) {
				b.AddASN1Int64(2)
				sequence(b, func(b *cryptobyte.Builder) {
					b.AddASN1(tag.UTF8String, func(b *cryptobyte.Builder) { b.AddBytes([]byte(r.Text)) })
				})
				b.AddASN1(tag.BIT_STRING, func(b *cryptobyte.Builder) { b.AddBytes(bits) })
			})
		})
	})
}
