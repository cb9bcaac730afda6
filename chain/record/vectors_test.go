package record_test

//go:generate go test -run TestVectorsAreCurrent -update .

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

var update = flag.Bool("update", false, "write the vectors in testdata")

// vectorChain is an entry of testdata/verdicts.json, which testdata/README.md describes.
type vectorChain struct {
	Genesis chain.Params     `json:"genesis"`
	Blocks  []string         `json:"blocks"`
	Final   []chain.Handover `json:"final,omitempty"`
	Vectors []codedVector    `json:"vectors"`
}

type vector struct {
	Name    string            `json:"name"`
	Receipt string            `json:"receipt"`
	Options given             `json:"options,omitempty"`
	Want    map[string]string `json:"want"`
}

// given has options named like the flags of verify. Its file is the content of report.txt.
type given map[string]string

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Keys 1 to 4 are the validators.
const (
	sender   = 5
	stranger = 6
)

func seed(key byte) []byte { return bytes.Repeat([]byte{key}, 32) }

func address(key byte) chain.Address {
	return chain.AddressOf(ed25519.NewKeyFromSeed(seed(key))[32:])
}

// params returns a chain that begins at 12:00:00.500 on 15 January 2026, with a block every 2 s.
func params(name, consensus string) chain.Params {
	p := chain.Params{
		Allocations: map[chain.Address]uint64{}, BlockIntervalMS: 2000, ChainID: name, Consensus: consensus,
		InitialDifficulty: 100, MaxBlockBytes: 100_000, MaxDataBytes: 4096, Timestamp: 1_768_478_400_500,
	}
	if p.HasSchedule() {
		p.InitialDifficulty, p.Validators = 1, chain.Validators{address(1): 1, address(2): 1, address(3): 1, address(4): 1}
	}
	return p
}

// branch is a row of blocks from genesis on. Block 1 has the records.
type branch struct {
	rules  *chain.Rules
	blocks []*chain.Block
}

// newBranch makes blocks up to a height. Its records name the sender, whoever signs them.
func newBranch(p chain.Params, height uint64, signer byte, records ...string) branch {
	rules := must(chain.NewRules(p))
	var txs []*chain.Transaction
	for i, data := range records {
		tx := *rules.Sign(chain.Transaction{Data: data, Nonce: uint64(i)}, seed(signer))
		tx.From = address(sender)
		txs = append(txs, chain.NewTransaction(tx))
	}
	return branchOf(rules, height, txs)
}

// branchOf makes blocks up to a height, given the transactions of the first ones.
func branchOf(rules *chain.Rules, height uint64, contents ...[]*chain.Transaction) branch {
	p, b, state := rules.Params, branch{rules, []*chain.Block{rules.Genesis()}}, rules.GenesisState()
	for slot := uint64(1); slot <= height; slot++ {
		var txs []*chain.Transaction
		if slot <= uint64(len(contents)) {
			txs = contents[slot-1]
		}
		producer := byte(1)
		for p.HasSchedule() && address(producer) != p.Validators.Owner(slot) {
			producer++
		}
		h := state.NextHeader(address(producer), "", p.SlotStart(slot))
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		for h.Hash = h.ComputeHash(); (chain.ProofOfWork{}).VerifySeal(&h) != nil; h.Hash = h.ComputeHash() {
			h.Nonce++
		}
		if p.HasSchedule() {
			h.Sign(seed(producer))
		}
		b.blocks, state = append(b.blocks, chain.NewBlock(h, txs)), state.Extend(&h)
	}
	return b
}

// datedBack returns the blocks up to a height, sealed again with times before the genesis.
func (b branch) datedBack(height uint64) branch {
	early, state := branch{b.rules, b.blocks[:1:1]}, b.rules.GenesisState()
	for _, block := range b.blocks[1 : height+1] {
		h := state.NextHeader(address(1), "", 0)
		h.Timestamp, h.TxCount, h.TxRoot = 1_577_880_000_000+h.Height, block.TxCount, block.TxRoot
		h.Hash = h.ComputeHash()
		h.Sign(seed(1))
		early.blocks, state = append(early.blocks, chain.NewBlock(h, block.Transactions)), state.Extend(&h)
	}
	return early
}

func (b branch) hash(height int) string { return b.blocks[height].Hash.String() }

func (b branch) certificate(height uint64, v chain.Validators, signers ...byte) chain.Certificate {
	c := chain.Certificate{Block: b.blocks[height].Hash, Height: height, Next: v.Hash(), Seq: height, Signatures: map[chain.Address]chain.Signature{}}
	for _, key := range signers {
		vote := chain.NewVote(address(key), c.Seq, 0, chain.Finalize, c.Candidate())
		vote.Sign(b.blocks[0].Hash, v.Hash(), seed(key))
		c.Signatures[vote.From] = vote.Signature
	}
	return c
}

// receipt leads from a record to the block at height tip. Without signers it has no finality.
func (b branch) receipt(index, tip uint64, signers ...byte) *chain.Receipt {
	r := must(chain.NewReceipt(b.blocks[1], index, b.blocks[tip].Header, b.history(1, tip)))
	if signers != nil {
		r.Finality = &chain.Proof{Certificate: b.certificate(tip, b.rules.Params.Validators, signers...)}
	}
	return r
}

// recovered returns a receipt of the first record whose tip the stranger has made final after a
// recovery, and the option that trusts the recovery.
func (b branch) recovered(tip uint64) (string, given) {
	r := b.receipt(0, tip)
	recovery := &chain.Recovery{Block: r.Header.Hash, Height: 1, Seq: 1, Validators: chain.Validators{address(stranger): 1}}
	r.Finality = &chain.Proof{Certificate: b.certificate(tip, recovery.Validators, stranger), Handovers: []chain.Handover{{Recovery: recovery}}}
	return text(r), given{"recovery": recovery.Hash().String()}
}

func (b branch) with(vectors []vector) vectorChain {
	c := vectorChain{Genesis: b.rules.Params}
	for _, v := range vectors {
		c.Vectors = append(c.Vectors, coded(v, false))
	}
	for _, block := range b.blocks[1:] {
		c.Blocks = append(c.Blocks, string(block.Raw()))
	}
	if v := c.Genesis.Validators; v != nil {
		c.Final = []chain.Handover{{Certificate: new(b.certificate(4, v, 1, 2, 3))}}
	}
	return c
}

func text(r *chain.Receipt) string { return string(r.Canonical()) }

const (
	report = "annual report\n"

	no      = "NOT VALID"
	unknown = "NOT PROVED YET"
	dated   = "VALID by 15 Jan 2026 12:00:17 UTC" // block 3 plus 10 s, rounded up
)

func want(alone, genesis, node string) map[string]string {
	return map[string]string{"alone": alone, "genesis": genesis, "node": node}
}

func always(verdict string) map[string]string { return want(verdict, verdict, verdict) }

var (
	reportSum = sha256.Sum256([]byte(report))
	records   = []string{
		fmt.Sprintf(`{"name":"report.txt","sha256":"%x","size":14}`, reportSum),
		fmt.Sprintf(`{"size": 14, "name": "r\u00e9port.txt", "sha256": "%x"}`, reportSum),
		fmt.Sprintf(`{"name":"report.txt","sha256":"%064d","sha256":"%x","size":14}`, 0, reportSum),
		"a text",
		fmt.Sprintf(`{"file":{"name":"report.txt","sha256":"%x","size":14},"subject":"reports/caf`+"\u00e9"+`","type":"lp2p.subject"}`, reportSum),
		`{"subject":"pallet-17","text":"left the port","type":"lp2p.subject"}`,
		`{"subject":"pallet-18","text":"left the port","type":"lp2p.subject","withdrawn":true}`,
		fmt.Sprintf(`{"files":1,"root":"%x"}`, reportSum),
	}
)

func rightVectors(b branch) []vector {
	right, proved := text(b.receipt(0, 3, 1, 2, 3)), want(unknown, dated, dated)
	indented := strings.ReplaceAll(string(must(json.MarshalIndent(json.RawMessage(right), "", "\t")))+"\n", "\n", "\r\n")
	recovered, recovery := b.recovered(3)
	return []vector{
		{"right: a final record", right, nil, proved},
		{"right: with its file", right, given{"file": report}, proved},
		{"right: with its signer", right, given{"from": string(address(sender))}, proved},
		{"right: with the hash of its tip", right, given{"trust": b.hash(3)}, want("VALID by block 3", dated, dated)},
		{"right: with the hash of its own block", right, given{"trust": b.hash(1)}, always("VALID by block 1")},
		{"right: made for a published hash", text(b.receipt(0, 4)), given{"trust": b.hash(4)}, always("VALID by block 4")},
		{"right: after a trusted recovery", recovered, recovery, proved},
		{"reformatted: indented, with CRLF", indented, nil, proved},
		{"reformatted: reordered, with escapes", `{"tx_\u0069ndex":0,` + strings.Replace(right[1:], `"tx_index":0,`, "", 1), nil, proved},
		{"reformatted: a record with spaces, escapes and another order", text(b.receipt(1, 3, 1, 2, 3)), given{"file": report}, provedWith(record.CodeOtherName)},
		{"incomplete: no certificate vouches for the date", text(b.receipt(0, 2)), nil, want(unknown, unknown, "VALID by block 2")},
		{"incomplete: the recovery is not trusted", recovered, nil, want(unknown, unrecovered, "VALID by block 3")},
		{"incomplete: it leads to another block", right, given{"trust": b.hash(4)}, always(otherHash)},
		{"incomplete: cut off", right[:300], nil, always(no)},
		{"incomplete: a field is missing", strings.Replace(right, `"tx_index":0,`, "", 1), nil, always(no)},
		{"foreign: another file of the same size", right, given{"file": strings.ToUpper(report)}, always(differs)},
		{"foreign: a text is no file", text(b.receipt(3, 3, 1, 2, 3)), given{"file": "a text"}, always(differs)},
		{"foreign: another signer", right, given{"from": string(address(stranger))}, always(wrongSender)},
	}
}

// demandVectors has what a user compares and demands.
func demandVectors(b branch) []vector {
	of := func(index uint64) string { return text(b.receipt(index, 3, 1, 2, 3)) }
	file, renamed, plain, about, pallet, withdrawal, batch := of(0), of(1), of(3), of(4), of(5), of(6), of(7)
	return []vector{
		{"demanded: the name", file, given{"name": "report.txt", "file": report}, proved},
		{"demanded: the name, without the file", file, given{"name": "report.txt"}, proved},
		{"demanded: the name in another Unicode form", renamed, given{"name": "re\u0301port.txt"}, proved},
		{"demanded: the name, with a copy under another one", renamed, given{"name": "r\u00e9port.txt", "file": report}, proved},
		{"demanded: a subject that only looks the same", pallet, given{"subject": "pallet\u034f-17"}, always(wrongSubject)},
		{"demanded: the name of the user's copy", renamed, given{"name": "report.txt", "file": report}, always(wrongName)},
		{"demanded: the name of a text", plain, given{"name": "a text"}, always(wrongName)},
		{"demanded: the subject", about, given{"subject": " reports/cafe\u0301", "file": report}, proved},
		{"demanded: the id as the subject", file, given{"subject": b.blocks[1].Transactions[0].ID().String()}, proved},
		{"demanded: another subject", about, given{"subject": "reports"}, always(wrongSubject)},
		{"demanded: a subject of a record without one", file, given{"subject": "report.txt"}, always(wrongSubject)},
		{"demanded: nothing erased", file, given{"complete": "true"}, proved},
		{"compared: a text", plain, given{"text": "a text"}, proved},
		{"compared: a text with a subject", pallet, given{"text": "left the port"}, proved},
		{"compared: a text in the form of a file's record", file, given{"text": records[0]}, proved},
		{"compared: another text", plain, given{"text": "a text "}, always(differs)},
		{"compared: the reason of a withdrawal is no record", withdrawal, given{"text": "left the port"}, always(differs)},
		{"compared: a file with only the root of its archive", batch, given{"file": report}, always(unknown + "#needs_receipt_file")},
	}
}

// forgedVectors has branches that the first validators sign beside the chain, as they can after
// they were replaced. The genesis file alone cannot tell these from the chain.
func forgedVectors(b branch) []vector {
	former := newBranch(b.rules.Params, 6, sender, "never recorded")
	unsigned := newBranch(b.rules.Params, 3, stranger, "never signed")
	other := newBranch(params("other", "authority"), 3, sender, records...)
	recovered, _ := former.recovered(3)
	longer := newBranch(b.rules.Params, 6, sender, records...) // it has the blocks of b, and one more
	early := former.datedBack(3)
	stripped := b.receipt(0, 2)
	stripped.Header.Signature, stripped.Tip.Signature = chain.Signature{}, chain.Signature{}
	return []vector{
		{"forged: a changed record", strings.Replace(text(b.receipt(0, 3, 1, 2, 3)), "report", "resort", 1), nil, always(no)},
		{"forged: a record with two hashes", text(b.receipt(2, 3, 1, 2, 3)), given{"file": report}, always(differs)},
		{"forged: one validator vouches for an early date", text(b.receipt(0, 2, 1)), nil, want(unknown, badCertificate, badCertificate)},
		{"forged: blocks by turns pose as mined ones, for an early date", text(stripped), given{"trust": b.hash(2)}, always("VALID by block 2")},
		{"forged: the signature of the sender", text(unsigned.receipt(0, 3, 1, 2, 3)), nil, want(unknown, unsignedRecord, unsignedRecord)},
		{"forged: a recovery", recovered, nil, want(unknown, unrecovered, otherBlock)},
		{"forged: by former validators", text(former.receipt(0, 3, 1, 2, 3)), nil, want(unknown, dated, otherBlock)},
		{"forged: by former validators, with a trusted hash", text(former.receipt(0, 3, 1, 2, 3)), given{"trust": b.hash(4)}, want(otherHash, otherHash, otherBlock)},
		{"forged: by former validators, above the final block", text(former.receipt(0, 5, 1, 2, 3)), nil, want(unknown, "VALID by 15 Jan 2026 12:00:21 UTC", otherBlock)},
		{"forged: by former validators, above the tip", text(former.receipt(0, 6, 1, 2, 3)), nil, want(unknown, "VALID by 15 Jan 2026 12:00:23 UTC", otherBlock)},
		{
			"forged: by former validators, with its own hash", text(former.receipt(0, 6, 1, 2, 3)),
			given{"trust": former.hash(6)},
			want("VALID by block 6", "VALID by 15 Jan 2026 12:00:23 UTC", otherBlock),
		},
		{"forged: by former validators, before the genesis", text(early.receipt(0, 3, 1, 2, 3)), nil, want(unknown, beforeGenesis, beforeGenesis)},
		{"incomplete: the node does not have the tip yet", text(longer.receipt(0, 6, 1, 2, 3)), nil, want(unknown, "VALID by 15 Jan 2026 12:00:23 UTC", unknown)},
		{"foreign: another chain with the same validators", text(other.receipt(0, 3, 1, 2, 3)), nil, want(unknown, unsignedRecord, unsignedRecord)},
		{"foreign: another chain, with its hash", text(other.receipt(0, 3)), given{"trust": other.hash(3)}, want("VALID by block 3", unsignedRecord, unsignedRecord)},
	}
}

// laterVectors has receipts whose tip is of a version that this program does not know.
func laterVectors(b branch) []vector {
	const cannotCheck = unknown + "#cannot_check"
	later := newBranch(b.rules.Params, 6, sender, records...)
	tip := &later.blocks[6].Header
	tip.Version, tip.Miner = chain.Version+1, address(1)
	tip.Sign(seed(1))
	return []vector{
		{"incomplete: a later version", text(later.receipt(0, 6, 1, 2, 3)), given{"file": report}, always(cannotCheck)},
		{"incomplete: a later version, with the hash of its tip", text(later.receipt(0, 6, 1, 2, 3)), given{"trust": later.hash(6)}, always(cannotCheck)},
		{"forged: a later version without a quorum", text(later.receipt(0, 6, 1)), nil, want(cannotCheck, badCertificate, badCertificate)},
		{"forged: an edited version", strings.Replace(text(b.receipt(0, 3, 1, 2, 3)), `"version":1`, `"version":2`, 1), nil, always(no)},
	}
}

func minedVectors(b branch) []vector {
	const mined = "VALID by 15 Jan 2026 12:00:07 UTC" // block 3, rounded up
	fork := newBranch(b.rules.Params, 3, sender, "never recorded")
	recovered, recovery := fork.recovered(3)
	reverted := branchOf(b.rules, 5, b.blocks[1].Transactions, nil, nil, fork.blocks[1].Transactions)
	return []vector{
		{"right: a mined record", text(b.receipt(0, 3)), nil, want(unknown, unknown, mined)},
		{"right: a mined record with the hash of its tip", text(b.receipt(0, 3)), given{"trust": b.hash(3)}, always(mined)},
		{"incomplete: a reorg of a few blocks has reverted the tip", text(reverted.receipt(0, 5)), nil, always(unknown)},
		{"forged: a mined branch", text(fork.receipt(0, 3)), nil, want(unknown, unknown, otherBlock)},
		{"forged: finality on a chain without validators", recovered, recovery, want(unknown, badCertificate, badCertificate)},
	}
}

var vectorChains = sync.OnceValue(func() []vectorChain {
	union, mined := newBranch(params("union", "authority"), 5, sender, records...), newBranch(params("mined", "pow"), 8, sender, records[0])
	return []vectorChain{union.with(slices.Concat(rightVectors(union), demandVectors(union), forgedVectors(union), laterVectors(union))), mined.with(minedVectors(mined))}
})

func TestVectorsAreCurrent(t *testing.T) { checkCurrent(t, "testdata/verdicts.json", vectorChains()) }

// checkCurrent compares a file with its vectors. With -update, it writes the file first.
func checkCurrent(t *testing.T, path string, vectors any) {
	t.Helper()
	want := append(must(json.MarshalIndent(vectors, "", " ")), '\n')
	if *update {
		if err := os.WriteFile(path, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s is out of date (%v): run go generate ./chain/record", path, err)
	}
}
