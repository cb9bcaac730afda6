package timestamp

import (
	"bytes"
	"encoding/asn1"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/cryptobyte"
	tag "golang.org/x/crypto/cryptobyte/asn1"
)

var signatureValue = []byte("the value of the signature")

func token(t testing.TB) []byte {
	var parts struct{ Status, Token asn1.RawValue }
	if _, err := asn1.Unmarshal(reply(t, []byte("{}")), &parts); err != nil {
		t.Fatal(err)
	}
	return parts.Token.FullBytes
}

// signature returns a detached CMS signature with unsigned attributes. If streamed is set, its outer
// lengths are open, as NSS writes them.
func signature(streamed bool, unsigned ...[]byte) []byte {
	wrap := func(kind tag.Tag, members ...[]byte) []byte {
		if streamed {
			return slices.Concat([]byte{byte(kind), 0x80}, slices.Concat(members...), []byte{0, 0})
		}
		return appendValue(nil, kind, slices.Concat(members...))
	}
	oid := func(id asn1.ObjectIdentifier) []byte {
		return encode(func(b *cryptobyte.Builder) { b.AddASN1ObjectIdentifier(id) })
	}
	one, value := []byte{2, 1, 1}, appendValue(nil, tag.OCTET_STRING, signatureValue)
	if streamed {
		value = wrap(tag.OCTET_STRING.Constructed(), appendValue(nil, tag.OCTET_STRING, signatureValue[:5]), appendValue(nil, tag.OCTET_STRING, signatureValue[5:]))
	}
	signer := slices.Concat(one, request(), request(), request(), value)
	if len(unsigned) > 0 {
		signer = append(signer, wrap(field1, unsigned...)...)
	}
	data := wrap(tag.SEQUENCE, oid(asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 1}))
	return wrap(tag.SEQUENCE, oid(oidSignedData), wrap(field0, wrap(tag.SEQUENCE, one, wrap(tag.SET), data, wrap(tag.SET, wrap(tag.SEQUENCE, signer)))))
}

func attributeWith(oid asn1.ObjectIdentifier, value []byte) []byte {
	return attribute(oid, func(b *cryptobyte.Builder) { b.AddBytes(value) })
}

// forms returns the ways in which tools hand over the bytes.
func forms(der []byte) map[string][]byte {
	padded := append(slices.Clone(der), make([]byte, 3000)...)
	armoured := string(pem.EncodeToMemory(&pem.Block{Type: "PKCS7", Bytes: der}))
	lines := strings.Join(strings.Split(armoured, "\n")[1:strings.Count(armoured, "\n")-1], "\r\n") + "\r\n"
	return map[string][]byte{
		"binary":                  der,
		"padded":                  padded,
		"WIN_CERTIFICATE":         append([]byte{1, 2, 0, 0, 0, 2, 2, 0}, padded...),
		"PEM":                     []byte(armoured),
		"PEM from Windows":        []byte("\ufeff" + strings.ReplaceAll(armoured, "\n", "\r\n")),
		"PEM after a text":        []byte("Status: Granted.\n\n" + armoured),
		"PEM after a certificate": append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: request()}), armoured...),
		"base64":                  []byte(base64.StdEncoding.EncodeToString(der)),
		"base64 of padded":        []byte(base64.StdEncoding.EncodeToString(padded) + "\n"),
		"base64 for URLs":         []byte(base64.RawURLEncoding.EncodeToString(der)),
		"base64 in lines":         []byte("\ufeff\r\n" + lines),
		"base64 in UTF-16":        []byte("\xff\xfe" + strings.Join(strings.Split(lines, ""), "\x00") + "\x00"),
		"hex":                     []byte(hex.EncodeToString(der) + "\n"),
		"hex of a PDF":            []byte("<" + strings.ToUpper(hex.EncodeToString(padded)) + ">"),
	}
}

func TestTimeStampIsFoundInEveryForm(t *testing.T) {
	ours, whole := token(t), reply(t, nil)
	foreign := bytes.Replace(ours, []byte{0x2a, 0x86, 0x48, 0x86, 0xf7, 0x14}, []byte{0x2a, 0x86, 0x48, 0x86, 0xf7, 0x15}, 1)
	stamp, inside := attributeWith(oidSignatureToken, ours), Unwrapped{DER: ours, Signature: signatureValue}
	refusal := (&Refusal{SystemFailure, "busy"}).Reply()
	for name, c := range map[string]struct {
		der  []byte
		want Unwrapped
	}{
		"token":              {ours, Unwrapped{DER: ours}},
		"reply":              {whole, Unwrapped{DER: whole}},
		"refusal":            {refusal, Unwrapped{DER: refusal}},
		"request":            {request("020101", imprint), Unwrapped{DER: request("020101", imprint)}},
		"signature":          {signature(false, attributeWith(oidReceipt, request()), stamp), inside},
		"streamed signature": {signature(true, stamp), inside},
		"Authenticode":       {signature(false, attributeWith(oidAuthenticodeToken, ours)), inside},
		"nested signature":   {signature(false, attributeWith(oidNestedSignature, signature(false, stamp))), inside},
		"two authorities":    {signature(false, attributeWith(oidSignatureToken, foreign), stamp), Unwrapped{ours, signatureValue, 1}},
	} {
		for form, data := range forms(c.der) {
			got, err := Unwrap(data)
			if err != nil || !Looks(data) || !bytes.Equal(got.DER, c.want.DER) || !bytes.Equal(got.Signature, c.want.Signature) || got.Others != c.want.Others {
				t.Errorf("%s as %s: got %v, %q, %d, %v", name, form, Looks(data), got.Signature, got.Others, err)
			}
		}
	}
}

func TestSignatureWithoutTimeStampIsNoDamage(t *testing.T) {
	for _, streamed := range []bool{false, true} {
		for form, data := range forms(signature(streamed)) {
			if _, err := Unwrap(data); !errors.Is(err, ErrNoTimeStamp) || errors.Is(err, ErrDamaged) || !Looks(data) {
				t.Errorf("%s: got %v", form, err)
			}
		}
	}
}

func TestDamageIsNamed(t *testing.T) {
	ours := token(t)
	damaged := [][]byte{
		append(slices.Clone(ours), 0, 0, 1),
		signature(false, attributeWith(oidSignatureToken, request("0400"))),
		bytes.Repeat([]byte{0x30, 0x80}, 100_000),
		[]byte(base64.StdEncoding.EncodeToString(ours) + "!"),
		bytes.Replace(ours, []byte("20260301"), []byte("20261301"), 1),
	}
	for _, der := range [][]byte{ours, signature(true, attributeWith(oidSignatureToken, ours))} {
		for end := range der {
			damaged = append(damaged, der[:end])
		}
	}
	for _, data := range damaged {
		if _, err := Unwrap(data); !errors.Is(err, ErrDamaged) {
			t.Fatalf("%.40x of %d bytes: got %v", data, len(data), err)
		}
	}
}

func TestOtherFilesDoNotLookLikeTimeStamps(t *testing.T) {
	armoured := string(forms(token(t))["PEM"])
	for _, text := range []string{
		"", "0", "{}", "\ufeff {\"text\":\"" + armoured + "\"}", "[\"" + armoured, "<!doctype html><pre>\n" + armoured, "\xff\xfe{\x00}\x00",
		"MINUTES of the meeting", "3082", "30 March", "%PDF-1.7", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: request("020101")})),
	} {
		if Looks([]byte(text)) {
			t.Errorf("%.40q looks like one", text)
		}
	}
}

func TestParseIgnoresPadding(t *testing.T) {
	if _, err := Parse(forms(token(t))["padded"]); err != nil {
		t.Error(err)
	}
}

func TestEveryByteButZeroAsksForCertificates(t *testing.T) {
	for value, want := range map[string]bool{"00": false, "01": true, "ff": true} {
		if q, why := ParseRequest(request("020101", imprint, nonce, "0101"+value)); why != nil || q.Certificates != want {
			t.Errorf("%s: got %+v, %v", value, q, why)
		}
	}
}

func FuzzUnwrap(f *testing.F) {
	stamp := attributeWith(oidSignatureToken, token(f))
	f.Add(signature(false, attributeWith(oidNestedSignature, signature(false, stamp))))
	for _, data := range forms(signature(true, stamp)) {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if Looks(data) && bytes.HasPrefix(data, []byte(`{"`)) {
			t.Fatal("JSON looks like a time-stamp")
		}
		got, err := Unwrap(data)
		if err != nil {
			if errors.Is(err, ErrDamaged) == errors.Is(err, ErrNoTimeStamp) {
				t.Fatalf("got %v", err)
			}
			return
		}
		if again, err := Unwrap(got.DER); err != nil || !bytes.Equal(again.DER, got.DER) || again.Signature != nil {
			t.Fatalf("the result is still wrapped: %v", err)
		}
	})
}
