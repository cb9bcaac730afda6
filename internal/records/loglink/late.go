package loglink

import (
	"bytes"
	"math"
)

const (
	// lateMark begins the salts that cover late lines.
	lateMark = "late"
	// endedMark takes its place in a log that has ended, and endedLostMark that of LostMark.
	endedMark     = "LATE"
	endedLostMark = LostMark + "LT"
)

// HasEndedMark reports whether a salt says that its line was recorded after its log had ended.
func HasEndedMark(salt [16]byte) bool {
	return bytes.HasPrefix(salt[:], []byte(endedMark)) || bytes.HasPrefix(salt[:], []byte(endedLostMark))
}

// MarkEnded adds the mark that HasEndedMark finds to a salt that has its other marks.
func MarkEnded(salt *[16]byte) {
	if HasLostMark(*salt) {
		copy(salt[:], endedLostMark)
		return
	}
	late := LateIn(*salt)
	n := copy(salt[:], endedMark)
	salt[n], salt[n+1] = late.Logs, late.Batches
}

// Late is what a salt says about the batches that earlier logs have received after their ends. No link
// names those batches, so nothing else would show their removal. The zero value says nothing.
type Late struct {
	Logs    uint8 // how many of the logs directly before this one it is about; 255 stands for all
	Batches uint8 // how many late batches these have together, at least
}

// NewLate limits both numbers to what a salt can hold.
func NewLate(logs, batches uint64) Late {
	return Late{uint8(min(logs, math.MaxUint8)), uint8(min(batches, math.MaxUint8))}
}

// LateIn returns the mark in a salt.
func LateIn(salt [16]byte) Late {
	if mark := string(salt[:len(lateMark)]); mark != lateMark && mark != endedMark {
		return Late{}
	}
	return Late{salt[len(lateMark)], salt[len(lateMark)+1]}
}

// Mark overwrites the beginning of a salt, unless l is zero.
func (l Late) Mark(salt *[16]byte) {
	if l != (Late{}) {
		n := copy(salt[:], lateMark)
		salt[n], salt[n+1] = l.Logs, l.Batches
	}
}

// First returns the number of the first log that a mark in the log with a number is about.
func (l Late) First(number uint64) uint64 {
	if l.Logs == math.MaxUint8 || number <= uint64(l.Logs) {
		return 1
	}
	return number - uint64(l.Logs)
}
