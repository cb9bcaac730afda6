package applicant

import (
	"bytes"
	"crypto/ed25519"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func address(n byte) chain.Address {
	return chain.AddressOf(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))[ed25519.SeedSize:])
}

func example(t *testing.T) Line {
	request, err := chain.ParseWriterRequest("fifth:" + string(address(1)) + ":" + strings.Repeat("5f", 64))
	if err != nil {
		t.Fatal(err)
	}
	return Line{request, address(2)}
}

func TestLineIsFoundInAMail(t *testing.T) {
	line := example(t)
	text, short, otherNode := line.String(), Line{WriterRequest: line.WriterRequest}, Line{line.WriterRequest, address(3)}
	wrapped := regexp.MustCompile(`.{1,60}`).ReplaceAllString(text, "> $0\r\n")
	for mail, want := range map[string]Line{
		text:           line,
		short.String(): short,
		"Please run\n\n    lp2pnode approve " + text + " --validator\n\nThanks": line,
		wrapped:               line,
		text + "\n" + wrapped: line,

		text + "\n" + otherNode.String():    {},
		text[:100]:                          {},
		text[:len(text)-1]:                  {},
		text[:len(text)-1] + " --validator": {},
	} {
		if got, err := Find(mail); (err != nil) != (want == Line{}) || err == nil && got != want {
			t.Errorf("%q: got %v, %v", mail, got, err)
		}
	}
}
