package timestamp

import (
	"golang.org/x/crypto/cryptobyte"
	tag "golang.org/x/crypto/cryptobyte/asn1"
)

const (
	// maxDepth limits how deeply values may be nested. A token inside a nested signature has about 30 levels.
	maxDepth = 48

	constructed = 0x20 // the bit of a tag
)

// definite reads one value in BER, and returns it with the lengths and strings of DER. Signers that
// write as a stream, such as NSS and Bouncy Castle, leave lengths open and cut strings into pieces.
func definite(input *cryptobyte.String) (der []byte, ok bool) {
	kind, content, ok := readBER(input, maxDepth)
	if !ok {
		return nil, false
	}
	return appendValue(nil, kind, content), true
}

func readBER(input *cryptobyte.String, depth int) (kind tag.Tag, content []byte, ok bool) {
	kind, length, open, ok := readHeader(input)
	if !ok || depth == 0 {
		return 0, nil, false
	}
	members := input
	if !open {
		if !input.ReadBytes(&content, length) {
			return 0, nil, false
		}
		if kind&constructed == 0 {
			return kind, content, true
		}
		inner := cryptobyte.String(content)
		members, content = &inner, nil
	}
	pieces := kind == tag.OCTET_STRING.Constructed()
	for open && !isEnd(*members) || !open && !members.Empty() {
		memberKind, member, ok := readBER(members, depth-1)
		switch {
		case !ok || pieces && memberKind != tag.OCTET_STRING:
			return 0, nil, false
		case pieces:
			content = append(content, member...)
		default:
			content = appendValue(content, memberKind, member)
		}
	}
	if open {
		members.Skip(2)
	}
	if pieces {
		kind = tag.OCTET_STRING
	}
	return kind, content, true
}

// readHeader reads a tag and a length. Only a constructed value may leave its length open.
func readHeader(input *cryptobyte.String) (kind tag.Tag, length int, open, ok bool) {
	var first, second uint8
	if !input.ReadUint8(&first) || !input.ReadUint8(&second) || first == 0 || first&0x1f == 0x1f {
		return 0, 0, false, false
	}
	kind = tag.Tag(first)
	switch {
	case second < 0x80:
		return kind, int(second), false, true
	case second == 0x80:
		return kind, 0, true, kind&constructed != 0
	}
	var digits []byte
	if !input.ReadBytes(&digits, int(second&0x7f)) {
		return 0, 0, false, false
	}
	var size uint64
	for _, digit := range digits {
		if size = size<<8 | uint64(digit); size > uint64(len(*input)) {
			return 0, 0, false, false
		}
	}
	return kind, int(size), false, true
}

// isEnd reports whether the mark comes next that ends a value of open length.
func isEnd(s cryptobyte.String) bool { return len(s) >= 2 && s[0] == 0 && s[1] == 0 }

func appendValue(der []byte, kind tag.Tag, content []byte) []byte {
	b := cryptobyte.NewBuilder(der)
	b.AddASN1(kind, func(b *cryptobyte.Builder) { b.AddBytes(content) })
	return b.BytesOrPanic() // readHeader has refused the tags that the builder cannot write
}
