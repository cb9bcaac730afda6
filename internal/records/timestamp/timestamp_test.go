package timestamp

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/asn1"
	"encoding/hex"
	"math/big"
	"strings"
	"testing"
	"time"
)

const (
	sha256ID = "300d06096086480165030402010500"
	imprint  = "3031" + sha256ID + "0420" + "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
	nonce    = "020900f1e2d3c4b5a69788"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// request returns a SEQUENCE of fields in hex.
func request(fields ...string) []byte {
	raw, _ := hex.DecodeString(strings.Join(fields, ""))
	der, _ := asn1.Marshal(asn1.RawValue{Tag: asn1.TagSequence, IsCompound: true, Bytes: raw})
	return der
}

func newSigner(t testing.TB) *Signer {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return &Signer{Key: key, Chain: [][]byte{request("0403636572")}, Issuer: request(), Serial: big.NewInt(7)}
}

func reply(t testing.TB, receipt []byte) []byte {
	q, why := ParseRequest(request("020101", imprint, nonce, "0101ff"))
	if why != nil {
		t.Fatal(why)
	}
	der, err := newSigner(t).Reply(rand.Reader, q.Info(noon, [16]byte{0xff, 1}), q.Certificates, receipt)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func TestBadRequestsGetTheirFailureBit(t *testing.T) {
	for name, c := range map[string]struct {
		der  []byte
		want Failure
	}{
		"empty":          {nil, BadDataFormat},
		"text":           {[]byte("MIIB"), BadDataFormat},
		"trailing bytes": {append(request("020101", imprint), 0), BadDataFormat},
		"unknown field":  {request("020101", imprint, "0400"), BadDataFormat},
		"version 2":      {request("020102", imprint), BadRequest},
		"SHA-1":          {request("020101", "3021300906052b0e03021a05000414"+strings.Repeat("00", 20)), BadAlgorithm},
		"short digest":   {request("020101", "3012"+sha256ID+"040100"), BadDataFormat},
		"long nonce":     {request("020101", imprint, "0241"+strings.Repeat("11", 65)), BadRequest},
		"other policy":   {request("020101", imprint, "06032a0304"), UnacceptedPolicy},
		"extension":      {request("020101", imprint, "a000"), UnacceptedExtension},
	} {
		_, why := ParseRequest(c.der)
		if why == nil {
			t.Fatalf("%s: it was accepted", name)
		}
		var got struct {
			Info struct {
				Status  int
				Texts   []string
				Failure asn1.BitString
			}
		}
		_, err := asn1.Unmarshal(why.Reply(), &got)
		if f := got.Info.Failure; err != nil || got.Info.Status != 2 || f.BitLength != int(c.want)+1 || f.At(int(c.want)) != 1 {
			t.Errorf("%s: want failure %d, got %+v, %v", name, c.want, got, err)
		}
		if _, err := Parse(why.Reply()); err == nil || !strings.Contains(err.Error(), why.Text) || !Begins(why.Reply()) {
			t.Errorf("%s: want the reason of the refusal, got %v", name, err)
		}
	}
}

func TestRequestMayNameOurPolicy(t *testing.T) {
	policy, _ := asn1.Marshal(oidPolicy)
	if q, why := ParseRequest(request("020101", imprint, hex.EncodeToString(policy))); why != nil || q.Nonce != nil || q.Certificates {
		t.Errorf("got %+v, %v", q, why)
	}
}

func TestRequestInPlaceOfItsReplyIsNamed(t *testing.T) {
	der := request("020101", imprint, nonce, "0101ff")
	if _, err := Parse(der); !Begins(der) || err == nil || !strings.Contains(err.Error(), "the request for a time-stamp") {
		t.Errorf("got %v, %v", Begins(der), err)
	}
}

func TestReplyAndTokenSayWhatWasAsked(t *testing.T) {
	for _, receipt := range [][]byte{nil, []byte(`{"a":1}`)} {
		whole := reply(t, receipt)
		var parts struct{ Status, Token asn1.RawValue }
		if _, err := asn1.Unmarshal(whole, &parts); err != nil {
			t.Fatal(err)
		}
		for _, der := range [][]byte{whole, parts.Token.FullBytes} {
			got, err := Parse(der)
			if err != nil || !Begins(der) || !got.Time.Equal(noon) || got.Imprint.Hash != crypto.SHA256 || !bytes.Equal(got.Receipt, receipt) ||
				!bytes.Equal(got.Imprint.Digest, digest([]byte("abc"))) || !strings.HasSuffix(hex.EncodeToString(got.Info), nonce) {
				t.Fatalf("got %+v, %v", got, err)
			}
			for end := range der {
				if _, err := Parse(der[:end]); err == nil {
					t.Fatalf("the first %d of %d bytes pass", end, len(der))
				}
			}
		}
	}
}

func FuzzRequest(f *testing.F) {
	f.Add(request("020101", imprint))
	f.Add(request("020101", imprint, nonce, "0101ff"))
	signer := newSigner(f)
	f.Fuzz(func(t *testing.T, der []byte) {
		q, why := ParseRequest(der)
		if why != nil {
			if _, err := Parse(why.Reply()); err == nil {
				t.Fatal("a refusal passes as a token")
			}
			return
		}
		info := q.Info(noon, [16]byte{1})
		answer, err := signer.Reply(rand.Reader, info, q.Certificates, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Parse(answer); err != nil || !bytes.Equal(got.Info, info) || !bytes.Equal(got.Imprint.Digest, q.Imprint.Digest) {
			t.Fatalf("got %+v, %v", got, err)
		}
	})
}

func FuzzToken(f *testing.F) {
	f.Add(reply(f, nil))
	f.Add(reply(f, []byte("{}")))
	f.Add((&Refusal{SystemFailure, "busy"}).Reply())
	f.Fuzz(func(t *testing.T, der []byte) {
		got, err := Parse(der)
		if err == nil && (!bytes.Contains(der, got.Info) || !bytes.Contains(got.Info, got.Imprint.Digest) || len(got.Imprint.Digest) != got.Imprint.Hash.Size()) {
			t.Fatalf("the recorded bytes do not have the hash: %+v", got)
		}
	})
}
