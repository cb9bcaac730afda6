package timestamp

import (
	"bytes"
	"slices"
	"testing"
)

func TestRequestInBERGetsTheSameAnswer(t *testing.T) {
	der := request("020101", imprint, nonce)
	for name, forms := range map[string][2][]byte{
		"open length":    {der, slices.Concat([]byte{0x30, 0x80}, der[2:], []byte{0, 0})},
		"long length":    {der, slices.Concat([]byte{0x30, 0x82, 0}, der[1:])},
		"padded nonce":   {request("020101", imprint, "020112"), request("020101", imprint, "0203000012")},
		"negative nonce": {request("020101", imprint, "020192"), request("020101", imprint, "0202ff92")},
	} {
		want, _ := ParseRequest(forms[0])
		if got, why := ParseRequest(forms[1]); why != nil || !bytes.Equal(got.Info(noon, [16]byte{}), want.Info(noon, [16]byte{})) {
			t.Errorf("%s: got %+v, %v", name, got, why)
		}
	}
}
