package timestamp

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"encoding/asn1"
	"io"
	"math/big"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	tag "golang.org/x/crypto/cryptobyte/asn1"
)

// Signer signs tokens.
type Signer struct {
	Key    crypto.Signer // RSA or ECDSA
	Chain  [][]byte      // certificates in DER; the first is that of Key
	Issuer []byte        // of that certificate, in DER
	Serial *big.Int      // of that certificate
}

// Reply returns the TimeStampResp with the token for a TSTInfo. A receipt that is not nil becomes an
// unsigned attribute.
func (s *Signer) Reply(random io.Reader, info []byte, certificates bool, receipt []byte) ([]byte, error) {
	signed := s.signedAttributes(info)
	signature, err := s.Key.Sign(random, digest(encode(func(b *cryptobyte.Builder) { addSet(b, tag.SET, signed) })), crypto.SHA256)
	if err != nil {
		return nil, err
	}
	signedData := func(b *cryptobyte.Builder) {
		b.AddASN1Int64(3)
		b.AddASN1(tag.SET, addSHA256)
		sequence(b, func(b *cryptobyte.Builder) {
			b.AddASN1ObjectIdentifier(oidInfo)
			b.AddASN1(field0, func(b *cryptobyte.Builder) { b.AddASN1OctetString(info) })
		})
		if certificates { // in the order of the chain, because some clients take the first for the signer's
			b.AddASN1(field0, func(b *cryptobyte.Builder) { b.AddBytes(slices.Concat(s.Chain...)) })
		}
		b.AddASN1(tag.SET, func(b *cryptobyte.Builder) { s.addSignerInfo(b, signed, signature, receipt) })
	}
	return encode(func(b *cryptobyte.Builder) {
		sequence(b, func(b *cryptobyte.Builder) {
			sequence(b, func(b *cryptobyte.Builder) { b.AddASN1Int64(0) }) // granted
			sequence(b, func(b *cryptobyte.Builder) {
				b.AddASN1ObjectIdentifier(oidSignedData)
				b.AddASN1(field0, func(b *cryptobyte.Builder) { sequence(b, signedData) })
			})
		})
	}), nil
}

// signedAttributes names only the signer's own certificate, because OpenSSL fails with more.
func (s *Signer) signedAttributes(info []byte) [][]byte {
	return [][]byte{
		attribute(oidContentType, func(b *cryptobyte.Builder) { b.AddASN1ObjectIdentifier(oidInfo) }),
		attribute(oidMessageDigest, func(b *cryptobyte.Builder) { b.AddASN1OctetString(digest(info)) }),
		attribute(oidCertificateV2, func(b *cryptobyte.Builder) {
			sequence(b, func(b *cryptobyte.Builder) { // SigningCertificateV2
				sequence(b, func(b *cryptobyte.Builder) { // its list
					sequence(b, func(b *cryptobyte.Builder) { b.AddASN1OctetString(digest(s.Chain[0])) })
				})
			})
		}),
	}
}

func (s *Signer) addSignerInfo(b *cryptobyte.Builder, signed [][]byte, signature, receipt []byte) {
	sequence(b, func(b *cryptobyte.Builder) {
		b.AddASN1Int64(1)
		sequence(b, func(b *cryptobyte.Builder) {
			b.AddBytes(s.Issuer)
			b.AddASN1BigInt(s.Serial)
		})
		addSHA256(b)
		addSet(b, field0, signed)
		sequence(b, func(b *cryptobyte.Builder) {
			if _, isRSA := s.Key.Public().(*rsa.PublicKey); isRSA {
				b.AddASN1ObjectIdentifier(oidRSA)
				b.AddASN1NULL()
			} else {
				b.AddASN1ObjectIdentifier(oidECDSA)
			}
		})
		b.AddASN1OctetString(signature)
		if receipt != nil {
			addSet(b, field1, [][]byte{attribute(oidReceipt, func(b *cryptobyte.Builder) { b.AddASN1OctetString(receipt) })})
		}
	})
}

func addSHA256(b *cryptobyte.Builder) {
	sequence(b, func(b *cryptobyte.Builder) {
		b.AddASN1ObjectIdentifier(oidHashes[crypto.SHA256])
		b.AddASN1NULL()
	})
}

func attribute(oid asn1.ObjectIdentifier, value cryptobyte.BuilderContinuation) []byte {
	return encode(func(b *cryptobyte.Builder) {
		sequence(b, func(b *cryptobyte.Builder) {
			b.AddASN1ObjectIdentifier(oid)
			b.AddASN1(tag.SET, value)
		})
	})
}

// addSet adds the members of a SET OF in the order that DER demands.
func addSet(b *cryptobyte.Builder, as tag.Tag, members [][]byte) {
	sorted := slices.SortedFunc(slices.Values(members), bytes.Compare)
	b.AddASN1(as, func(b *cryptobyte.Builder) { b.AddBytes(slices.Concat(sorted...)) })
}
