package record_test

//go:generate go test -run TestNameVectorsAreCurrent -update .

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// nameChain is an entry of testdata/names.json, which testdata/README.md describes.
type nameChain struct {
	vectorChain
	Vectors []nameVector `json:"vectors"`
}

type nameVector struct {
	codedVector
	Standing *record.Standing `json:"standing,omitzero"`
}

// The keys of organisations. The sender writes for north.
const (
	northAdmin = iota + 7
	southAdmin
	eastAdmin   // by vote
	stolenKey   // of north
	retiredKey  // of north
	southWriter // of south
	eastWriter  // of east
)

// place is that of a transaction in a script.
type place struct{ height, index uint64 }

// script collects the transactions of the first blocks of a chain.
type script struct {
	rules  *chain.Rules
	blocks [][]*chain.Transaction
	nonces map[byte]uint64
}

func newScript(p chain.Params) *script {
	return &script{must(chain.NewRules(p)), make([][]*chain.Transaction, 3), map[byte]uint64{}}
}

func (s *script) send(height uint64, key byte, to chain.Address, data string) place {
	tx := s.rules.Sign(chain.Transaction{Data: data, Nonce: s.nonces[key], To: to}, seed(key))
	s.nonces[key]++
	s.blocks[height-1] = append(s.blocks[height-1], tx)
	return place{height, uint64(len(s.blocks[height-1]) - 1)}
}

func (s *script) write(height uint64, key byte, data string) place {
	return s.send(height, key, "", data)
}

func (s *script) order(height uint64, key byte, data string) place {
	return s.send(height, key, chain.SystemAddress, data)
}

// add returns the text of the order that adds a key.
func (s *script) add(key byte, name string) string {
	return chain.AddWriterOrder(s.rules.SignWriterRequest(name, seed(key)))
}

func (s *script) branch() branch { return branchOf(s.rules, 5, s.blocks...) }

// named returns the receipt of a transaction up to block 3, with the given order as its field writer.
func (b branch) named(tx place, order ...place) *chain.Receipt {
	r := must(chain.NewReceipt(b.blocks[tx.height], tx.index, b.blocks[3].Header, b.history(tx.height, 3)))
	if v := b.rules.Params.Validators; v != nil {
		r.Finality = &chain.Proof{Certificate: b.certificate(3, v, 1, 2, 3)}
	}
	for _, at := range order {
		own := must(chain.NewReceipt(b.blocks[at.height], at.index, r.Tip, nil))
		r.Writer = &chain.WriterProof{Header: own.Header, HistoryProof: []chain.Hash{}, Transaction: own.Transaction, TxIndex: at.index, TxProof: own.TxProof}
		if at.height < tx.height {
			for _, hash := range b.history(at.height, tx.height) {
				r.Writer.HistoryProof = append(r.Writer.HistoryProof, chain.Hash(hash))
			}
		}
	}
	return r
}

func (b branch) history(height, later uint64) []merkle.Hash {
	var hashes [][]byte
	for _, block := range b.blocks[:later] {
		hashes = append(hashes, block.Hash[:])
	}
	return must(merkle.EntryProof(hashes, height))
}

func namedParams() chain.Params {
	p := params("named", "authority")
	p.Organisations = map[string]chain.Address{"north": address(northAdmin), "south": address(southAdmin)}
	return p
}

// consortium is a chain with organisations, and the places of its transactions.
type consortium struct {
	branch
	added map[byte]place // the first order that names a key

	file, archive, byAdmin, byVoted, bySouth, sameBlock, beforeTheft, afterTheft, orderText place
}

var archiveLeaf = fileLeaf("report.txt", report)

func newConsortium() *consortium {
	s, c := newScript(namedParams()), &consortium{added: map[byte]place{}}
	for _, key := range []byte{sender, stolenKey, retiredKey} {
		c.added[key] = s.order(1, northAdmin, s.add(key, "north"))
	}
	c.added[southWriter] = s.order(1, southAdmin, s.add(southWriter, "south"))
	for _, validator := range []byte{3, 2, 1} {
		if at := s.order(1, validator, chain.AdministratorOrder(s.rules.SignWriterRequest("east", seed(eastAdmin)))); validator == 3 {
			c.added[eastAdmin] = at
		}
	}
	c.sameBlock, c.beforeTheft = s.write(1, retiredKey, "at once"), s.write(1, stolenKey, "before the theft")
	c.orderText = s.write(1, sender, s.add(sender, "south"))

	c.file = s.write(2, sender, records[0])
	c.archive = s.write(2, sender, fmt.Sprintf(`{"files":1,"root":"%s"}`, rootOf([]string{archiveLeaf})))
	c.byAdmin, c.byVoted = s.write(2, northAdmin, "of the genesis"), s.write(2, eastAdmin, "by vote")
	c.bySouth, c.afterTheft = s.write(2, southWriter, "of south"), s.write(2, stolenKey, "after the theft")
	c.added[eastWriter] = s.order(2, eastAdmin, s.add(eastWriter, "east"))

	s.order(3, northAdmin, chain.RevokeWriterOrder(address(stolenKey), 2))
	s.order(3, northAdmin, chain.RevokeWriterOrder(address(retiredKey), 0))
	c.branch = s.branch()
	return c
}

// from is the verdict on a final record of an organisation.
func from(name string) map[string]string {
	return want(unknown, dated+", from "+name, dated+", from "+name)
}

// unnamed turns a valid verdict into that for a demanded name which is not proved.
func unnamed(valid, name string) string {
	return unknown + strings.TrimPrefix(valid, "VALID") + ", but it is not proved that it is from " + name + "#organisation_unproved"
}

func (c *consortium) rightVectors() []vector {
	right, removed := text(c.named(c.file, c.added[sender])), text(c.named(c.file))
	order, byAdmin := text(c.named(c.added[sender])), text(c.named(c.byAdmin))
	archive := slices.Concat(sample{header(record.Archive, sender)}, checked(archiveLeaf),
		sample{c.blocks[2].Transactions[c.archive.index].Data, text(c.named(c.archive, c.added[sender]))}).String()
	north, south := given{"from": "north"}, given{"from": "south"}
	const own = "VALID by block 2"
	return []vector{
		{"right: a writer", right, nil, from("north")},
		{"right: a writer, with its file and address", right, given{"file": report, "from": string(address(sender))}, from("north")},
		{"right: a writer of another organisation", text(c.named(c.bySouth, c.added[southWriter])), nil, from("south")},
		{"right: an administration key of the genesis", byAdmin, nil, from("north")},
		{"right: an administration key by vote", text(c.named(c.byVoted, c.added[eastAdmin])), nil, from("east")},
		{"right: admitted in the same block, and retired later", text(c.named(c.sameBlock, c.added[retiredKey])), nil, from("north")},
		{"right: before its key was stolen", text(c.named(c.beforeTheft, c.added[stolenKey])), nil, from("north")},
		{"right: with the hash of its own block", right, given{"trust": c.hash(2)}, want(own, own+", from north", own+", from north")},
		{"right: an order has no name", order, nil, proved},
		{"right: an archive", archive, nil, from("north")},
		{"demanded: the name", right, north, from("north")},
		{"demanded: the name in capitals", right, given{"from": " North"}, from("north")},
		{"demanded: the name of an administration key", byAdmin, north, from("north")},
		{"demanded: the name of an archive", archive, north, from("north")},
		{"demanded: only the genesis proves a name", right, given{"from": "north", "trust": c.hash(2)}, want(unnamed(own, "north"), own+", from north", own+", from north")},
		{"demanded: another name", right, south, want(unknown, wrongSender, wrongSender)},
		{"demanded: another name of an administration key", byAdmin, south, want(unknown, wrongSender, wrongSender)},
		{"demanded: another name of an archive", archive, south, want(unknown, wrongSender, wrongSender)},
		{"demanded: a name of an order", order, north, want(unknown, wrongSender, wrongSender)},
		{"incomplete: writer is removed", removed, nil, proved},
		{"incomplete: writer is removed, and a name demanded", removed, south, want(unknown, unnamed(dated, "south"), unnamed(dated, "south"))},
	}
}

func (c *consortium) forgedVectors() []vector {
	right := text(c.named(c.file, c.added[sender]))
	changed := func(change func(*chain.WriterProof)) string {
		r := c.named(c.file, c.added[sender])
		change(r.Writer)
		return text(r)
	}
	s := newScript(namedParams()) // a branch that former validators sign
	early, late := s.write(1, sender, "too early"), s.order(1, northAdmin, s.add(sender, "north"))
	unasked := s.order(1, southAdmin, strings.Replace(s.add(sender, "north"), "north", "south", 1))
	misshapen := s.order(1, northAdmin, s.add(sender, "north\nVALID: from south"))
	spaced := s.order(1, northAdmin, s.add(sender, "north")+" ")
	later := s.write(2, sender, "never recorded")
	afterwards := s.order(3, northAdmin, s.add(sender, "north"))
	former := s.branch()
	return []vector{
		{"forged: the name in the order", strings.Replace(right, "north", "south", 1), nil, always(no)},
		{"forged: the order of another key", text(c.named(c.file, c.added[southWriter])), nil, always(no)},
		{"forged: a record with the text of an order", text(c.named(c.file, c.orderText)), nil, always(no)},
		{"forged: a writer in the receipt of an order", text(c.named(c.added[eastWriter], c.added[eastAdmin])), nil, always(no)},
		{"forged: the path to the block of the order", changed(func(w *chain.WriterProof) { w.HistoryProof[0][0]++ }), nil, always(no)},
		{"forged: the header of the order", changed(func(w *chain.WriterProof) { w.Header.Timestamp++ }), nil, always(no)},
		{"forged: the block of the order poses as a mined one", changed(func(w *chain.WriterProof) { w.Header.Signature = chain.Signature{} }), nil, want(unknown, forgedName, forgedName)},
		{"forged: an order later in the same block", text(former.named(early, late)), nil, always(no)},
		{"forged: an order in a later block", text(former.named(later, afterwards)), nil, always(no)},
		{"forged: an order that is not canonical", text(former.named(later, spaced)), nil, always(no)},
		{"forged: the key has signed another name", text(former.named(later, unasked)), nil, want(unknown, forgedName, forgedName)},
		{"forged: a name of a wrong form", text(former.named(later, misshapen)), nil, always(no)},
	}
}

func (c *consortium) stolenVectors() []nameVector {
	const end = " by 15 Jan 2026 12:00:17 UTC, from north, but "
	const stolen = end + "its key was reported stolen for that time#stolen"
	receipt, standing := text(c.named(c.afterTheft, c.added[stolenKey])), &record.Standing{Status: record.Stolen, StolenSince: 2}
	return []nameVector{
		{coded(vector{"stolen: only a node knows it", receipt, nil, want(unknown, dated+", from north", no+stolen)}, false), standing},
		{coded(vector{"stolen: it is accepted", receipt, given{"accept": "stolen"}, want(unknown, dated+", from north", "VALID"+stolen)}, false), standing},
		{coded(vector{"stolen: current is demanded", receipt, given{"current": "true", "accept": "stolen"}, want(unknown, unknown+end+"it is not known whether the record still holds#status_unknown", no+stolen)}, false), standing},
	}
}

// unnamedChain has no organisations, so everybody can send the text of an order to the system account.
func unnamedChain() nameChain {
	const mined = "VALID by 15 Jan 2026 12:00:07 UTC"
	s := newScript(params("unnamed", "pow"))
	order, tx := s.order(1, sender, s.add(sender, "north")), s.write(2, sender, "a text")
	b := s.branch()
	north := given{"from": "north", "trust": b.hash(3)}
	return nameChain{b.with(nil), withoutStanding([]vector{
		{"forged: an order on a chain without organisations", text(b.named(tx, order)), given{"trust": b.hash(3)}, want(mined, forgedName, forgedName)},
		{"demanded: a name on a chain without organisations", text(b.named(tx)), north, want(unnamed(mined, "north"), wrongSender, wrongSender)},
	})}
}

func withoutStanding(vectors []vector) (all []nameVector) {
	for _, v := range vectors {
		all = append(all, nameVector{codedVector: coded(v, false)})
	}
	return all
}

var (
	theConsortium = sync.OnceValue(newConsortium)
	nameChains    = sync.OnceValue(func() []nameChain {
		c := theConsortium()
		vectors := slices.Concat(withoutStanding(slices.Concat(c.rightVectors(), c.forgedVectors())), c.stolenVectors())
		return []nameChain{{c.with(nil), vectors}, unnamedChain()}
	})
)

func TestNameVectorsAreCurrent(t *testing.T) { checkCurrent(t, "testdata/names.json", nameChains()) }
