// Package tsatest makes requests for tests of the time-stamp authority.
package tsatest

import (
	"crypto"
	"crypto/x509/pkix"
	"encoding/asn1"
)

// Query returns the request for a text.
func Query(hash crypto.Hash, text string) []byte {
	type imprint struct {
		Algorithm pkix.AlgorithmIdentifier
		Digest    []byte
	}
	sum := hash.New()
	sum.Write([]byte(text))
	oid := asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, int(hash-crypto.SHA256) + 1}
	der, _ := asn1.Marshal(struct {
		Version int
		Imprint imprint
	}{1, imprint{pkix.AlgorithmIdentifier{Algorithm: oid}, sum.Sum(nil)}}) // These types always encode.
	return der
}
