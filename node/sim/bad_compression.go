package sim

import (
	"compress/flate"
	"context"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// emptyDeflateBlock is a stored block without content.
const emptyDeflateBlock = "\x00\x00\x00\xff\xff"

// writeCompressedGossip sends each peer streams of gossip and of transactions that break the rules of compression, by turns
// with streams that keep them and carry one of the messages. It runs until ctx ends.
func (b *Bad) writeCompressedGossip(ctx context.Context, messages [][]byte) {
	// A new stream of gossip replaces the last one, so these go out halfway between those without compression.
	if !waits.Sleep(ctx, time.Second/4) {
		return
	}
	invalid := invalidCompression()
	count := b.Number
	every(ctx, time.Second/2, func() {
		count++
		stream := invalid[count/2%len(invalid)]
		if count%2 == 0 {
			stream = paddedDeflate(messages[count/2%len(messages)])
		}
		for _, p := range b.host.Network().Peers() {
			b.write(ctx, p, deflatedProtocol, stream)
			b.write(ctx, p, deflatedTxProtocol, stream)
		}
	})
}

// invalidCompression returns streams that a node has to reset. The content of each is a run of empty RPCs.
func invalidCompression() []string {
	bomb := deflated(make([]byte, 1<<20))
	savings := strings.Repeat(strings.Repeat(emptyDeflateBlock, 8000)+deflated([]byte{0}), 4)
	return []string{
		bomb,
		savings + bomb,
		strings.Repeat(emptyDeflateBlock, 20_000),
		"\x07 is no type of a block",
	}
}

// paddedDeflate compresses content in pieces, and pays for each of them with empty blocks.
func paddedDeflate(content []byte) string {
	const piece, ratio = 32 << 10, 8
	var stream strings.Builder
	for len(content) > 0 {
		size := min(len(content), piece)
		stream.WriteString(strings.Repeat(emptyDeflateBlock, size/ratio/len(emptyDeflateBlock)+1))
		stream.WriteString(deflated(content[:size]))
		content = content[size:]
	}
	return stream.String()
}

// deflated compresses content without padding, and without a final block.
func deflated(content []byte) string {
	var stream strings.Builder
	w, _ := flate.NewWriter(&stream, flate.BestSpeed) // The level is valid, and a Builder takes everything.
	_, _ = w.Write(content)
	_ = w.Flush()
	return stream.String()
}
