package prooffile

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

var sample = Parts{Receipt: []byte(strings.Repeat(`{"name":"März"}`, 9)), TlogProof: []byte("c2sp.org/tlog-proof@v1\n")}

func page(p Parts) string {
	return "<!doctype html>\n<script type=\"text/plain\">\n" + string(Encode(p, []byte("{}"))) + "</script><script>check()</script>\n"
}

func inUTF16(text string, order binary.AppendByteOrder) string {
	var raw []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		raw = order.AppendUint16(raw, unit)
	}
	return string(raw)
}

// reading is a line of the output of api/web/tests/prooffile.js.
type reading struct{ Outcome, Receipt, TlogProof, Name string }

func readingOf(p Parts) reading {
	return reading{Outcome: "proof", Receipt: base64.StdEncoding.EncodeToString(p.Receipt), TlogProof: base64.StdEncoding.EncodeToString(p.TlogProof)}
}

// read also checks that a file which is no proof comes back whole.
func read(t *testing.T, file string) reading {
	t.Helper()
	parts, whole, err := Read(strings.NewReader(file))
	switch {
	case errors.Is(err, ErrDamaged):
		return reading{Outcome: "damaged"}
	case err != nil:
		t.Fatal(err)
	case parts != nil:
		return readingOf(*parts)
	}
	if all, err := io.ReadAll(whole); err != nil || string(all) != file {
		t.Fatalf("want the %d bytes back, got %d, %v", len(file), len(all), err)
	}
	return reading{Outcome: "other"}
}

// forms returns files by what they must be read as.
func forms() map[reading][]string {
	whole, other := page(sample), Parts{Receipt: []byte("other"), TlogProof: []byte("other")}
	late := func(n int) string { return "<" + strings.Repeat(" ", n) + string(Encode(sample, nil)) }
	last := startBytes - 1 - len(begin(receiptLabel))
	return map[reading][]string{
		readingOf(sample): {
			whole, "\uFEFF" + whole, strings.ReplaceAll(whole, "\n", "\r\n"), strings.ReplaceAll(whole, "\n", " \n\t\n"), strings.ReplaceAll(whole, "\n", ""),
			inUTF16("\uFEFF"+whole, binary.BigEndian), inUTF16("\uFEFF"+whole, binary.LittleEndian), "\n<!-- saved by a browser -->\n" + whole,
			whole + page(other), whole + "\xff", whole[:strings.Index(whole, string(begin(genesisLabel)))], strings.Replace(whole, "e30=", "!", 1),
			late(last), inUTF16("\uFEFF"+late(last), binary.LittleEndian), inUTF16("\uFEFF"+whole, binary.LittleEndian) + "x",
		},
		readingOf(Parts{Receipt: sample.Receipt}): {page(Parts{Receipt: sample.Receipt}) + page(other)},
		{Outcome: "damaged"}: {
			whole[:100], whole[:strings.Index(whole, string(end(tlogLabel)))], strings.Replace(whole, "eyJu", "ey!u", 1),
			strings.Replace(whole, "eyJu", "eyJ", 1), strings.Replace(whole, "=\n", "\n", 1), strings.Replace(whole, "eyJu", "ey\fJu", 1),
		},
		{Outcome: "other"}: {"", "<html>", `{"data":"` + whole, "%PDF" + whole, late(last + 1), "\xff\xfe\x00\x00" + whole, inUTF16(whole, binary.LittleEndian), strings.Repeat("x", 3*startBytes)},
	}
}

func TestOnlyTheFirstPartsOfAProofCountInAnyEncoding(t *testing.T) {
	for want, files := range forms() {
		for i, file := range files {
			if got := read(t, file); got != want {
				t.Errorf("file %d, %.80q: want %+v, got %+v", i, file, want, got)
			}
		}
	}
}

// spaces never ends.
type spaces struct{ read int }

func (s *spaces) Read(p []byte) (int, error) {
	s.read += len(p)
	return copy(p, bytes.Repeat([]byte(" "), len(p))), nil
}

func TestReadIsBounded(t *testing.T) {
	var proof, other spaces
	if _, _, err := Read(io.MultiReader(strings.NewReader(page(sample)), &proof)); !errors.Is(err, input.ErrTooLarge) || proof.read > MaxBytes+3*startBytes {
		t.Errorf("an endless proof: read %d bytes, got %v", proof.read, err)
	}
	if parts, _, err := Read(&other); parts != nil || err != nil || other.read > 3*startBytes {
		t.Errorf("another endless file: read %d bytes, got %v, %v", other.read, parts, err)
	}
}

var names = map[string]string{
	"Contract 17.pdf": "Contract 17.pdf", "../../.profile": "_.._.profile", `C:\a<b>.txt`: "C__a_b_.txt", "": "record", " ..": "record",
	"a\u202efdp.exe\n": "a_fdp.exe_", "x" + strings.Repeat("ä", 150): "x" + strings.Repeat("ä", 99),
}

func TestNameOfAProofIsOneFileName(t *testing.T) {
	for document, want := range names {
		if got := Name(document); got != want+".proof.html" {
			t.Errorf("%q: want %q, got %q", document, want, got)
		}
	}
}

// edit changes a text at random, mostly with what means something to a reader.
func edit(rng *rand.Rand, text string) string {
	pieces := []string{
		"", " ", "\n", "\r", "\f", "\x00", "=", "==", "A", "B", "-", "<", "\xff", "\xe2\x80", "\uFEFF", "\u00a0", "\u2028", "\xff\xfe", "\x00\xd8", strings.Repeat(" ", 4000),
		string(begin(receiptLabel)), string(end(receiptLabel)), string(begin(tlogLabel)), string(end(tlogLabel)),
	}
	for range 1 + rng.IntN(3) {
		at := rng.IntN(len(text) + 1)
		if next := strings.IndexAny(text[at:], "-="); rng.IntN(2) == 0 {
			at += max(0, next+rng.IntN(3)-1)
		}
		if rng.IntN(8) == 0 {
			at = 0
		}
		text = text[:at] + pieces[rng.IntN(len(pieces))] + text[min(len(text), at+rng.IntN(3)):]
	}
	return text
}

func TestPagesReadTheSameFromAnyFile(t *testing.T) {
	tier.Need(t, tier.Processes)
	if _, err := exec.LookPath("node"); err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	var files, documents []string
	for _, list := range forms() {
		files = append(files, list...)
	}
	slices.Sort(files)
	for rng, seeds := rand.New(rand.NewPCG(40, 0)), len(files); len(files) < 1500; {
		files = append(files, edit(rng, files[rng.IntN(seeds)]))
	}
	for document := range names {
		documents = append(documents, document)
	}
	var in bytes.Buffer
	for i, file := range files {
		if err := json.NewEncoder(&in).Encode(map[string]any{"File": []byte(file), "Document": documents[i%len(documents)]}); err != nil {
			t.Fatal(err)
		}
	}
	node := exec.CommandContext(t.Context(), "node", "../../../api/web/tests/prooffile.js")
	node.Stdin, node.Stderr = &in, t.Output()
	out, err := node.Output()
	if err != nil {
		t.Fatal(err)
	}
	answers, outcomes := json.NewDecoder(bytes.NewReader(out)), map[string]int{}
	for i, file := range files {
		var got reading
		want := read(t, file)
		want.Name = Name(documents[i%len(documents)])
		if err := answers.Decode(&got); err != nil || got != want {
			t.Fatalf("%q: Go reads %+v, the page %+v, %v", file, want, got, err)
		}
		outcomes[got.Outcome]++
	}
	if min(outcomes["proof"], outcomes["damaged"], outcomes["other"]) < 30 {
		t.Errorf("want many files of each outcome, got %v", outcomes)
	}
}

// FuzzRead checks that any bytes survive as parts, and that nothing after them changes those.
func FuzzRead(f *testing.F) {
	for _, files := range forms() {
		for _, file := range files {
			f.Add(file)
		}
	}
	f.Fuzz(func(t *testing.T, file string) {
		read(t, file)
		p := Parts{Receipt: []byte(file), TlogProof: []byte(file[:len(file)/2])}
		if got := read(t, page(p)+file); got != readingOf(p) {
			t.Errorf("want the parts back, got %+v", got)
		}
	})
}
