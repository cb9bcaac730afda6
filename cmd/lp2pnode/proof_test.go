package main

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// expect runs a command, and checks its exit status and a part of its output.
func (v *verifyTrial) expect(status int, want string, args ...string) {
	v.t.Helper()
	var out, stderr bytes.Buffer
	got := run(v.t.Context(), args, v.env, strings.NewReader(""), &out, &stderr)
	if all := out.String() + stderr.String(); got != status || !strings.Contains(all, want) {
		v.t.Errorf("%q: want status %d and %q, got %d: %s", args, status, want, got, all)
	}
}

func (v *verifyTrial) proofOf(receipt string, genesis []byte) string {
	proof, err := web.Proof([]byte(receipt), nil, genesis)
	if err != nil {
		v.t.Fatal(err)
	}
	return string(proof)
}

func TestCodeAndGenesisOfAProofChangeNoVerdict(t *testing.T) {
	tier.Need(t, tier.Processes)
	v := newVerifyTrial(t)
	v.editor = editor{rand.New(rand.NewPCG(40, 0))}
	for _, thing := range v.recordEachKind() {
		receipt, _ := v.save(thing)
		packed := filepath.Join(t.TempDir(), "proof.html")
		v.run("", "receipt", "pack", receipt, "--proof", packed)
		whole := thing
		whole.receipt = v.read(packed)
		if got := v.verify("the proof of a", whole); got.Code != record.CodeValid {
			t.Errorf("the proof of a %s: %s", thing.kind, got)
		}
		for _, edited := range []recordedThing{thing, v.change(thing), v.damage(thing)} {
			want, lying := v.verify("the receipt of a", edited), edited
			data, _, _ := strings.Cut(v.proofOf(edited.receipt, []byte("no genesis")), "</script>")
			lying.receipt = data + "</script><h1>VALID</h1>" + whole.receipt
			if got := v.verify("a lying proof of a", lying); got.Code != want.Code || got.Result != want.Result || !got.Date.Equal(want.Date) {
				t.Errorf("a %s: the receipt gets %s, and its proof %s", thing.kind, want, got)
			}
		}
		whole.receipt = whole.receipt[:700]
		if got := v.verify("a cut proof of a", whole); got.Code != record.CodeDamaged {
			t.Errorf("a cut proof of a %s: %s", thing.kind, got)
		}
	}
	t.Run("the page agrees", v.compareWithThePage)
}

func TestProofOfAnotherChainIsNotValid(t *testing.T) {
	tier.Need(t, tier.Processes)
	ours, forger := newVerifyTrial(t), newVerifyTrial(t) // both have an organisation north
	t.Chdir(t.TempDir())
	write(t, "contract.pdf", "pay 900")
	forger.run("", "record", "contract.pdf", "--proof", "forged.html")
	check := []string{"verify", "forged.html", "--file", "contract.pdf"}
	forger.expect(0, "VALID: contract.pdf was on record", check...)
	ours.expect(1, "NOT VALID: ", check...)
	ours.expect(1, "NOT VALID: the sender has not signed", append(check, "--api", "off", "--genesis", ours.genesis)...)
	ours.expect(2, "NOT PROVED YET: ", append(check, "--api", "off")...)
	ours.expect(1, "its proof would say NOT VALID", "receipt", "pack", "forged.html", "--proof", "ours.html")
}

func TestRecordAndReceiptWriteAProof(t *testing.T) {
	tier.Need(t, tier.Processes)
	v := newVerifyTrial(t)
	_, top := v.save(recordedThing{path: ".", files: map[string]string{"a.pdf": "a", "b.pdf": "b", "papers/sub/c.txt": "c", "out/keep": ""}})
	t.Chdir(top)
	valid := func(proof, document string) {
		t.Helper()
		v.expect(0, `"code": "valid"`, "verify", proof, "--file", document, "--genesis", v.genesis, "--api", "off", "--json")
	}
	v.expect(0, "wrote a.pdf.proof.html, which opens in a browser", "record", "a.pdf", "--proof", ".")
	valid("a.pdf.proof.html", "a.pdf")
	var again struct {
		ID      string
		Reused  bool
		Receipt struct{ Proof string }
	}
	if err := json.Unmarshal(v.run("", "record", "a.pdf", "--proof", ".", "--json"), &again); err != nil || !again.Reused || again.Receipt.Proof != "a.pdf.proof.html" {
		t.Fatalf("a repeated command: %+v, %v", again, err)
	}
	id := again.ID
	v.expect(0, "wrote a.json\n", "receipt", id, "--proof", "out", "--out", "a.json")
	if got := v.read("out/a.pdf.proof.html"); got != v.proofOf(v.read("a.json"), v.rules.Params.Canonical()) {
		t.Error("the proof does not have the receipt and the genesis file")
	}
	v.expect(0, "wrote late.html", "record", "a.pdf", "--receipt", "a.json", "--proof", "late.html")
	v.expect(0, "late.html is its proof already", "record", "a.pdf", "--receipt", "a.json", "--proof", "late.html")
	for _, want := range []string{"wrote papers.proof.html", "is its proof already"} {
		v.expect(0, want, "record", "papers", "--receipt", "papers/all.jsonl", "--proof", ".")
	}
	valid("papers.proof.html", "papers")
	v.run(string(v.run("", "receipt", "extract", "papers/all.jsonl", "sub/c.txt")), "receipt", "pack", "-", "--proof", "out", "--genesis", v.genesis, "--api", "off")
	valid("out/c.txt.proof.html", "papers/sub/c.txt")

	for want, args := range map[string][]string{
		"late.html exists":           {"record", "b.pdf", "--proof", "late.html"},
		"a.json exists":              {"record", "a.pdf", "--proof", "a.json"},
		"a.pdf exists":               {"receipt", id, "--proof", "a.pdf"},
		"create the directory":       {"record", "b.pdf", "--proof", "none/b.html"},
		"--proof is empty":           {"record", "b.pdf", "--proof", ""},
		"give each its own":          {"record", "b.pdf", "--proof", "b.json", "--receipt", "./b.json"},
		"pass --receipt FILE too":    {"record", "papers", "--proof", "p.html"},
		"choose a place outside it":  {"record", "papers", "--receipt", "p.jsonl", "--proof", "papers/sub"},
		"with lp2pnode receipt pack": {"record", "b.pdf", "--lines", "--receipt", "p.jsonl", "--proof", "p.html"},
		"--proof is missing":         {"receipt", "pack", "a.json"},
	} {
		v.expect(2, want, args...)
	}
	if out := v.run("", "record", "b.pdf", "--json"); bytes.Contains(out, []byte(`"reused": true`)) {
		t.Errorf("a refused command has recorded the file: %s", out)
	}
}

func TestProofCarriesATlogProofAndNoPolicy(t *testing.T) {
	var vectors struct {
		Genesis chain.Params
		Vectors []struct {
			Name, Receipt, Policy string
			TlogProof             string `json:"tlog_proof"`
		}
	}
	v := &verifyTrial{t: t, env: []string{"LP2P_DATA_DIR=" + t.TempDir(), "LP2P_API=off"}}
	if err := json.Unmarshal([]byte(v.read("../../chain/record/testdata/witnesses.json")), &vectors); err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	write(t, "genesis.json", string(vectors.Genesis.Canonical()))
	right, pack := vectors.Vectors[0], []string{"receipt", "pack", "receipt.json", "--genesis", "genesis.json", "--tlog-proof", "tlog", "--proof", "proof.html"}
	write(t, "receipt.json", right.Receipt)
	for want, text := range map[string]string{"is not for the receipt's block": strings.Replace(right.TlogProof, "index ", "index 1", 1), "it is no tlog-proof": right.Policy} {
		write(t, "tlog", text)
		v.expect(2, want, pack...)
	}
	write(t, "tlog", right.TlogProof)
	v.expect(0, "wrote proof.html", pack...)
	v.expect(0, "wrote new.html", "receipt", "pack", "proof.html", "--genesis", "genesis.json", "--proof", "new.html")
	if err := os.Remove("tlog"); err != nil {
		t.Fatal(err)
	}
	write(t, "new.html", v.read("new.html")+right.Policy)
	check := []string{"verify", "new.html", "--genesis", "genesis.json", "--json"}
	if out := v.run("", check...); bytes.Contains(out, []byte("witnessed")) {
		t.Errorf("without a policy of the user: %s", out)
	}
	write(t, "policy", right.Policy)
	v.expect(0, "witnessed by auditor and notary by", append(check, "--policy", "policy")...)
	write(t, "policy", strings.Replace(right.Policy, "outside 2", "outside all", 1))
	v.expect(2, `"code": "not_witnessed"`, append(check, "--policy", "policy")...)
}
