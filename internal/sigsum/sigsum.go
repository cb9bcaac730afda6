// Package sigsum checks many Ed25519 signatures of few senders at once.
//
// A signature (R, s) by the key A is valid if 8(R + kA − sB) = 0, where k is the hash of R, A and
// the message (protocol §5). Many are checked at once by adding these equations, each times a random
// number z of 128 bits. The library multiplies A once for each signature. Sum does so once
// for each sender, which halves the time if a sender has many.
package sigsum

import (
	"crypto/sha512"
	"io"

	"github.com/oasisprotocol/curve25519-voi/curve"
	"github.com/oasisprotocol/curve25519-voi/curve/scalar"
)

// Sender is the address of a key.
type Sender interface {
	comparable
	Key() ([]byte, error)
}

// Sum is a sum of equations of signatures. It only ever accepts: if it does not come out as 0, the
// library decides.
type Sum[S Sender] struct {
	points  []curve.EdwardsPoint // each R, and each sender's A
	factors []scalar.Scalar      // of points
	base    scalar.Scalar        // the sum of all zs
	senders map[S]summedKey
	random  []byte // for the zs that are still to come
	hashed  []byte // to be reused
}

type summedKey struct {
	key []byte
	at  int // in points
}

const randomFactorBytes = 16

// New returns an empty sum with space for so many signatures and senders. Nobody may be able to
// predict random, and it must never fail, like rand.Reader.
func New[S Sender](signatures, senders int, random io.Reader) *Sum[S] {
	s := &Sum[S]{
		points: make([]curve.EdwardsPoint, 0, signatures+senders+1), factors: make([]scalar.Scalar, 0, signatures+senders+1),
		senders: make(map[S]summedKey, senders), random: make([]byte, signatures*randomFactorBytes),
	}
	_, _ = io.ReadFull(random, s.random)
	return s
}

// Add adds the equation of a signature. If it returns false, the signature is invalid and the sum useless.
func (s *Sum[S]) Add(from S, signature *[64]byte, message []byte) bool {
	sender, known := s.senders[from]
	if !known {
		key, err := from.Key()
		if sender = (summedKey{key, len(s.points)}); err != nil || !s.addPoint(key, scalar.Scalar{}) {
			return false
		}
		s.senders[from] = sender
	}
	var z, k, response scalar.Scalar
	var wide [scalar.ScalarSize]byte
	s.random = s.random[copy(wide[:randomFactorBytes], s.random):]
	s.hashed = append(append(append(s.hashed[:0], signature[:32]...), sender.key...), message...)
	hash := sha512.Sum512(s.hashed)
	_, _ = z.SetBits(wide[:])              // the size is right
	_, _ = k.SetBytesModOrderWide(hash[:]) // likewise
	if _, err := response.SetCanonicalBytes(signature[32:]); err != nil {
		return false
	}
	s.base.Add(&s.base, response.Mul(&response, &z))
	s.factors[sender.at].Add(&s.factors[sender.at], k.Mul(&k, &z))
	return s.addPoint(signature[:32], z)
}

func (s *Sum[S]) addPoint(compressed []byte, factor scalar.Scalar) bool {
	y := curve.CompressedEdwardsY(compressed)
	s.points, s.factors = append(s.points, curve.EdwardsPoint{}), append(s.factors, factor)
	_, err := s.points[len(s.points)-1].SetCompressedY(&y)
	return err == nil
}

// IsZero reports whether all signatures are valid. Call it once.
func (s *Sum[S]) IsZero() bool {
	s.points, s.factors = append(s.points, *curve.ED25519_BASEPOINT_POINT), append(s.factors, *s.base.Neg(&s.base))
	points, factors := make([]*curve.EdwardsPoint, len(s.points)), make([]*scalar.Scalar, len(s.points))
	for i := range points {
		points[i], factors[i] = &s.points[i], &s.factors[i]
	}
	return new(curve.EdwardsPoint).MultiscalarMulVartime(factors, points).IsSmallOrder()
}
