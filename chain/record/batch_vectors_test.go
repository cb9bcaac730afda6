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
	codedVector
	Directory map[string]string `json:"directory,omitzero"`
	Content   *content          `json:"content,omitzero"`

	Differences []record.Difference `json:"differences,omitzero"`
	Erased      uint64              `json:"erased,omitzero"`
	DamagedLine uint64              `json:"damaged_line,omitzero"`
	ProvedLines uint64              `json:"proved_lines,omitzero"`
	Cause       string              `json:"cause,omitzero"`
}

type content struct {
	Path   string `json:"path"`
	Base64 []byte `json:"base64"`
}

func verdictOn(name, file string, want map[string]string) batchVector {
	return batchVector{Name: name, Receipt: file, Want: want}
}

func damaged(name string, line uint64, file string) batchVector {
	v := verdictOn(name, file, always(no))
	v.DamagedLine = line
	return v
}

func (v batchVector) given(o given) batchVector { v.Options = o; return v }

func (v batchVector) erasing(n uint64) batchVector { v.Erased = n; return v }

// accepting adds the option that accepts a finding.
func (v batchVector) accepting(code record.Code) batchVector {
	return v.given(given{"accept": string(code)})
}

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
	files, lines, twice, shop []string // leaves
	data                      []string // of the archive, the three batches, an archive that has a path twice, and shop
	archive, log              sample
	logSamples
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
	s.shop = []string{fileLeaf("README", "outer"), fileLeaf("docs/README", "docs"), fileLeaf("shop/README", "inner"), fileLeaf("x"+strings.Repeat("\u0316", 31), "marks")}
	s.data = append(s.data, fmt.Sprintf(`{"files":4,"root":"%s"}`, rootOf(s.shop)))
	s.addLogSamples()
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
		verdictOn("archive: with another signer", whole, always(wrongSender)).given(given{"from": string(address(stranger))}),
		verdictOn("archive: a later receipt for a published hash", whole+text(s.receipt(0, 4)), always("VALID by block 4")).given(given{"trust": s.hash(4)}),
		verdictOn("archive: saved with a mark, CRLF and blank lines", "\uFEFF"+strings.Join(a, " \r\n\r\n"), proved).dir(),
		verdictOn("archive: a leaf in another layout", a.splice(2, 2, reordered).String(), proved).dir(),
		verdictOn("archive: decomposed names", whole, proved).dir("caf\u00e9/\"menu\"\\.txt", "-", "cafe\u0301/\"menu\"\\.txt", "soup"),
		verdictOn("archive: three changes", whole, always(differs)).dir("2024/report.txt", strings.ToUpper(report), "2025/report.txt", "-", "2025/z", "").
			finds(record.Changed, "2024/report.txt", 0).finds(record.Missing, "2025/report.txt", 0).finds(record.Added, "2025/z", 0),
		verdictOn("archive: one file", whole, proved).file("/home/2024/report.txt", report),
		verdictOn("archive: one file under another name", whole, provedWith(record.CodeOtherName)).file("copy.txt", report),
		verdictOn("archive: one of two names with the same NFC", whole, proved).file("twins/\u00e9", "composed"),
		verdictOn("archive: one file in the place of another", whole, always(differs)).file("/home/2025/report.txt", report).finds(record.Changed, "2025/report.txt", 0),
		verdictOn("archive: one foreign file", whole, always(differs)).file("copy.txt", "foreign"),
		verdictOn("archive: erased, and the file is gone", without, provedWith(record.CodeErased)).dir("2024/report.txt", "-").erasing(1).accepting(record.CodeErased),
		verdictOn("archive: erased, the file is gone, and that is not accepted", without, always(no+"#erased")).dir("2024/report.txt", "-").erasing(1),
		verdictOn("archive: erased, and nothing is compared", without, always(no+"#erased")).erasing(1),
		verdictOn("archive: one file, and another is erased", without, provedWith(record.CodeErased)).file("/home/2025/report.txt", "next report\n").erasing(1),
		verdictOn("archive: one file, another is erased, and none may be", without, always(no+"#erased")).file("/home/2025/report.txt", "next report\n").erasing(1).
			given(given{"complete": "true"}),
		verdictOn("archive: a file under a new name, and another is erased", without, always(no+"#erased")).file("/home/copy.txt", "next report\n").erasing(1),
		verdictOn("archive: a file under a new name with its path, and another is erased", without, provedWith(record.CodeErased)).file("/home/copy.txt", "next report\n").erasing(1).
			given(given{"name": "2025/report.txt"}),
		verdictOn("archive: erased, and the file is there", without, always(differs)).dir().erasing(1).finds(record.Added, "2024/report.txt", 0),
		verdictOn("archive: one file in the place of an erased one", without, provedWith(record.CodeErased)).file("/home/2024/report.txt", "next report\n").erasing(1),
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
	}
}

func (s *batchSamples) logVectors() []batchVector {
	l, lines := s.log, sample(logged)
	whole, without := l.String(), l.splice(3, 3, erased(s.lines[1])).String()
	firstBatch := slices.Concat(l[:5], sample{s.final(1, 3)}).String()
	uncertified := damaged("log: an earlier receipt without a quorum", 10, l.splice(10, 10, text(s.receipt(1, 2, 1))).String())
	uncertified.Want = map[string]string{"genesis": no}
	return []batchVector{
		verdictOn("log: alone", whole, proved),
		verdictOn("log: with its lines", whole, proved).file("app.log", lines.String()),
		verdictOn("log: with CRLF, and no end of the last line", whole, proved).file("app.log", strings.Join(lines, "\r\n")),
		verdictOn("log: with a byte order mark", whole, proved).file("app.log", "\uFEFF"+lines.String()),
		verdictOn("log: with two marks of UTF-8", whole, always(differs)).file("app.log", "\uFEFF\uFEFF"+lines.String()).finds(record.Changed, "", 1),
		verdictOn("log: with four marks of UTF-16", firstBatch, proved).file("app.log", inUTF16(strings.Repeat("\uFEFF", 3)+lines[:3].String())),
		verdictOn("log: with five marks of UTF-16", firstBatch, always(differs)).file("app.log", inUTF16(strings.Repeat("\uFEFF", 4)+lines[:3].String())).finds(record.Changed, "", 1),
		verdictOn("log: with the hash of the last tip", whole, want("VALID by block 3", dated, dated)).given(given{"trust": s.hash(3)}),
		verdictOn("log: a changed line", whole, always(differs)).file("app.log", lines.splice(4, 4, "latin-1: \xe8").String()).finds(record.Changed, "", 4),
		verdictOn("log: a changed long line", whole, always(differs)).file("app.log", lines.splice(7, 7, "other").String()).finds(record.Changed, "", 7),
		verdictOn("log: a missing line", whole, always(differs)).file("app.log", lines.splice(4, 4).String()).finds(record.Missing, "", 4),
		verdictOn("log: an added line", whole, always(differs)).file("app.log", lines.splice(2, 1, "added").String()).finds(record.Added, "", 2),
		verdictOn("log: a changed line, and growth", whole, always(differs)).file("app.log", lines.splice(2, 2, "other").String()+"more\n").finds(record.Changed, "", 2),
		verdictOn("log: a missing line, and growth", whole, always(differs)).file("app.log", lines.splice(2, 2).String()+"more\n").finds(record.Missing, "", 2),
		verdictOn("log: an added line, and growth", whole, always(differs)).file("app.log", lines.splice(2, 1, "added").String()+"more\n").finds(record.Added, "", 2),
		verdictOn("log: a missing end", whole, always(differs)).file("app.log", lines[:6].String()).finds(record.Missing, "", 7),
		verdictOn("log: a directory is no log", whole, always(differs)).dir(),
		verdictOn("log: an erased line may have any text", without, provedWith(record.CodeErased)).file("app.log", lines.splice(2, 2, "[erased]").String()).erasing(1).
			accepting(record.CodeErased),
		verdictOn("log: an erased line is rewritten", without, always(no+"#erased")).file("app.log", lines.splice(2, 2, "pay eve").String()).erasing(1),
		verdictOn("log: an erased line, and another finding is accepted", without, always(no+"#erased")).file("app.log", lines.String()).erasing(1).accepting(record.CodeLogRestarted),
		verdictOn("log: both files end after a batch", slices.Concat(l[:5], sample{s.final(1, 3)}).String(), proved).file("app.log", lines[:3].String()),
		verdictOn("log: the last batch has no receipt", l[:14].String(), want(unknown, noReceiptYet, noReceiptYet)).file("app.log", lines.String()),
		verdictOn("log: leaves after the last batch", whole+checked(lineLeaf(8, "more"))[0], want(unknown, noReceiptYet, noReceiptYet)).file("app.log", lines.String()+"more\n"),
		verdictOn("log: no receipt at all", l[:4].String(), always(noReceiptYet)),
		verdictOn("log: an appended receipt of an earlier batch", whole+text(s.receipt(1, 4)), proved).file("app.log", lines.String()),
		verdictOn("log: in UTF-16, with an erased first line", slices.Concat(l[:5], sample{s.final(1, 3)}).splice(2, 2, erased(s.lines[0])).String(), provedWith(record.CodeErased)).
			file("app.log", inUTF16(lines[:3].String())).erasing(1).accepting(record.CodeErased),
		damaged("log: an appended receipt of an archive", 16, whole+s.final(0, 3)),
		damaged("log: a dropped first batch", 4, l.splice(10, 10).splice(2, 5).String()),
		damaged("log: a dropped batch", 10, l.splice(14, 14).splice(6, 8).String()),
		damaged("log: swapped batches", 4, slices.Concat(l[:1], l[5:8], l[1:5], l[8:]).String()),
		damaged("log: swapped leaves", 5, l.splice(2, 3, l[2], l[1]).String()),
		damaged("log: a dropped receipt", 13, l.splice(10, 10).String()),
		damaged("log: a batch of another signer", 15, l.splice(15, 15, text(s.signedBy(stranger, s.data[3]))).String()),
		damaged("log: a file as a line", 2, l.splice(2, 2, s.archive[1]).String()),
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
		verdictOn("item: with its file", file, provedWith(record.CodeOtherName)).file("copy.txt", report),
		verdictOn("item: indented", string(must(json.MarshalIndent(json.RawMessage(file), "", " "))), provedWith(record.CodeOtherName)).file("copy.txt", report),
		verdictOn("item: with its directory", file, proved).dir("2025/report.txt", "-"),
		verdictOn("item: with another file", file, always(differs)).file("report.txt", "other").finds(record.Changed, "2024/report.txt", 0),
		verdictOn("item: with another signer", file, always(wrongSender)).given(given{"from": string(address(stranger))}),
		verdictOn("item: a line", line, proved),
		verdictOn("item: a line with its log", line, proved).file("app.log", sample(logged).String()),
		verdictOn("item: a line with its log in UTF-16", s.item(s.lines[:3], 1, s.final(1, 3)), proved).file("app.log", inUTF16(sample(logged[:3]).String())),
		verdictOn("item: a line with another log", line, always(differs)).file("app.log", "\n"+sample(logged).String()).finds(record.Changed, "", 8),
		damaged("item: an edited path", 1, strings.Replace(file, "2024/", "2023/", 1)),
		damaged("item: another index", 1, strings.Replace(file, `"index":1`, `"index":0`, 1)),
		damaged("item: the receipt of another batch", 1, s.item(s.files, 1, s.final(4, 3))),
		damaged("item: an erased leaf", 1, strings.Replace(file, s.files[1], erased(s.files[1]), 1)),
		damaged("item: cut off", 1, file[:400]),
	}
}

// demandVectors has demands, erased items, and files whose item is not certain.
func (s *batchSamples) demandVectors() []batchVector {
	a, lines := s.archive, sample(logged)
	file, line := s.item(s.files, 1, s.final(0, 3)), s.item(s.lines[5:], 2, s.final(3, 3))
	shop := slices.Concat(a[:1], checked(s.shop...), sample{s.data[5], s.final(5, 3)}).String()
	noFile := slices.Clone(a)
	for i, leaf := range s.files {
		noFile[1+i] = erased(leaf)
	}
	noLine := slices.Concat(s.log[:1], sample{erased(s.lines[0]), erased(s.lines[1]), erased(s.lines[2]), s.data[1], s.final(1, 3)}).String()
	noLineOfAll := s.log.String() // which, unlike noLine, has the last batch of the chain
	for _, leaf := range s.lines {
		noLineOfAll = strings.Replace(noLineOfAll, checked(leaf)[0], erased(leaf), 1)
	}
	empty := verdictOn("erased: all files, and the directory is empty", noFile.String(), always(unknown+"#all_erased")).erasing(8).accepting(record.CodeErased)
	empty.Directory = map[string]string{}
	marks := verdictOn("archive: a name with 31 combining marks", shop, proved)
	marks.Directory = map[string]string{"README": "outer", "docs/README": "docs", "shop/README": "inner", "x" + strings.Repeat("\u0316", 31): "marks"}
	complete, ambiguous := given{"complete": "true"}, always(unknown+"#ambiguous_path")
	return []batchVector{
		empty, marks,
		verdictOn("erased: all lines", noLine, always(unknown+"#all_erased")).file("app.log", "any\ntext\nat all\n").erasing(3).accepting(record.CodeErased),
		verdictOn("erased: all lines, and one is missing", noLine, always(differs)).file("app.log", "any\ntext\n").erasing(3).finds(record.Missing, "", 3),
		verdictOn("erased: all lines, and the log has grown", noLineOfAll, always(unknown+"#all_erased")).file("app.log", lines.String()+"more\n").erasing(8).accepting(record.CodeErased),
		verdictOn("erased: all files, and one is compared", noFile.String(), always(differs)).file("copy.txt", "foreign").erasing(8),
		verdictOn("erased: all files, and a path is demanded", noFile.String(), always(wrongName)).given(given{"name": "other.txt"}).erasing(8),
		verdictOn("erased: one of two names with the same NFC", a.splice(7, 7, erased(s.files[5])).String(), provedWith(record.CodeErased)).dir("twins/\u00e9", "-").erasing(1).accepting(record.CodeErased),
		verdictOn("demanded: a complete archive", a.String(), proved).dir().given(complete),
		verdictOn("demanded: a complete log with an erased line", s.log.splice(3, 3, erased(s.lines[1])).String(), always(no+"#erased")).
			file("app.log", lines.String()).given(given{"complete": "true", "accept": "erased"}).erasing(1),
		verdictOn("demanded: a path in an archive", a.String(), proved).given(given{"name": "2024/report.txt"}),
		verdictOn("demanded: a path, with its file", a.String(), proved).file("/home/2025/report.txt", report).given(given{"name": "2024/report.txt"}),
		verdictOn("demanded: a path, with the file of another", a.String(), always(differs)).file("report.txt", report).given(given{"name": "2025/report.txt"}).
			finds(record.Changed, "2025/report.txt", 0),
		verdictOn("demanded: a path that the archive does not have", a.String(), always(wrongName)).file("report.txt", report).given(given{"name": "report.txt"}),
		verdictOn("demanded: the path of an item", file, proved).file("report.txt", report).given(given{"name": "2024/report.txt"}),
		verdictOn("demanded: the path of an item, with a copy under another name", file, proved).file("stdin", report).given(given{"name": "2024/report.txt"}),
		verdictOn("demanded: another path of an item", file, always(wrongName)).file("report.txt", report).given(given{"name": "2025/report.txt"}),
		verdictOn("demanded: a name of a log", s.log.String(), always(unknown+"#cannot_check")).given(given{"name": "app.log"}),
		verdictOn("compared: the text of a line", line, proved).given(given{"text": "stop"}),
		verdictOn("compared: another text than the line", line, always(differs)).given(given{"text": "start"}),
		verdictOn("compared: a text with a log", s.log.String(), always(unknown+"#cannot_check")).given(given{"text": "stop"}),
		verdictOn("paths: two fit, and the file equals the longer one", shop, provedWith(record.CodeAmbiguousPath)).file("/home/shop/README", "inner"),
		verdictOn("paths: two fit, and the file equals the shorter one", shop, ambiguous).file("/home/shop/README", "outer"),
		verdictOn("paths: two fit, and the file equals none", shop, always(differs)).file("/home/shop/README", "other").finds(record.Changed, "shop/README", 0),
		verdictOn("paths: only the name is known", shop, ambiguous).file("README", "docs"),
		verdictOn("paths: only the name is known, and it fits", shop, proved).file("README", "outer"),
	}
}

// restartVectors has a log whose salts mark a restart. It is on another branch, so only the genesis file proves it.
func (s *batchSamples) restartVectors() []batchVector {
	leaves := []string{fmt.Sprintf(`{"line":"again","salt":"%x%s"}`, "lost", salt("again", 0)[8:])}
	batch := fmt.Sprintf(`{"lines":1,"root":"%s"}`, rootOf(leaves))
	receipt := text(newBranch(s.rules.Params, 3, sender, batch).receipt(0, 3, 1, 2, 3))
	log, line := slices.Concat(s.log[:1], checked(leaves...), sample{batch, receipt}).String(), s.item(leaves, 0, receipt)
	refused := map[string]string{"genesis": no + "#log_restarted"}
	accepted := map[string]string{"genesis": provedWith(record.CodeLogRestarted)["genesis"]}
	return []batchVector{
		verdictOn("restarted: a log", log, refused).file("app.log", "again\n"),
		verdictOn("restarted: a log, and that is accepted", log, accepted).file("app.log", "again\n").accepting(record.CodeLogRestarted),
		verdictOn("restarted: a line", line, refused).file("app.log", "again\n"),
		verdictOn("restarted: a line, and that is accepted", line, accepted).file("app.log", "again\n").accepting(record.CodeLogRestarted),
	}
}

// layoutVectors has each kind of receipt file as JSON tools write it.
func (s *batchSamples) layoutVectors() []batchVector {
	indent := func(values sample) (indented sample) {
		for _, value := range values {
			indented = append(indented, string(must(json.MarshalIndent(json.RawMessage(value), "", "  "))))
		}
		return indented
	}
	file, blank := s.item(s.files, 1, s.final(0, 3)), strings.Repeat("\n", 5000)
	start, receipt, _ := strings.Cut(file, `,"receipt":`)
	reordered := `{"receipt":` + indent(sample{strings.TrimSuffix(receipt, "}")})[0] + blank + "," + start[1:] + "}"
	escaped := strings.NewReplacer(`"format":"lp2p-`, `"\u0066ormat":"\u006cp2p-`, `{"check"`, `{ "check"`)
	return []batchVector{
		verdictOn("layout: an indented archive", indent(s.archive).String(), proved).dir(),
		verdictOn("layout: an indented log with CRLF", strings.ReplaceAll(indent(s.log).String(), "\n", "\r\n"), proved).file("app.log", sample(logged).String()),
		verdictOn("layout: commas at the start of lines", strings.ReplaceAll(s.archive.String(), `,"salt"`, "\n,\"salt\""), proved).dir(),
		verdictOn("layout: an archive after many blank lines", blank+s.archive.String(), proved).dir(),
		verdictOn("layout: an archive with escapes", escaped.Replace(s.archive.String()), proved).dir(),
		verdictOn("layout: an item after many blank lines", blank+file, proved).file("report.txt", report),
		verdictOn("layout: an item whose receipt comes first", reordered, proved).file("report.txt", report),
		damaged("layout: an edited path in an indented archive", 5, strings.Replace(indent(s.archive).String(), "2024.txt", "2023.txt", 1)),
		damaged("layout: an indented archive that is cut in an item", 5, strings.Join(strings.Split(indent(s.archive).String(), "\n")[:7], "\n")),
	}
}

var (
	samples      = sync.OnceValue(newBatchSamples)
	batchVectors = sync.OnceValue(func() batchChain {
		s := samples()
		vectors := slices.Concat(s.archiveVectors(), s.logVectors(), s.growthVectors(), s.tornVectors(), s.causeVectors(), s.itemVectors(), s.demandVectors(), s.restartVectors(), s.layoutVectors(),
			s.excludeVectors(), s.incompleteVectors())
		for i, v := range vectors {
			vectors[i].codedVector = coded(v.vector, v.Directory != nil || v.Content != nil)
		}
		return batchChain{s.with(nil), vectors}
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
