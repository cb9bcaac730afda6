package record_test

import (
	"encoding/asn1"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
)

// tokenWithHash returns the token of another authority for a digest of zeros. Its signature is empty.
func tokenWithHash(hash asn1.ObjectIdentifier, size int) []byte {
	element := func(class, tag int) func(...[]byte) []byte {
		return func(fields ...[]byte) []byte {
			return must(asn1.Marshal(asn1.RawValue{Class: class, Tag: tag, IsCompound: true, Bytes: slices.Concat(fields...)}))
		}
	}
	sequence, set, field0 := element(asn1.ClassUniversal, asn1.TagSequence), element(asn1.ClassUniversal, asn1.TagSet), element(asn1.ClassContextSpecific, 0)
	der := func(value any) []byte { return must(asn1.Marshal(value)) }
	oid := func(arcs ...int) []byte { return der(asn1.ObjectIdentifier(arcs)) }
	genTime := der(asn1.RawValue{Tag: asn1.TagGeneralizedTime, Bytes: []byte("20260115120000Z")})
	info := sequence(der(1), oid(1, 2, 3), sequence(sequence(der(hash)), der(make([]byte, size))), der(1), genTime)
	signer := sequence(der(1), sequence(), sequence(), field0(), sequence(), der([]byte{}))
	signedData := sequence(der(3), set(), sequence(oid(1, 2, 840, 113549, 1, 9, 16, 1, 4), field0(der(info))), set(signer))
	return sequence(oid(1, 2, 840, 113549, 1, 7, 2), field0(signedData))
}

func TestTimeStampWithAnotherHashFunctionIsNotAccused(t *testing.T) {
	sha256, sha1 := asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, 1}, asn1.ObjectIdentifier{1, 3, 14, 3, 2, 26}
	for _, row := range []struct {
		der    []byte
		result record.Result
		code   record.Code
		says   string
	}{
		{tokenWithHash(sha256, 32), record.NotProved, record.CodeTimeStampUnrecorded, "no record"},
		{tokenWithHash(sha1, 20), record.NotProved, record.CodeCannotCheck, "hash function"},
		{tokenWithHash(sha256, 20), record.NotValid, record.CodeDamaged, "neither"},
	} {
		got := record.Verify(nil, record.Options{TimeStamp: &record.TimeStamp{DER: row.der}})
		if got.Result != row.result || got.Code != row.code || !strings.Contains(got.Summary, row.says) {
			t.Errorf("want %s (%s), got %s (%s)\n%s", row.result, row.code, got, got.Code, got.Basis)
		}
	}
}

func TestRequestOrRefusalOfATimeStampIsNotAccused(t *testing.T) {
	token := tokenWithHash(asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, 1}, 32)
	changedStatus := must(asn1.Marshal([]asn1.RawValue{{FullBytes: []byte("\x30\x03\x02\x01\x02")}, {FullBytes: token}}))
	refusal := (&timestamp.Refusal{Failure: timestamp.SystemFailure, Text: "busy"}).Reply()
	for name, row := range map[string]struct {
		der        []byte
		want, says string
	}{
		"a request":            {append([]byte("\x30\x34\x02\x01\x01\x30\x2f\x30\x0b\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x01\x04\x20"), make([]byte, 32)...), "NOT PROVED YET#cannot_check", "authority's reply"},
		"a request with SHA-1": {append([]byte("\x30\x24\x02\x01\x01\x30\x1f\x30\x07\x06\x05\x2b\x0e\x03\x02\x1a\x04\x14"), make([]byte, 20)...), "NOT PROVED YET#cannot_check", "authority's reply"},
		"a refusal":            {refusal, "NOT PROVED YET#cannot_check", `"busy"`},
		"a cut refusal":        {refusal[:10], "NOT VALID#damaged", "cut off"},
		"a changed status":     {changedStatus, "NOT VALID#damaged", "changed"},
	} {
		got := record.Verify(nil, record.Options{TimeStamp: &record.TimeStamp{DER: row.der}})
		if !slices.Equal(spell(got.Findings()), []string{row.want}) || !strings.Contains(got.Basis, row.says) {
			t.Errorf("%s: want %s, got %s (%s)\n%s", name, row.want, got, got.Code, got.Basis)
		}
	}
}
