package peerlink

import "encoding/binary"

// These are the parts of yamux's frames that a connection has to know.
const (
	headerBytes = 12
	typeData    = 0
	typePing    = 2
	flagSYN     = 1
	flagACK     = 2
	// ownPing is set in the ids of our pings. The library counts its own from 0, and ignores answers to others.
	ownPing = 1 << 31
)

func appendPing(frames []byte, id uint32) []byte {
	return binary.BigEndian.AppendUint32(append(frames, 0, typePing, 0, flagSYN, 0, 0, 0, 0), id)
}

func isPing(frame []byte) bool { return len(frame) == headerBytes && frame[1] == typePing }

// dataBytes returns how many bytes of a stream one whole frame carries.
func dataBytes(frame []byte) int {
	if len(frame) < headerBytes || frame[1] != typeData {
		return 0
	}
	return len(frame) - headerBytes
}

// frameScanner finds the answers to pings in what a peer sends, however that is cut into pieces.
type frameScanner struct {
	header [headerBytes]byte
	filled int    // bytes of header
	body   uint32 // bytes of the present frame that are still to come
}

// scan calls answered with the id of each answer that ends in this piece.
func (s *frameScanner) scan(piece []byte, answered func(id uint32)) {
	for len(piece) > 0 {
		skipped := min(uint64(s.body), uint64(len(piece)))
		s.body -= uint32(skipped)
		piece = piece[skipped:]
		copied := copy(s.header[s.filled:], piece)
		s.filled += copied
		piece = piece[copied:]
		if s.filled < headerBytes {
			return
		}
		s.filled = 0
		length := binary.BigEndian.Uint32(s.header[8:])
		switch {
		case s.header[1] == typeData:
			s.body = length
		case s.header[1] == typePing && s.header[3]&flagACK != 0:
			answered(length)
		}
	}
}
