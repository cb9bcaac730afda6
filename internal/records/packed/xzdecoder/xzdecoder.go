// Package xzdecoder keeps the memory of the xz library within the size of one dictionary.
//
// The library doubles its dictionary whenever the text outgrows it. The discarded ones add up to the size of the last, so
// a long text would take up to twice the memory that it needs. This package frees them each time that the text has doubled,
// which takes only a few garbage collections even for gigabytes. That changes no result, so pure packages may use it.
package xzdecoder

import (
	"io"
	"runtime/debug"

	"github.com/ulikunitz/xz"
)

// smallDictionary is the largest dictionary whose growth wastes too little memory to justify a garbage collection.
const smallDictionary = 4 << 20

type decoder struct {
	text      io.Reader
	unpacked  int64 // bytes
	doublesAt int64 // a dictionary that may still grow has doubled once the text is longer than this
}

// New returns the text of a file of xz. A dictionary above maxDictionary bytes gives a *lzma.ErrDictSize.
func New(file io.Reader, maxDictionary int) (io.Reader, error) {
	text, err := xz.ReaderConfig{DictCap: maxDictionary}.NewReader(file)
	if err != nil {
		return nil, err
	}
	return &decoder{text: text, doublesAt: smallDictionary}, nil
}

func (d *decoder) Read(p []byte) (int, error) {
	n, err := d.text.Read(p)
	d.unpacked += int64(n)
	if d.unpacked > d.doublesAt {
		d.doublesAt *= 2
		debug.FreeOSMemory()
	}
	return n, err
}
