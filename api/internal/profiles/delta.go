package profiles

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"io"
	"iter"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// The fields of a profile, from profile.proto of pprof.
const (
	sampleField   = 2
	mappingField  = 3
	locationField = 4
	functionField = 5
	stringField   = 6
	durationField = 10
)

// idOffset is above all ids of a profile, which the runtime counts from 1.
const idOffset = 1 << 32

// subtract returns the difference between two profiles that the runtime has written. It appends the earlier profile to
// the later one with negated values, because pprof adds up the samples of one stack. The appended part refers to its own
// strings, mappings, locations and functions, so those references move behind the ones of the later profile.
func subtract(later, earlier io.Reader, period time.Duration) ([]byte, error) {
	sum, errLater := decompress(later)
	appended, errEarlier := decompress(earlier)
	if err := cmp.Or(errLater, errEarlier); err != nil {
		return nil, err
	}
	var strings uint64
	for f := range fields(sum) {
		if f.number == stringField {
			strings++
		}
	}
	id := change{number: shift(idOffset)}
	text := change{number: shift(strings)}
	negated := change{number: func(v uint64) uint64 { return -v }}
	parts := changes{
		sampleField:   {message: changes{1: id, 2: negated, 3: {message: changes{1: text, 2: text, 4: text}}}},
		mappingField:  {message: changes{1: id, 5: text, 6: text}},
		locationField: {message: changes{1: id, 2: id, 4: {message: changes{1: id}}}},
		functionField: {message: changes{1: id, 2: text, 3: text, 4: text}},
		stringField:   {},
	}
	for f := range fields(appended) {
		if c, isPart := parts[f.number]; isPart {
			sum = c.appendTo(sum, f)
		}
	}
	sum = protowire.AppendTag(sum, durationField, protowire.VarintType)
	sum = protowire.AppendVarint(sum, uint64(period))

	var out bytes.Buffer
	compressor := gzip.NewWriter(&out)
	_, err := compressor.Write(sum)
	err = cmp.Or(err, compressor.Close())
	return out.Bytes(), err
}

func decompress(r io.Reader) ([]byte, error) {
	plain, err := gzip.NewReader(r)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(plain)
}

// shift returns a function that moves a reference. 0 refers to nothing, and stays.
func shift(by uint64) func(uint64) uint64 {
	return func(v uint64) uint64 {
		if v == 0 {
			return 0
		}
		return v + by
	}
}

// field is a field of a message. Profiles have only varints and fields with a length.
type field struct {
	number  protowire.Number
	kind    protowire.Type
	content []byte
}

func fields(message []byte) iter.Seq[field] {
	return func(yield func(field) bool) {
		for len(message) > 0 {
			number, kind, size := protowire.ConsumeField(message)
			if size < 0 {
				return
			}
			_, _, tagSize := protowire.ConsumeTag(message)
			content := message[tagSize:size]
			if kind == protowire.BytesType {
				content, _ = protowire.ConsumeBytes(content)
			}
			if !yield(field{number, kind, content}) {
				return
			}
			message = message[size:]
		}
	}
}

// change says how a field is rewritten. The zero value copies it.
type change struct {
	number  func(uint64) uint64 // for one number, or a packed list of them
	message changes
}

type changes map[protowire.Number]change

func (c change) appendTo(out []byte, f field) []byte {
	var content []byte
	switch {
	case c.number != nil:
		for rest := f.content; len(rest) > 0; {
			v, size := protowire.ConsumeVarint(rest)
			if size < 0 {
				break
			}
			content = protowire.AppendVarint(content, c.number(v))
			rest = rest[size:]
		}
	case c.message != nil:
		for inner := range fields(f.content) {
			content = c.message[inner.number].appendTo(content, inner)
		}
	default:
		content = f.content
	}
	out = protowire.AppendTag(out, f.number, f.kind)
	if f.kind == protowire.BytesType {
		return protowire.AppendBytes(out, content)
	}
	return append(out, content...)
}
