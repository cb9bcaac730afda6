package record_test

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// logSamples has batches that record line 5 of the log again, and a log of one line beyond ASCII.
type logSamples struct {
	again, forged, accents []string // leaves
	firstOfThem            uint64   // the index of their batches in data
}

func (s *batchSamples) addLogSamples() {
	s.again, s.forged = []string{lineLeaf(4, "tick tock"), lineLeaf(5, "last")}, []string{lineLeaf(4, "tock"), lineLeaf(5, "last")}
	s.accents, s.firstOfThem = []string{lineLeaf(0, "café 5 €")}, uint64(len(s.data))
	for _, leaves := range [][]string{s.again, s.forged} {
		s.data = append(s.data, fmt.Sprintf(`{"after":4,"lines":2,"previous":"%x","root":"%s"}`, sha256.Sum256([]byte(s.data[2])), rootOf(leaves)))
	}
	s.data = append(s.data, fmt.Sprintf(`{"lines":1,"root":"%s"}`, rootOf(s.accents)))
}

func repeating(item string) string { return `{"again":1,` + item[1:] }

// torn returns a log whose line 5, in line 8 of the file, has no end.
func (s *batchSamples) torn() sample {
	return slices.Concat(s.log[:5], sample{s.final(1, 2), s.log[5], "\t" + s.log[6], s.data[2], s.final(2, 2)})
}

// mended returns torn with line 5 again, in line 11 of the file. With forgery, that has another text.
func (s *batchSamples) mended(forgery uint64) sample {
	items, index := checked([][]string{s.again, s.forged}[forgery]...), s.firstOfThem+forgery
	return append(s.torn(), repeating(items[0]), items[1], s.data[index], s.final(index, 3))
}

var mendedLog = append(sample(slices.Clone(logged[:4])), "tick tock", "last")

// inGzip stores a text without compression, so that its bytes do not depend on the release of Go.
func inGzip(text string) string {
	le, size := binary.LittleEndian, uint16(len(text))
	b := append(le.AppendUint16(le.AppendUint16([]byte("\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03\x01"), size), ^size), text...)
	return string(le.AppendUint32(le.AppendUint32(b, crc32.ChecksumIEEE([]byte(text))), uint32(size)))
}

func grownAfter(name string, line uint64, file sample, log string) batchVector {
	v := verdictOn(name, file.String(), want(unknown, unknown+"#log_grown", unknown+"#log_grown")).file("app.log", log)
	v.ProvedLines = line
	return v
}

// lengthened is a log in which a recorded line has become longer, and has no new receipt.
func lengthened(name string, file sample, log string) batchVector {
	v := verdictOn(name, file.String(), always(unknown+"#line_extended")).file("app.log", log)
	v.ProvedLines = 4
	return v
}

func (s *batchSamples) growthVectors() []batchVector {
	l, lines := s.log, sample(logged).String()
	cut := func(name string, line uint64, file string) batchVector {
		v := verdictOn(name, file, want(unknown, noReceiptYet, noReceiptYet)).file("app.log", lines)
		v.DamagedLine = line
		return v
	}
	return []batchVector{
		grownAfter("log: an added end", 8, l, lines+"more\n"),
		grownAfter("log: an added line without an end", 8, l, lines+"mo"),
		grownAfter("log: an added end, and a batch without a receipt", 5, l[:14], lines+"more\n"),
		grownAfter("log: an added end, and an erased line", 8, l.splice(3, 3, erased(s.lines[1])), lines+"more\n").erasing(1).accepting(record.CodeErased),
		verdictOn("log: a last line with more text", l.String(), always(differs)).file("app.log", sample(logged).splice(8, 8, "stopped").String()).finds(record.Changed, "", 8),
		cut("log: cut in a line", 15, l.String()[:len(l.String())-100]),
		cut("log: cut in an item after the last receipt", 16, l.String()+l[1][:30]),
		damaged("log: a line that is cut, and has an end", 16, l.String()+l[1][:30]+"\n"),
		verdictOn("gzip: a log", l.String(), proved).file("app.log.1.gz", inGzip(lines)),
		verdictOn("gzip: a log in UTF-16", append(l[:5:5], s.final(1, 3)).String(), proved).file("app.log.1.gz", inGzip(inUTF16(sample(logged[:3]).String()))),
		verdictOn("gzip: a changed log", l.String(), always(differs)).file("app.log.1.gz", inGzip(strings.Replace(lines, "tick", "tock", 1))).finds(record.Changed, "", 5),
		verdictOn("gzip: the proof of a line", s.item(s.lines[5:], 2, s.final(3, 3)), proved).file("app.log.1.gz", inGzip(lines)),
	}
}

func (s *batchSamples) tornVectors() []batchVector {
	torn, mended, log := s.torn(), s.mended(0), mendedLog.String()
	early := want(unknown, "VALID by 15 Jan 2026 12:00:15 UTC", "VALID by 15 Jan 2026 12:00:15 UTC")
	bothErased := mended.splice(8, 8, erased(s.lines[4])).splice(11, 11, repeating(erased(s.again[0])))
	return []batchVector{
		verdictOn("torn: a last line without an end", torn.String(), early).file("app.log", strings.Join(logged[:5], "\n")),
		lengthened("torn: the line goes on", torn, log),
		grownAfter("torn: the line ends, and another follows", 5, torn, sample(logged[:6]).String()),
		verdictOn("torn: the line has another start", torn.String(), always(differs)).file("app.log", mendedLog[:5].splice(5, 5, "tock tock").String()).finds(record.Changed, "", 5),
		verdictOn("torn: the line goes on after it has got its end", append(torn, "\t").String(), always(differs)).file("app.log", mendedLog[:5].String()).finds(record.Changed, "", 5),
		verdictOn("torn: the mark is not on the last line", s.log.splice(7, 7, "\t"+s.log[6]).String(), always(differs)).
			file("app.log", sample(logged).splice(5, 5, "tick tock").String()).finds(record.Changed, "", 5),
		verdictOn("again: with the log", mended.String(), provedWith(record.CodeLineExtended)).file("app.log", log),
		verdictOn("again: without the mark", mended.splice(8, 8, s.log[6]).String(), provedWith(record.CodeLineExtended)).file("app.log", log),
		verdictOn("again: an appended receipt of the batch before", mended.String()+s.final(2, 3), provedWith(record.CodeLineExtended)).file("app.log", log),
		verdictOn("again: the log has only the first part", mended.String(), always(differs)).file("app.log", mendedLog.splice(5, 5, "tick").String()).finds(record.Changed, "", 5),
		lengthened("again: no receipt yet", mended[:11], mendedLog[:5].String()),
		lengthened("again: no receipt yet, and an added end", mended[:11], log),
		verdictOn("again: both leaves are erased", bothErased.String(), provedWith(record.CodeErased)).file("app.log", mendedLog.splice(5, 5, "-").String()).erasing(1).accepting(record.CodeErased),
		verdictOn("again: the proof of the next line", s.item(s.again, 1, s.final(s.firstOfThem, 3)), proved).file("app.log", log),
		damaged("again: another text", 11, s.mended(1).String()),
		damaged("again: another text after an erased leaf", 11, s.mended(1).splice(8, 8, erased(s.lines[4])).String()),
		damaged("again: only the second leaf is erased", 11, mended.splice(11, 11, repeating(erased(s.again[0]))).String()),
		damaged("again: the field is dropped", 13, mended.splice(11, 11, checked(s.again[0])...).String()),
		damaged("again: the field is not 1", 11, strings.Replace(mended.String(), `"again":1`, `"again":2`, 1)),
		damaged("again: not the first item of its batch", 9, mended.splice(9, 10).String()),
		damaged("again: line 1", 4, slices.Concat(s.log[:1], checked(s.accents...), s.data[s.firstOfThem+2:s.firstOfThem+3], sample{repeating(checked(s.accents...)[0])}).String()),
		damaged("again: in the proof of a line", 1, strings.Replace(s.item(s.again, 0, s.final(s.firstOfThem, 3)), `"leaf":{`, `"leaf":{"again":1,`, 1)),
	}
}

func (s *batchSamples) causeVectors() (vectors []batchVector) {
	index := s.firstOfThem + 2
	file := slices.Concat(s.log[:1], checked(s.accents...), sample{s.data[index], s.final(index, 3)})
	changed := func(cause string, file sample, log string) {
		v := verdictOn("cause: "+cause, file.String(), always(differs)).file("app.log", log).finds(record.Changed, "", 1)
		v.Cause = cause
		vectors = append(vectors, v)
	}
	changed("trailing spaces", file, "café 5 €  \n")
	changed("white space", file, "café\t5 €\n")
	changed("Windows-1252", file, "caf\xe9 5 \x80\n")
	changed("Unicode form", file, "cafe\u0301 5 €\n")
	changed("byte order mark", file, "café 5 €\uFEFF\n")
	changed("CR without LF", file, "café 5 €\rnext\r")
	changed("UTF-16", append(s.log[:5:5], s.final(1, 3)), inUTF16(strings.Join(logged[:3], "\r\n") + "\r\n")[2:])
	return vectors
}

// checkLogVector checks what a verdict says about the end of a log, and about a line that differs.
func checkLogVector(t *testing.T, v batchVector, got *record.BatchVerdict) {
	t.Helper()
	if got.Code == record.CodeLogGrown && (got.ProvedLines != v.ProvedLines || !strings.Contains(got.Summary, fmt.Sprint("up to line ", v.ProvedLines)) || !strings.Contains(got.Basis, "cannot rule out")) {
		t.Errorf("%s: want the lines up to %d and a word on a cut, got %d: %s\n%s", v.Name, v.ProvedLines, got.ProvedLines, got, got.Basis)
	}
	if got.Code == record.CodeLineExtended && got.Signed && got.ProvedLines != v.ProvedLines {
		t.Errorf("%s: want the lines up to %d, got %d: %s", v.Name, v.ProvedLines, got.ProvedLines, got)
	}
	if v.Cause != "" && !regexp.MustCompile("on record is .* of your copy is .*"+v.Cause).MatchString(got.Basis) {
		t.Errorf("%s: want both lines and the cause, got %s", v.Name, got.Basis)
	}
	if strings.HasPrefix(v.Name, "again") && got.Format == record.Log && got.Result == record.Valid && !strings.Contains(got.Summary, "line 5 was recorded again") {
		t.Errorf("%s: want the line that came again, got %s", v.Name, got.Basis)
	}
}

func TestGrownLogIsNotValidIfTheNodeHasItsNextBatch(t *testing.T) {
	s := samples()
	for next, want := range map[chain.Hash]string{{}: "NOT PROVED YET log_grown", {1}: "NOT VALID log_goes_on"} {
		v := must(record.VerifyBatch(strings.NewReader(s.torn().String()), record.BatchOptions{
			Genesis: s.rules, Continued: next, Standing: &record.Standing{Status: record.Current},
			Content: strings.NewReader(sample(logged[:6]).String()),
		}))
		if fmt.Sprint(v.Result, " ", v.Code) != want || v.Continued != next || strings.Contains(v.Basis, "cannot rule out") {
			t.Errorf("want %s, got %s (%s)\n%s", want, v, v.Code, v.Basis)
		}
	}
}

func TestLineThatCameAgainIsExtractedWholeAndErasedTwice(t *testing.T) {
	s := samples()
	mended := append(s.mended(0), "\t")
	var file strings.Builder
	if err := readerOf(mended).Erase(&file, 5); err != nil {
		t.Fatal(err)
	}
	if want := mended.splice(8, 8, "\t"+erased(s.lines[4])).splice(11, 11, repeating(erased(s.again[0]))).String(); file.String() != want {
		t.Errorf("want\n%s\ngot\n%s", want, &file)
	}
	for index := range uint64(2) {
		if want, got := s.item(s.again, index, s.final(s.firstOfThem, 3)), must(readerOf(mended).Extract(5+index)); string(got) != want {
			t.Errorf("want\n%s\ngot\n%s", want, got)
		}
	}
}

func TestLineWithoutAnEndIsNotExtracted(t *testing.T) {
	torn := samples().torn()
	for name, extract := range map[string]func(sample, uint64) ([]byte, error){
		"Extract": func(file sample, line uint64) ([]byte, error) { return readerOf(file).Extract(line) },
		"SalvageLine": func(file sample, line uint64) ([]byte, error) {
			return record.SalvageLine(strings.NewReader(file.String()), line)
		},
	} {
		if _, err := extract(torn, 5); err == nil || !strings.Contains(err.Error(), "line 5 has no line end") {
			t.Errorf("%s of the unended line: %v", name, err)
		}
		if _, err := extract(torn, 4); err != nil {
			t.Errorf("%s of the line before: %v", name, err)
		}
		if _, err := extract(append(torn, "\t"), 5); err != nil {
			t.Errorf("%s after the end has come: %v", name, err)
		}
	}
}

func TestDamageLeavesTheOtherBatchesProvable(t *testing.T) {
	tier.Need(t, tier.Slow)
	file := samples().mended(0)
	batchOfLine := []int{0, 1, 1, 1, 2, 3, 3}                     // of the log
	batchAt := []int{0, 0, 1, 1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 3} // the lines of the file
	for at := 1; at <= len(file); at++ {
		text := file[at-1]
		for _, broken := range []string{text[:len(text)/2], strings.Replace(text, `":"`, `":"0`, 1), "\x00\x00"} {
			for line := uint64(1); line <= 6; line++ {
				got, err := record.SalvageLine(strings.NewReader(file.splice(at, at, broken).String()), line)
				switch {
				case batchOfLine[line] != batchAt[at]:
					if want := must(readerOf(file).Extract(line)); string(got) != string(want) {
						t.Errorf("damage in line %d: no proof of line %d: %v", at, line, err)
					}
				case line != 5 && !errors.Is(err, record.ErrNotIntact): // line 5 still has its first part
					t.Errorf("damage in line %d: line %d has a proof, or %v", at, line, err)
				}
			}
		}
	}
	v := must(record.VerifyBatch(strings.NewReader(file.splice(12, 12, "?").String()), record.BatchOptions{}))
	if v.Result != record.NotValid || !strings.Contains(v.Basis, "up to line 4 of the log") {
		t.Errorf("got %s\n%s", v, v.Basis)
	}
}

func TestDifferenceInALongLineIsShown(t *testing.T) {
	start := strings.Repeat("é", 200)
	var file strings.Builder
	w := record.NewBatchWriter(&file, record.Log, address(sender))
	if err := errors.Join(w.Add(&record.Leaf{Line: []byte(start + " pay 10")}), w.Flush()); err != nil {
		t.Fatal(err)
	}
	v := must(record.VerifyBatch(strings.NewReader(file.String()), record.BatchOptions{Content: strings.NewReader(start + " pay 90")}))
	if !regexp.MustCompile(`is …"é+ pay 10".* is …"é+ pay 90"\. If`).MatchString(v.Basis) {
		t.Error(v.Basis)
	}
}

// FuzzSalvageLine checks that each proof from a damaged file is one of the true log.
func FuzzSalvageLine(f *testing.F) {
	s := samples()
	f.Add(s.mended(0).String(), uint64(5))
	f.Add(s.log.splice(3, 3, "{").String(), uint64(8))
	f.Fuzz(func(t *testing.T, file string, line uint64) {
		proof, err := record.SalvageLine(strings.NewReader(file), line)
		if err != nil {
			return
		}
		if v := must(record.VerifyBatch(strings.NewReader(string(proof)), record.BatchOptions{})); v.Code == record.CodeDamaged {
			t.Errorf("%q: %s", file, v)
		}
	})
}
