package record_test

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/witnesstest"
)

// witnessFile is testdata/witnesses.json, which protocol §13 describes.
type witnessFile struct {
	Genesis     chain.Params    `json:"genesis"`
	Vectors     []witnessVector `json:"vectors"`
	BadPolicies []badPolicy     `json:"bad_policies"`
}

type witnessVector struct {
	Name      string            `json:"name"`
	Receipt   string            `json:"receipt"`
	Policy    string            `json:"policy"`
	TLogProof string            `json:"tlog_proof,omitempty"`
	Alone     outcome           `json:"alone"`
	Genesis   outcome           `json:"genesis"`
	Witnessed *record.Witnessed `json:"witnessed,omitempty"` // of a VALID outcome
}

type outcome struct {
	Result record.Result `json:"result"`
	Code   record.Code   `json:"code"`
	Date   time.Time     `json:"date,omitzero"`
}

type badPolicy struct {
	Name   string `json:"name"`
	Policy string `json:"policy"`
	Line   int    `json:"line"` // 0 if a line is missing
}

const (
	origin   = "north.example.org/union"
	cosigned = 1_768_478_700 // 12:05:00
)

var (
	logKey                   = witnesstest.LogKey(origin, "")
	auditor, notary, library = witnesstest.WitnessKey("auditor.example.org"), witnesstest.WitnessKey("notary.example.org"), witnesstest.WitnessKey("library.example.org")

	policyKeys = fmt.Sprintf("log %s\nwitness auditor %s https://auditor.example.org\nwitness notary %s\nwitness library %s\n", logKey, auditor, notary, library)
	twoOfThree = policyKeys + "group outside 2 auditor notary library\nquorum outside\n"
)

// tlog is the block hashes of a log.
type tlog [][]byte

func (b branch) tlog() (l tlog) {
	for _, block := range b.blocks {
		l = append(l, block.Hash[:])
	}
	return l
}

func (l tlog) text() string { return checkpoint.Text(origin, uint64(len(l)), merkle.Root(l)) }

// proof returns a tlog-proof with these signature lines.
func (l tlog) proof(height uint64, lines ...string) string {
	p := checkpoint.Proof{Height: height, Block: chain.Hash(l[height]), Path: must(merkle.EntryProof(l, height))}
	p.Checkpoint = []byte(l.text() + "\n" + strings.Join(lines, ""))
	return string(p.Marshal())
}

// signed returns a tlog-proof that the log has signed, and then the witnesses, one each minute.
func (l tlog) signed(height uint64, witnesses ...witnesstest.Key) string {
	lines := []string{logKey.Sign(l.text())}
	for i, w := range witnesses {
		lines = append(lines, w.Cosign(l.text(), cosigned+60*uint64(i)))
	}
	return l.proof(height, lines...)
}

func withoutExtra(proof string) string {
	return strings.Join(slices.Delete(strings.Split(proof, "\n"), 1, 2), "\n")
}

func rightWitnessVectors(b branch) []witnessVector {
	l, receipt := b.tlog(), text(b.receipt(3, 3, 1, 2, 3))
	right := func(name, policy, proof string, minute int64, witnesses ...string) witnessVector {
		v := witnessVector{Name: name, Receipt: receipt, Policy: policy, TLogProof: proof, Alone: outcome{Result: record.Valid, Code: record.CodeValid}}
		v.Genesis = outcome{record.Valid, record.CodeValid, time.Date(2026, 1, 15, 12, 0, 17, 0, time.UTC)}
		v.Witnessed = &record.Witnessed{Origin: origin, Size: uint64(len(l)), Witnesses: witnesses}
		if witnesses != nil {
			v.Witnessed.By = time.Unix(cosigned+60*minute, 0).UTC()
		}
		return v
	}
	two, all := l.signed(3, auditor, notary), l.signed(3, library, notary, auditor)
	windows := func(text string) string { return "\uFEFF" + strings.ReplaceAll(text, "\n", " \r\n") + "\r\n" }
	smallest := right("right: the tip is the last block of the checkpoint", twoOfThree, l[:4].signed(3, auditor, notary), 1, "auditor", "notary")
	smallest.Witnessed.Size = 4
	uncertified := right("incomplete: witnesses do not replace the certificate", twoOfThree, two, 1, "auditor", "notary")
	uncertified.Receipt, uncertified.Genesis = text(b.receipt(3, 3)), outcome{Result: record.NotProved, Code: record.CodeNoTrust}
	return []witnessVector{
		right("right: two of three witnesses", twoOfThree, two, 1, "auditor", "notary"),
		right("right: a third witness does not make the time later", twoOfThree, all, 1, "notary", "library"),
		right("right: one witness", policyKeys+"quorum auditor\n", two, 0, "auditor"),
		right("right: groups in a group", policyKeys+"group a any auditor notary\ngroup b all a library\nquorum b\n", l.signed(3, notary, auditor, library), 2, "auditor", "notary", "library"),
		right("right: a policy without a quorum", "log "+logKey.String()+"\nquorum none\n", l.signed(3), 0),
		right("right: an unknown witness is ignored", twoOfThree, l.signed(3, witnesstest.WitnessKey("other.example.org"), auditor, notary), 2, "auditor", "notary"),
		right("right: a proof without the line extra", twoOfThree, withoutExtra(two), 1, "auditor", "notary"),
		right("reformatted: a byte order mark, CRLF, spaces and comments", windows("# ours\n\n\t"+strings.Replace(twoOfThree, "quorum outside", "quorum\toutside # two", 1)), windows(two), 1, "auditor", "notary"),
		right("reformatted: no last line end", strings.TrimSpace(twoOfThree), strings.TrimSpace(two), 1, "auditor", "notary"),
		smallest, uncertified,
	}
}

func wrongWitnessVectors(b branch) []witnessVector {
	second := newBranch(b.rules.Params, 9, sender, "never recorded")
	l, right, forged := b.tlog(), text(b.receipt(3, 3, 1, 2, 3)), text(second.receipt(0, 3, 1, 2, 3, 4))
	above := text(second.receipt(0, uint64(len(l)), 1, 2, 3, 4))
	appended := append(slices.Clone(l), second.tlog()[len(l)])
	wrong := func(name, receipt, proof string, code record.Code) witnessVector {
		want := outcome{Result: record.NotProved, Code: code}
		if code == record.CodeOtherCheckpoint {
			want.Result = record.NotValid
		}
		return witnessVector{Name: name, Receipt: receipt, Policy: twoOfThree, TLogProof: proof, Alone: want, Genesis: want}
	}
	two, byLog, byAuditor, byNotary := l.signed(3, auditor, notary), logKey.Sign(l.text()), auditor.Cosign(l.text(), cosigned), notary.Cosign(l.text(), cosigned)
	elsewhere := strings.Replace(l.text(), "north", "south", 1)
	path := strings.Split(two, "\n")
	const early, bad, other = record.CodeNotWitnessed, record.CodeBadCheckpoint, record.CodeOtherCheckpoint
	return []witnessVector{
		wrong("incomplete: no proof", right, "", early),
		wrong("incomplete: the checkpoint has the record's block, but not the tip", right, l[:3].signed(1, auditor, notary), early),
		wrong("incomplete: one of three witnesses", right, l.signed(3, auditor), early),
		wrong("incomplete: one witness twice", right, l.signed(3, auditor, auditor), early),
		wrong("incomplete: a cosignature without a time", right, l.proof(3, byLog, byAuditor, notary.Cosign(l.text(), 0)), early),
		wrong("incomplete: a cosignature after the year 9999", right, l.proof(3, byLog, byAuditor, notary.Cosign(l.text(), 1<<63)), early),
		wrong("incomplete: a checkpoint without enough witnesses refutes nothing", right, second.tlog().signed(3, auditor), early),
		wrong("incomplete: cut off", right, two[:len(two)/3], bad),
		wrong("foreign: the proof of another block", right, l.signed(4, auditor, notary), bad),
		wrong("foreign: another key of the log", right, l.proof(3, witnesstest.LogKey(origin, "other").Sign(l.text()), byAuditor, byNotary), bad),
		wrong("foreign: another origin", right, strings.Replace(l.proof(3, logKey.Sign(elsewhere), auditor.Cosign(elsewhere, cosigned), notary.Cosign(elsewhere, cosigned)), l.text(), elsewhere, 1), bad),
		wrong("forged: a cosignature of another checkpoint", right, l.proof(3, byLog, byAuditor, notary.Cosign(l[:4].text(), cosigned)), bad),
		wrong("forged: a changed path", right, strings.Replace(two, path[3], path[4], 1), bad),
		wrong("forged: a second history, with its own checkpoint", forged, second.tlog().signed(3), early),
		wrong("forged: a second history, with the witnessed checkpoint", forged, two, other),
		wrong("forged: a second history, and a proof that does not name its block", forged, withoutExtra(two), bad),
		wrong("forged: a second history whose tip is above the checkpoint", above, l.signed(1, auditor, notary), other),
		wrong("forged: a second history whose tip was appended to the log", above, appended.signed(uint64(len(l)), auditor, notary), other),
	}
}

func badPolicies() []badPolicy {
	return []badPolicy{
		{"empty", "", 0},
		{"no quorum", policyKeys, 0},
		{"no log", "quorum none\n", 0},
		{"two quorums", twoOfThree + "quorum none\n", 7},
		{"an unknown word", "logs " + logKey.String() + "\n", 1},
		{"a control character", "\x00\x01\n", 1},
		{"a key that does not fit its id", strings.Replace(twoOfThree, "north", "south", 1), 1},
		{"the key of a witness as a log", "log " + auditor.String() + "\n", 1},
		{"the key of a log as a witness", "witness w " + logKey.String() + "\n", 1},
		{"one key under two names", policyKeys + "witness again " + auditor.String() + "\n", 5},
		{"one name twice", policyKeys + "group notary any auditor\n", 5},
		{"a witness named none", "witness none " + auditor.String() + "\n", 1},
		{"a witness twice in a group", policyKeys + "group g 2 auditor auditor\n", 5},
		{"a witness in two groups", policyKeys + "group a any auditor\ngroup b any auditor\n", 6},
		{"a group in itself", policyKeys + "group g any g\n", 5},
		{"a threshold of 0", policyKeys + "group g 0 auditor\n", 5},
		{"a threshold above the members", policyKeys + "group g 2 auditor\n", 5},
		{"an unknown quorum", policyKeys + "quorum everybody\n", 5},
	}
}

var witnessVectors = sync.OnceValue(func() witnessFile {
	b := newBranch(params("union", "authority"), 6, sender, records...)
	return witnessFile{b.rules.Params, slices.Concat(rightWitnessVectors(b), wrongWitnessVectors(b)), badPolicies()}
})

func TestWitnessVectorsAreCurrent(t *testing.T) {
	checkCurrent(t, "testdata/witnesses.json", witnessVectors())
}

func (v witnessVector) options(genesis *chain.Rules) record.Options {
	o := record.Options{Genesis: genesis, Policy: []byte(v.Policy)}
	if v.TLogProof != "" {
		o.TLogProof = []byte(v.TLogProof)
	}
	return o
}

func TestWitnessVectors(t *testing.T) {
	file := witnessVectors()
	for _, v := range file.Vectors {
		for genesis, want := range map[*chain.Rules]outcome{nil: v.Alone, must(chain.NewRules(file.Genesis)): v.Genesis} {
			got, witnessed := record.Verify([]byte(v.Receipt), v.options(genesis)), v.Witnessed
			if want.Result != record.Valid {
				witnessed = nil
			}
			if (outcome{got.Result, got.Code, got.Date}) != want || fmt.Sprint(got.Witnessed) != fmt.Sprint(witnessed) || got.Basis == "" {
				t.Errorf("%s, genesis %t: want %v %v, got %s (%s) %v\n%s", v.Name, genesis != nil, want, witnessed, got, got.Code, got.Witnessed, got.Basis)
			}
		}
	}
}

func TestFirstLineNamesTheWitnesses(t *testing.T) {
	file := witnessVectors()
	got := record.Verify([]byte(file.Vectors[0].Receipt), file.Vectors[0].options(must(chain.NewRules(file.Genesis))))
	const want = `VALID: the text "a text" was on record by 15 Jan 2026 12:00:17 UTC, witnessed by auditor and notary by 15 Jan 2026 12:06:00 UTC`
	if got.String() != want {
		t.Errorf("got %s", got)
	}
}

func TestBadPolicyProvesNothingAndNamesItsLine(t *testing.T) {
	file := witnessVectors()
	right := file.Vectors[0]
	for _, bad := range file.BadPolicies {
		right.Policy = bad.Policy
		got := record.Verify([]byte(right.Receipt), right.options(must(chain.NewRules(file.Genesis))))
		want := "there is no"
		if bad.Line > 0 {
			want = fmt.Sprintf("line %d: ", bad.Line)
		}
		if got.Code != record.CodeBadCheckpoint || !strings.Contains(got.Basis, want) {
			t.Errorf("%s: want %q, got %s\n%s", bad.Name, want, got, got.Basis)
		}
	}
}

func TestProofIsIgnoredWithoutPolicy(t *testing.T) {
	v := witnessVectors().Vectors[0]
	got := record.Verify([]byte(v.Receipt), record.Options{TLogProof: []byte(v.TLogProof + twoOfThree)})
	if got.Code != record.CodeNoTrust || got.Witnessed != nil {
		t.Errorf("got %s", got)
	}
}

// No proof makes the receipt of the second history valid, and none refutes the true one.
func FuzzTLogProof(f *testing.F) {
	var right, forged string
	for _, v := range witnessVectors().Vectors {
		right = cmp.Or(right, v.Receipt)
		if v.Alone.Code == record.CodeOtherCheckpoint {
			forged = v.Receipt
		}
		f.Add([]byte(v.TLogProof))
	}
	f.Fuzz(func(t *testing.T, proof []byte) {
		o := record.Options{Policy: []byte(twoOfThree), TLogProof: bytes.Clone(proof)}
		if a, b := record.Verify([]byte(right), o), record.Verify([]byte(forged), o); a.Result == record.NotValid || b.Result == record.Valid {
			t.Errorf("the true receipt: %s\nthe forged one: %s", a, b)
		}
	})
}
