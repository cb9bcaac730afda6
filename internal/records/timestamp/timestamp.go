// Package timestamp reads and writes the messages of RFC 3161: requests, tokens and replies
// (protocol §9.9). It uses no network, disk or clock, and checks no signature.
package timestamp

import (
	"crypto"
	"crypto/sha256"
	_ "crypto/sha512" // for crypto.SHA384 and crypto.SHA512
	"encoding/asn1"
	"errors"
	"fmt"
	"time"

	"golang.org/x/crypto/cryptobyte"
	tag "golang.org/x/crypto/cryptobyte/asn1"
)

const (
	// InfoName is the name under which the TSTInfo of a token is recorded as a file.
	InfoName = "tstinfo.der"
	// Tolerance is how much later than the time of a token the ledger may date its record.
	Tolerance = 30 * time.Second
)

// The first two are below a GUID in the arc that Microsoft has set aside for those.
var (
	oidPolicy  = asn1.ObjectIdentifier{1, 2, 840, 113556, 1, 8000, 2554, 65077, 44993, 55100, 18618, 42577, 11649804, 198949, 1}
	oidReceipt = asn1.ObjectIdentifier{1, 2, 840, 113556, 1, 8000, 2554, 65077, 44993, 55100, 18618, 42577, 11649804, 198949, 2}

	oidSignedData    = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 2}
	oidInfo          = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 16, 1, 4}
	oidContentType   = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 3}
	oidMessageDigest = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 4}
	oidCertificateV2 = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 16, 2, 47}
	oidRSA           = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 1}
	oidECDSA         = asn1.ObjectIdentifier{1, 2, 840, 10045, 4, 3, 2} // with SHA-256

	oidHashes = map[crypto.Hash]asn1.ObjectIdentifier{
		crypto.SHA256: {2, 16, 840, 1, 101, 3, 4, 2, 1},
		crypto.SHA384: {2, 16, 840, 1, 101, 3, 4, 2, 2},
		crypto.SHA512: {2, 16, 840, 1, 101, 3, 4, 2, 3},
	}
)

// The tags [0] and [1] of constructed values.
var (
	field0 = tag.Tag(0).ContextSpecific().Constructed()
	field1 = tag.Tag(1).ContextSpecific().Constructed()
)

// Imprint is the hash of the data that a time-stamp is for.
type Imprint struct {
	Hash   crypto.Hash // SHA-256, SHA-384 or SHA-512
	Digest []byte

	der []byte // as the client wrote it, because some clients compare bytes
}

// ErrAlgorithm means that an imprint has a hash function that this package does not accept.
var ErrAlgorithm = errors.New("want the hash function SHA-256, SHA-384 or SHA-512")

func readImprint(s *cryptobyte.String) (m Imprint, err error) {
	var whole, fields, algorithm cryptobyte.String
	var oid asn1.ObjectIdentifier
	ok := s.ReadASN1Element(&whole, tag.SEQUENCE)
	m.der = whole
	ok = ok && whole.ReadASN1(&fields, tag.SEQUENCE) && fields.ReadASN1(&algorithm, tag.SEQUENCE) && algorithm.ReadASN1ObjectIdentifier(&oid) &&
		fields.ReadASN1Bytes(&m.Digest, tag.OCTET_STRING) && fields.Empty()
	if !ok {
		return m, errors.New("its hash is malformed")
	}
	for hash, known := range oidHashes {
		if known.Equal(oid) {
			m.Hash = hash
		}
	}
	switch {
	case m.Hash == 0:
		return m, fmt.Errorf("%w, got %.60s", ErrAlgorithm, oid)
	case !algorithm.Empty() && string(algorithm) != string(asn1.NullBytes):
		return m, fmt.Errorf("%w, without parameters", ErrAlgorithm)
	case len(m.Digest) != m.Hash.Size():
		return m, fmt.Errorf("a hash of %s has %d bytes, got %d", m.Hash, m.Hash.Size(), len(m.Digest))
	}
	return m, nil
}

func sequence(b *cryptobyte.Builder, fields cryptobyte.BuilderContinuation) {
	b.AddASN1(tag.SEQUENCE, fields)
}

// encode returns the DER that write adds. This package gives it only values that have one.
func encode(write cryptobyte.BuilderContinuation) []byte {
	var b cryptobyte.Builder
	write(&b)
	return b.BytesOrPanic()
}

func digest(data []byte) []byte {
	sum := sha256.Sum256(data)
	return sum[:]
}
