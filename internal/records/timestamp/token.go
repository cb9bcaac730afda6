package timestamp

import (
	"encoding/asn1"
	"errors"
	"fmt"
	"time"

	"golang.org/x/crypto/cryptobyte"
	tag "golang.org/x/crypto/cryptobyte/asn1"
)

// Token is what a time-stamp says. Anybody can make one, so only the record of Info proves it.
type Token struct {
	Info    []byte // the TSTInfo in DER
	Imprint Imprint
	Time    time.Time
	Receipt []byte // nil if the token carries none
}

// ErrNoToken means that a message is well-formed, but is a request or a refusal.
var ErrNoToken = errors.New("it has no token")

// StartBytes is how many bytes Begins needs.
const StartBytes = 3

// Begins reports whether a file with these first bytes is meant for Parse. It is if it begins with a
// long SEQUENCE, with one that has a SEQUENCE or an OID first, or like a request, which Parse then names.
func Begins(start []byte) bool {
	return len(start) >= StartBytes && tag.Tag(start[0]) == tag.SEQUENCE &&
		(start[1] >= 0x80 || tag.Tag(start[2]) == tag.SEQUENCE || tag.Tag(start[2]) == tag.OBJECT_IDENTIFIER || tag.Tag(start[2]) == tag.INTEGER)
}

// Parse reads a token, or the reply that has one, in DER. Zeros may follow. The result refers to der.
func Parse(der []byte) (*Token, error) {
	der, ok := withoutPadding(der)
	input := cryptobyte.String(der)
	var content, explicit cryptobyte.String
	if !ok || !input.ReadASN1(&content, tag.SEQUENCE) {
		return nil, ErrDamaged
	}
	if isRequest(der) {
		return nil, fmt.Errorf("%w, because it is the request for a time-stamp: pass the authority's reply to it", ErrNoToken)
	}
	if reply := content; reply.PeekASN1Tag(tag.SEQUENCE) {
		if err := readStatus(&reply); err != nil {
			return nil, err
		}
		if !reply.ReadASN1(&content, tag.SEQUENCE) || !reply.Empty() {
			return nil, ErrDamaged
		}
	}
	t := &Token{}
	encapsulated, signers, ok := readSignedData(content)
	ok = ok && readOID(&encapsulated, oidInfo) && encapsulated.ReadASN1(&explicit, field0) &&
		explicit.ReadASN1Bytes(&t.Info, tag.OCTET_STRING) && t.readReceipt(signers)
	if !ok {
		return nil, ErrDamaged
	}
	if err := t.readInfo(); errors.Is(err, ErrAlgorithm) && t.Receipt != nil { // our authority issues no such token
		return nil, ErrDamaged
	} else if err != nil {
		return nil, err
	}
	return t, nil
}

// isRequest also accepts a request that only other authorities would grant.
func isRequest(der []byte) bool {
	_, why := ParseRequest(der)
	return why == nil || why.Failure == BadAlgorithm || why.Failure == UnacceptedPolicy || why.Failure == UnacceptedExtension
}

// readStatus returns an error unless a reply grants a token.
func readStatus(reply *cryptobyte.String) error {
	var fields, texts, text cryptobyte.String
	var status int64
	if !reply.ReadASN1(&fields, tag.SEQUENCE) || !fields.ReadASN1Integer(&status) {
		return ErrDamaged
	}
	if status == 0 || status == 1 {
		return nil
	}
	if !reply.Empty() { // a refusal never has a token
		return ErrDamaged
	}
	if fields.ReadASN1(&texts, tag.SEQUENCE) && texts.ReadASN1(&text, tag.UTF8String) {
		return fmt.Errorf("%w, because the authority has refused the request, and says %.300q", ErrNoToken, string(text))
	}
	return fmt.Errorf("%w, because the authority has refused the request", ErrNoToken)
}

func readOID(s *cryptobyte.String, want asn1.ObjectIdentifier) bool {
	var got asn1.ObjectIdentifier
	return s.ReadASN1ObjectIdentifier(&got) && got.Equal(want)
}

// readSignedData reads the fields of a ContentInfo with SignedData.
func readSignedData(content cryptobyte.String) (encapsulated, signers cryptobyte.String, ok bool) {
	var explicit, signedData cryptobyte.String
	ok = readOID(&content, oidSignedData) && content.ReadASN1(&explicit, field0) && explicit.ReadASN1(&signedData, tag.SEQUENCE) &&
		signedData.SkipASN1(tag.INTEGER) && signedData.SkipASN1(tag.SET) && signedData.ReadASN1(&encapsulated, tag.SEQUENCE) &&
		signedData.SkipOptionalASN1(field0) && signedData.SkipOptionalASN1(field1) && signedData.ReadASN1(&signers, tag.SET)
	return encapsulated, signers, ok
}

// readSigner reads the next SignerInfo, and returns its signature value and unsigned attributes.
func readSigner(signers *cryptobyte.String) (signature []byte, unsigned cryptobyte.String, ok bool) {
	var signer, id cryptobyte.String
	ok = signers.ReadASN1(&signer, tag.SEQUENCE) && signer.SkipASN1(tag.INTEGER) && signer.ReadAnyASN1(&id, nil) &&
		signer.SkipASN1(tag.SEQUENCE) && signer.SkipOptionalASN1(field0) && signer.SkipASN1(tag.SEQUENCE) &&
		signer.ReadASN1Bytes(&signature, tag.OCTET_STRING) && signer.ReadOptionalASN1(&unsigned, nil, field1)
	return signature, unsigned, ok
}

// readReceipt looks for the receipt among the unsigned attributes of the first signer.
func (t *Token) readReceipt(signers cryptobyte.String) bool {
	_, unsigned, ok := readSigner(&signers)
	for ok && !unsigned.Empty() {
		var fields, values cryptobyte.String
		if ok = unsigned.ReadASN1(&fields, tag.SEQUENCE); ok && readOID(&fields, oidReceipt) {
			return fields.ReadASN1(&values, tag.SET) && values.ReadASN1Bytes(&t.Receipt, tag.OCTET_STRING)
		}
	}
	return ok
}

func (t *Token) readInfo() (err error) {
	input := cryptobyte.String(t.Info)
	var fields, genTime cryptobyte.String
	var version int64
	if !input.ReadASN1(&fields, tag.SEQUENCE) || !input.Empty() || !fields.ReadASN1Integer(&version) || version != 1 || !fields.SkipASN1(tag.OBJECT_IDENTIFIER) {
		return ErrDamaged
	}
	if t.Imprint, err = readImprint(&fields); err != nil {
		return err
	}
	if !fields.SkipASN1(tag.INTEGER) || !fields.ReadASN1(&genTime, tag.GeneralizedTime) {
		return ErrDamaged
	}
	if t.Time, err = time.Parse("20060102150405Z", string(genTime)); err != nil { // which takes a fraction too
		return ErrDamaged
	}
	return nil
}
