package record_test

//go:generate go test -run TestBatchVectorsAreCurrent -update .

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"unicode/utf16"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// batchChain is testdata/batches.json, which protocol §13 describes.
type batchChain struct {
	vectorChain
	Vectors []batchVector `json:"vectors"`
}

type batchVector struct {
	vector
	Directory map[string]string `json:"directory,omitzero"`
	Content   *content          `json:"content,omitzero"`

	Differences []record.Difference `json:"differences,omitzero"`
	Erased      uint64              `json:"erased,omitzero"`
	DamagedLine uint64              `json:"damaged_line,omitzero"`
}

type content struct {
	Path   string `json:"path"`
	Base64 []byte `json:"base64"`
}

func verdictOn(name, file string, want map[string]string) batchVector {
	return batchVector{vector: vector{Name: name, Receipt: file, Want: want}}
}

func damaged(name string, line uint64, file string) batchVector {
	v := verdictOn(name, file, always(no))
	v.DamagedLine = line
	return v
}

func (v batchVector) given(o given) batchVector { v.Options = o; return v }

func (v batchVector) erasing(n uint64) batchVector { v.Erased = n; return v }

func (v batchVector) file(path, text string) batchVector {
	v.Content = &content{path, []byte(text)}
	return v
}

// dir gives the archived files with edits: pairs of path and content, where "-" removes a file.
func (v batchVector) dir(edits ...string) batchVector {
	v.Directory = maps.Clone(archived)
	for edit := range slices.Chunk(edits, 2) {
		if v.Directory[edit[0]] = edit[1]; edit[1] == "-" {
			delete(v.Directory, edit[0])
		}
	}
	return v
}

func (v batchVector) finds(change record.Change, path string, line uint64) batchVector {
	v.Differences = append(v.Differences, record.Difference{Change: change, Path: path, Line: line})
	return v
}

// archived has paths whose order differs by elements, by UTF-16 and by bytes.
var archived = map[string]string{
	"2024.txt": "", "2024/report.txt": report, "2025/report.txt": "next report\n", "caf\u00e9/\"menu\"\\.txt": "soup",
	"twins/e\u0301": "decomposed", "twins/\u00e9": "composed", "\uff5e": "tilde", "\U0001f4c1": "folder",
}

var logged = []string{"start", `{"level":"info","text":"<é>	\u2028"}` + "\x1b\u2028", "", "latin-1: \xe9", "tick", "tick", "stands for a long line", "stop"}

// sample is a receipt file as a list of lines. Its leaves are encoded without the code under test.
type sample []string

func (s sample) String() string { return strings.Join(s, "\n") + "\n" }

// splice replaces the lines from..to, which count from 1 and include both.
func (s sample) splice(from, to int, lines ...string) sample {
	return slices.Concat(s[:from-1], lines, s[to:])
}

func inUTF16(s string) string {
	return string(must(binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\uFEFF"+s)))))
}

func quoted(s string) string {
	return `"` + strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\t", `\t`, "\x1b", `\u001b`).Replace(s) + `"`
}

func salt(item string, i int) string {
	sum := sha256.Sum256(fmt.Append(nil, item, i))
	return hex.EncodeToString(sum[:16])
}

func fileLeaf(path, text string) string {
	return fmt.Sprintf(`{"path":%s,"salt":"%s","sha256":"%x","size":%d}`, quoted(path), salt(path, 0), sha256.Sum256([]byte(text)), len(text))
}

func lineLeaf(i int, text string) string {
	switch {
	case strings.Contains(text, "long"):
		return fmt.Sprintf(`{"salt":"%s","sha256":"%x","size":%d}`, salt(text, i), sha256.Sum256([]byte(text)), len(text))
	case strings.Contains(text, "latin"):
		return fmt.Sprintf(`{"line_base64":"%s","salt":"%s"}`, base64.StdEncoding.EncodeToString([]byte(text)), salt(text, i))
	}
	return fmt.Sprintf(`{"line":%s,"salt":"%s"}`, quoted(text), salt(text, i))
}

func checked(leaves ...string) (lines []string) {
	for _, leaf := range leaves {
		hash := merkle.LeafHash([]byte(leaf))
		lines = append(lines, fmt.Sprintf(`{"check":"%x",%s`, hash[:4], leaf[1:]))
	}
	return lines
}

// erased returns the line that stands for a leaf, or for the node above several.
func erased(leaves ...string) string { return fmt.Sprintf(`{"erased":"%s"}`, rootOf(leaves)) }

func entriesOf(leaves []string) (entries [][]byte) {
	for _, leaf := range leaves {
		entries = append(entries, []byte(leaf))
	}
	return entries
}

func rootOf(leaves []string) chain.Hash { return merkle.Root(entriesOf(leaves)) }

func header(format record.Format, key byte) string {
	return fmt.Sprintf(`{"format":"%s","from":"%s"}`, format, address(key))
}

// batchSamples has an archive, and a log of three batches, on one chain.
type batchSamples struct {
	branch
	files, lines, twice []string // leaves
	data                []string // of the archive, the three batches, and an archive that has a path twice
	archive, log        sample
}

func newBatchSamples() *batchSamples {
	s := &batchSamples{twice: []string{fileLeaf("a", "yes"), fileLeaf("a", "no")}}
	for _, path := range slices.Sorted(maps.Keys(archived)) {
		s.files = append(s.files, fileLeaf(path, archived[path]))
	}
	for i, line := range logged {
		s.lines = append(s.lines, lineLeaf(i, line))
	}
	s.data = []string{fmt.Sprintf(`{"files":8,"root":"%s"}`, rootOf(s.files)), fmt.Sprintf(`{"lines":3,"root":"%s"}`, rootOf(s.lines[:3]))}
	for _, part := range [][2]int{{3, 5}, {5, 8}} {
		s.data = append(s.data, fmt.Sprintf(`{"after":%d,"lines":%d,"previous":"%x","root":"%s"}`,
			part[0], part[1]-part[0], sha256.Sum256([]byte(s.data[len(s.data)-1])), rootOf(s.lines[part[0]:part[1]])))
	}
	s.data = append(s.data, fmt.Sprintf(`{"files":2,"root":"%s"}`, rootOf(s.twice)))
	s.branch = newBranch(params("union", "authority"), 5, sender, s.data...)
	s.archive = slices.Concat(sample{header(record.Archive, sender)}, checked(s.files...), sample{s.data[0], s.final(0, 3)})
	// Lines 2-4 are leaves, 5 a batch, 6-7 leaves, 8 a batch, 9 a leaf, 10 a receipt, 11-12 leaves, 13 a batch, 14-15 receipts.
	s.log = slices.Concat(sample{header(record.Log, sender)}, checked(s.lines[:3]...), s.data[1:2], checked(s.lines[3:5]...), s.data[2:3],
		checked(s.lines[5]), sample{s.final(1, 2)}, checked(s.lines[6:]...), sample{s.data[3], s.final(2, 2), s.final(3, 3)})
	return s
}

func (s *batchSamples) final(index, tip uint64) string { return text(s.receipt(index, tip, 1, 2, 3)) }

func (s *batchSamples) item(leaves []string, index uint64, receipt string) string {
	var path []string
	for _, hash := range must(merkle.EntryProof(entriesOf(leaves), index)) {
		path = append(path, fmt.Sprintf(`"%x"`, hash))
	}
	return fmt.Sprintf(`{"format":"lp2p-item/1","index":%d,"leaf":%s,"proof":[%s],"receipt":%s}`, index, leaves[index], strings.Join(path, ","), receipt)
}

var proved = want(unknown, dated, dated)

func (s *batchSamples) archiveVectors() []batchVector {
	a := s.archive
	whole, without := a.String(), a.splice(3, 3, erased(s.files[1])).String()
	reordered := `{ "size": 0, ` + strings.NewReplacer(`,"size":0`, "", "2024", `\u0032024`).Replace(a[1][1:])
	forged := slices.Concat(s.files[:1], []string{fileLeaf("2024/report.txt", "forged")}, s.files[2:])
	return []batchVector{
		verdictOn("archive: alone", whole, proved),
		verdictOn("archive: with its directory", whole, proved).dir(),
		verdictOn("archive: with its signer", whole, proved).given(given{"from": string(address(sender))}),
		verdictOn("archive: with another signer", whole, always(no)).given(given{"from": string(address(stranger))}),
		verdictOn("archive: a later receipt for a published hash", whole+text(s.receipt(0, 4)), always("VALID by block 4")).given(given{"trust": s.hash(4)}),
		verdictOn("archive: saved with a mark, CRLF and blank lines", "\uFEFF"+strings.Join(a, " \r\n\r\n"), proved).dir(),
		verdictOn("archive: a leaf in another layout", a.splice(2, 2, reordered).String(), proved).dir(),
		verdictOn("archive: decomposed names", whole, proved).dir("caf\u00e9/\"menu\"\\.txt", "-", "cafe\u0301/\"menu\"\\.txt", "soup"),
		verdictOn("archive: three changes", whole, always(no)).dir("2024/report.txt", strings.ToUpper(report), "2025/report.txt", "-", "2025/z", "").
			finds(record.Changed, "2024/report.txt", 0).finds(record.Missing, "2025/report.txt", 0).finds(record.Added, "2025/z", 0),
		verdictOn("archive: one file", whole, proved).file("/home/2024/report.txt", report),
		verdictOn("archive: one file under another name", whole, proved).file("copy.txt", report),
		verdictOn("archive: one of two names with the same NFC", whole, proved).file("twins/\u00e9", "composed"),
		verdictOn("archive: one file in the place of another", whole, always(no)).file("/home/2025/report.txt", report).finds(record.Changed, "2025/report.txt", 0),
		verdictOn("archive: one foreign file", whole, always(no)).file("copy.txt", "foreign"),
		verdictOn("archive: erased, and the file is gone", without, proved).dir("2024/report.txt", "-").erasing(1),
		verdictOn("archive: erased, and the file is there", without, always(no)).dir().erasing(1).finds(record.Added, "2024/report.txt", 0),
		verdictOn("archive: one file in the place of an erased one", without, proved).file("/home/2024/report.txt", "next report\n").erasing(1),
		damaged("archive: an edited path", 3, strings.Replace(whole, "2024/report", "2024/resort", 1)),
		damaged("archive: a forged leaf", 10, a.splice(3, 3, checked(forged[1])...).String()),
		damaged("archive: a forged leaf and batch", 11, a.splice(3, 3, checked(forged[1])...).splice(10, 10, fmt.Sprintf(`{"files":8,"root":"%s"}`, rootOf(forged))).String()),
		damaged("archive: reordered leaves", 4, a.splice(3, 4, a[3], a[2]).String()),
		damaged("archive: a dropped leaf", 9, a.splice(3, 3).String()),
		damaged("archive: a repeated leaf", 4, a.splice(3, 3, a[2], a[2]).String()),
		damaged("archive: a node as an erased leaf", 9, a.splice(2, 3, erased(s.files[:2]...)).String()),
		damaged("archive: a leaf after the batch", 12, whole+checked(fileLeaf("\U0001f4c2", ""))[0]),
		damaged("archive: a path that leads out", 2, a.splice(2, 2, checked(fileLeaf("../x", ""))...).String()),
		damaged("archive: a path is on record twice", 3, slices.Concat(a[:1], checked(s.twice...), sample{s.data[4], s.final(4, 3)}).String()),
		damaged("archive: another sender in the first line", 11, a.splice(1, 1, header(record.Archive, stranger)).String()),
		damaged("archive: cut in a line", 4, a[:3].String()+a[3][:40]),
		damaged("archive: cut after a leaf", 5, a[:5].String()),
		damaged("archive: cut before the receipt", 10, a[:10].String()),
	}
}

func (s *batchSamples) logVectors() []batchVector {
	l, lines := s.log, sample(logged)
	whole, without := l.String(), l.splice(3, 3, erased(s.lines[1])).String()
	uncertified := damaged("log: an earlier receipt without a quorum", 10, l.splice(10, 10, text(s.receipt(1, 2, 1))).String())
	uncertified.Want = map[string]string{"genesis": no}
	return []batchVector{
		verdictOn("log: alone", whole, proved),
		verdictOn("log: with its lines", whole, proved).file("app.log", lines.String()),
		verdictOn("log: with CRLF, and no end of the last line", whole, proved).file("app.log", strings.Join(lines, "\r\n")),
		verdictOn("log: with a byte order mark", whole, proved).file("app.log", "\uFEFF"+lines.String()),
		verdictOn("log: with the hash of the last tip", whole, want("VALID by block 3", dated, dated)).given(given{"trust": s.hash(3)}),
		verdictOn("log: a changed line", whole, always(no)).file("app.log", lines.splice(4, 4, "latin-1: \xe8").String()).finds(record.Changed, "", 4),
		verdictOn("log: a changed long line", whole, always(no)).file("app.log", lines.splice(7, 7, "other").String()).finds(record.Changed, "", 7),
		verdictOn("log: a missing line", whole, always(no)).file("app.log", lines.splice(4, 4).String()).finds(record.Missing, "", 4),
		verdictOn("log: an added line", whole, always(no)).file("app.log", lines.splice(2, 1, "added").String()).finds(record.Added, "", 2),
		verdictOn("log: a missing end", whole, always(no)).file("app.log", lines[:6].String()).finds(record.Missing, "", 7),
		verdictOn("log: an added end", whole, always(no)).file("app.log", lines.String()+"more\n").finds(record.Added, "", 9),
		verdictOn("log: a directory is no log", whole, always(no)).dir(),
		verdictOn("log: an erased line may have any text", without, proved).file("app.log", lines.splice(2, 2, "[erased]").String()).erasing(1),
		verdictOn("log: both files end after a batch", slices.Concat(l[:5], sample{s.final(1, 3)}).String(), proved).file("app.log", lines[:3].String()),
		verdictOn("log: the last batch has no receipt", l[:14].String(), always(unknown)).file("app.log", lines.String()),
		verdictOn("log: leaves after the last batch", whole+checked(lineLeaf(8, "more"))[0], always(unknown)).file("app.log", lines.String()+"more\n"),
		verdictOn("log: no receipt at all", l[:4].String(), always(unknown)),
		verdictOn("log: an appended receipt of an earlier batch", whole+text(s.receipt(1, 4)), proved).file("app.log", lines.String()),
		verdictOn("log: in UTF-16, with an erased first line", slices.Concat(l[:5], sample{s.final(1, 3)}).splice(2, 2, erased(s.lines[0])).String(), proved).
			file("app.log", inUTF16(lines[:3].String())).erasing(1),
		damaged("log: an appended receipt of an archive", 16, whole+s.final(0, 3)),
		damaged("log: a dropped first batch", 4, l.splice(10, 10).splice(2, 5).String()),
		damaged("log: a dropped batch", 10, l.splice(14, 14).splice(6, 8).String()),
		damaged("log: swapped batches", 4, slices.Concat(l[:1], l[5:8], l[1:5], l[8:]).String()),
		damaged("log: swapped leaves", 5, l.splice(2, 3, l[2], l[1]).String()),
		damaged("log: a dropped receipt", 13, l.splice(10, 10).String()),
		damaged("log: a batch of another signer", 15, l.splice(15, 15, text(s.signedBy(stranger, s.data[3]))).String()),
		damaged("log: a file as a line", 2, l.splice(2, 2, s.archive[1]).String()),
		damaged("log: cut in a line", 15, whole[:len(whole)-100]),
		uncertified,
	}
}

// signedBy returns a final receipt of a record that another key has signed and sent.
func (s *batchSamples) signedBy(key byte, data string) *chain.Receipt {
	b, state := branch{s.rules, s.blocks[:1:1]}, s.rules.GenesisState()
	txs := []*chain.Transaction{s.rules.Sign(chain.Transaction{Data: data}, seed(key))}
	for _, model := range s.blocks[1:4] {
		h := state.NextHeader(model.Miner, "", model.Timestamp)
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Hash = h.ComputeHash()
		for producer := byte(1); producer <= 4; producer++ {
			if address(producer) == h.Miner {
				h.Sign(seed(producer))
			}
		}
		b.blocks, state, txs = append(b.blocks, chain.NewBlock(h, txs)), state.Extend(&h), nil
	}
	return b.receipt(0, 3, 1, 2, 3)
}

func (s *batchSamples) itemVectors() []batchVector {
	file, line := s.item(s.files, 1, s.final(0, 3)), s.item(s.lines[5:], 2, s.final(3, 3))
	return []batchVector{
		verdictOn("item: alone", file, proved),
		verdictOn("item: with its file", file, proved).file("copy.txt", report),
		verdictOn("item: indented", string(must(json.MarshalIndent(json.RawMessage(file), "", " "))), proved).file("copy.txt", report),
		verdictOn("item: with its directory", file, proved).dir("2025/report.txt", "-"),
		verdictOn("item: with another file", file, always(no)).file("report.txt", "other").finds(record.Changed, "2024/report.txt", 0),
		verdictOn("item: with another signer", file, always(no)).given(given{"from": string(address(stranger))}),
		verdictOn("item: a line", line, proved),
		verdictOn("item: a line with its log", line, proved).file("app.log", sample(logged).String()),
		verdictOn("item: a line with its log in UTF-16", s.item(s.lines[:3], 1, s.final(1, 3)), proved).file("app.log", inUTF16(sample(logged[:3]).String())),
		verdictOn("item: a line with another log", line, always(no)).file("app.log", "\n"+sample(logged).String()).finds(record.Changed, "", 8),
		damaged("item: an edited path", 1, strings.Replace(file, "2024/", "2023/", 1)),
		damaged("item: another index", 1, strings.Replace(file, `"index":1`, `"index":0`, 1)),
		damaged("item: the receipt of another batch", 1, s.item(s.files, 1, s.final(4, 3))),
		damaged("item: an erased leaf", 1, strings.Replace(file, s.files[1], erased(s.files[1]), 1)),
		damaged("item: cut off", 1, file[:400]),
	}
}

var (
	samples      = sync.OnceValue(newBatchSamples)
	batchVectors = sync.OnceValue(func() batchChain {
		s := samples()
		return batchChain{s.with(nil), slices.Concat(s.archiveVectors(), s.logVectors(), s.itemVectors())}
	})
)

func TestBatchVectorsAreCurrent(t *testing.T) {
	const path = "testdata/batches.json"
	want := append(must(json.MarshalIndent(batchVectors(), "", " ")), '\n')
	if *update {
		if err := os.WriteFile(path, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s is out of date (%v): run go generate ./chain/record", path, err)
	}
}
