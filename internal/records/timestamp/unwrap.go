package timestamp

import (
	"bytes"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	tag "golang.org/x/crypto/cryptobyte/asn1"
)

const (
	// HeadBytes is how many bytes Looks needs.
	HeadBytes = 512

	// MaxWrappedBytes limits what Unwrap reads. A signature may have the signed file inside.
	MaxWrappedBytes = 64 << 20
)

// The errors of Unwrap.
var (
	// ErrDamaged means that the bytes are no time-stamp in a known form. Parse returns it too.
	ErrDamaged = errors.New("it is no RFC 3161 token or reply, or it was cut off or changed")
	// ErrNoTimeStamp means that a signature is well-formed, and has no RFC 3161 time-stamp.
	ErrNoTimeStamp = errors.New("it is a CMS signature without an RFC 3161 time-stamp")
)

// The unsigned attributes of a signature that lead to a token.
var (
	oidSignatureToken    = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 16, 2, 14} // RFC 3161, appendix A
	oidAuthenticodeToken = asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 311, 3, 3, 1}
	oidNestedSignature   = asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 311, 2, 4, 1}
)

// Unwrapped is a time-stamp without the form in which a tool has handed it over.
type Unwrapped struct {
	// DER is what Parse reads. It may also be a refusal or a request, which Parse then names.
	DER []byte
	// Signature is nil unless the token was inside a CMS signature. It is then the signature value,
	// and the token is for these bytes, not for the signed document. Nothing here verifies that value.
	Signature []byte
	// Others counts the further tokens in that signature.
	Others int
}

// Looks reports whether a file is meant for Unwrap, given its first HeadBytes bytes, or all of a
// shorter file. It is false for JSON and HTML.
func Looks(head []byte) bool {
	head = head[:min(len(head), HeadBytes)]
	if Begins(withoutWindowsHeader(head)) {
		return true
	}
	// Words can pass for base64, so a text must also have the first field of a token, reply or request.
	start, _ := decodeText(head)
	input := cryptobyte.String(start)
	if kind, ok := skipHeader(&input); !ok || kind != tag.SEQUENCE {
		return false
	}
	if token := input; readOID(&token, oidSignedData) {
		return true
	}
	if len(input) > 0 && tag.Tag(input[0]) == tag.SEQUENCE {
		skipHeader(&input) // to the status of a reply
	}
	return bytes.HasPrefix(input, []byte{byte(tag.INTEGER), 1})
}

// skipHeader passes over a tag and a length, although the content may not follow in full.
func skipHeader(input *cryptobyte.String) (kind tag.Tag, ok bool) {
	var first, length uint8
	ok = input.ReadUint8(&first) && input.ReadUint8(&length) && (length < 0x80 || input.Skip(int(length&0x7f)))
	return tag.Tag(first), ok
}

// withoutWindowsHeader drops the WIN_CERTIFICATE header, which precedes the signature of a Windows program.
func withoutWindowsHeader(data []byte) []byte {
	if len(data) > 8 && string(data[4:8]) == "\x00\x02\x02\x00" && Begins(data[8:]) {
		return data[8:]
	}
	return data
}

// Unwrap finds the time-stamp in a token, a reply or a CMS signature. Each may be in DER, BER, PEM,
// base64 or hex, and may be padded with zeros. Of several tokens in a signature, it takes the first
// that has this project's policy, or else the first. The error matches ErrNoTimeStamp or ErrDamaged.
func Unwrap(data []byte) (Unwrapped, error) {
	if len(data) > MaxWrappedBytes {
		return Unwrapped{}, fmt.Errorf("%w: want at most %d bytes", ErrDamaged, MaxWrappedBytes)
	}
	data = withoutWindowsHeader(data)
	if !Begins(data) {
		var whole bool
		if data, whole = decodeText(data); !whole {
			return Unwrapped{}, ErrDamaged
		}
	}
	if der, ok := withoutPadding(data); ok && isMessage(der) { // so damage in the parts that Parse skips does no harm
		return Unwrapped{DER: der}, nil
	}
	input := cryptobyte.String(data)
	der, ok := definite(&input)
	if !ok || !isPadding(input) {
		return Unwrapped{}, ErrDamaged
	}
	if isMessage(der) {
		return Unwrapped{DER: der}, nil
	}
	return fromSignature(der)
}

// isMessage reports whether Parse accepts der, or has more to say about it than that it is damaged.
func isMessage(der []byte) bool {
	_, err := Parse(der)
	return !errors.Is(err, ErrDamaged)
}

// withoutPadding returns the SEQUENCE in DER with which data begins, if only padding follows.
func withoutPadding(data []byte) (der []byte, ok bool) {
	input := cryptobyte.String(data)
	var element cryptobyte.String
	ok = input.ReadASN1Element(&element, tag.SEQUENCE) && isPadding(input)
	return element, ok
}

// isPadding is true of the zeros that fill the signature field of a PDF.
func isPadding(rest []byte) bool { return len(bytes.TrimLeft(rest, "\x00")) == 0 }

func fromSignature(der []byte) (Unwrapped, error) {
	found, ok := appendTokens(nil, der)
	switch {
	case !ok:
		return Unwrapped{}, ErrDamaged
	case len(found) == 0:
		return Unwrapped{}, ErrNoTimeStamp
	}
	chosen := found[max(0, slices.IndexFunc(found, func(u Unwrapped) bool { return hasOurPolicy(u.DER) }))]
	if !isMessage(chosen.DER) {
		return Unwrapped{}, ErrDamaged
	}
	chosen.Others = len(found) - 1
	return chosen, nil
}

func hasOurPolicy(der []byte) bool {
	token, err := Parse(der)
	if err != nil {
		return false
	}
	info := cryptobyte.String(token.Info)
	var fields cryptobyte.String
	return info.ReadASN1(&fields, tag.SEQUENCE) && fields.SkipASN1(tag.INTEGER) && readOID(&fields, oidPolicy)
}

// appendTokens appends the tokens of all signers of a signature, and of the signatures nested in it.
// The signature has passed definite, which limits the depth.
func appendTokens(found []Unwrapped, signature cryptobyte.String) (_ []Unwrapped, ok bool) {
	var content cryptobyte.String
	if !signature.ReadASN1(&content, tag.SEQUENCE) {
		return nil, false
	}
	encapsulated, signers, ok := readSignedData(content)
	if !ok || readOID(&encapsulated, oidInfo) { // a token that Parse has refused
		return nil, false
	}
	for ok && !signers.Empty() {
		var value []byte
		var unsigned cryptobyte.String
		value, unsigned, ok = readSigner(&signers)
		for ok && !unsigned.Empty() {
			found, ok = appendAttribute(found, &unsigned, value)
		}
	}
	return found, ok
}

// appendAttribute reads one unsigned attribute of the signer with a signature value, and appends its tokens.
func appendAttribute(found []Unwrapped, unsigned *cryptobyte.String, signature []byte) (_ []Unwrapped, ok bool) {
	var fields, values, value cryptobyte.String
	var oid asn1.ObjectIdentifier
	ok = unsigned.ReadASN1(&fields, tag.SEQUENCE) && fields.ReadASN1ObjectIdentifier(&oid) && fields.ReadASN1(&values, tag.SET)
	for ok && !values.Empty() {
		ok = values.ReadAnyASN1Element(&value, nil)
		switch {
		case !ok:
		case oid.Equal(oidSignatureToken), oid.Equal(oidAuthenticodeToken):
			found = append(found, Unwrapped{DER: value, Signature: signature})
		case oid.Equal(oidNestedSignature):
			found, ok = appendTokens(found, value)
		}
	}
	return found, ok
}
