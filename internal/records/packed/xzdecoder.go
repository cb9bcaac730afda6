package packed

import (
	"bufio"
	"io"
	"runtime/debug"

	"github.com/ulikunitz/xz"
)

// smallDictionary is the largest dictionary whose growth wastes too little memory to justify a garbage collection.
const smallDictionary = 4 << 20

// xzDecoder unpacks a file of xz. The library doubles its dictionary whenever the text outgrows it. The discarded ones add
// up to the size of the last, so a long text would take up to twice the memory that it needs. xzDecoder frees them each
// time that the text has doubled, which takes only a few garbage collections even for gigabytes.
type xzDecoder struct {
	text      io.Reader
	unpacked  int64 // bytes
	doublesAt int64 // a dictionary that may still grow has doubled once the text is longer than this
}

func newXZDecoder(file *bufio.Reader) (io.Reader, error) {
	text, err := xz.ReaderConfig{DictCap: maxWindow}.NewReader(bufio.NewReader(newXZFrames(file)))
	if err != nil {
		return nil, err
	}
	return &xzDecoder{text: text, doublesAt: smallDictionary}, nil
}

func (d *xzDecoder) Read(p []byte) (int, error) {
	n, err := d.text.Read(p)
	d.unpacked += int64(n)
	if d.unpacked > d.doublesAt {
		d.doublesAt *= 2
		debug.FreeOSMemory()
	}
	return n, err
}
