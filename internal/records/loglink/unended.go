package loglink

import "bytes"

// unendedMark ends the salt of a line that is recorded without its end. The other marks take up to six bytes at the
// beginning, so a longer mark would leave fewer than 64 random bits.
const unendedMark = ".."

// HasUnendedMark reports whether a salt says that its line had no end yet when it was recorded.
func HasUnendedMark(salt [16]byte) bool { return bytes.HasSuffix(salt[:], []byte(unendedMark)) }

// MarkUnended adds the mark that HasUnendedMark finds to a salt, which keeps its other marks.
func MarkUnended(salt *[16]byte) { copy(salt[len(salt)-len(unendedMark):], unendedMark) }
