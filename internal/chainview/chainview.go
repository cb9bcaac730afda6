// Package chainview encodes the HTTP headers in which a node says which chain an answer comes from.
//
// One address may stand for several nodes, as behind a load balancer. So what one answer says about a
// node tells nothing about the next answer, and each has to carry the facts by which it is judged.
package chainview

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
)

// The headers of a response.
const (
	HeightHeader     = "Lp2p-Height"
	TimestampHeader  = "Lp2p-Timestamp"
	SettledHeader    = "Lp2p-Settled"
	RecoveriesHeader = "Lp2p-Recoveries"
	NonceHeader      = "Lp2p-Nonce"
)

// KnownBehindHeader is in each response that depends on the chain. Its value is "no", or says why the node knows, without
// asking anybody, that it may lack the latest blocks.
const KnownBehindHeader = "Lp2p-Known-Behind"

// AccountHeader is the header of a request that names the account for NonceHeader.
const AccountHeader = "Lp2p-Account"

// View is the chain of a node just before it looked for an answer. The answer covers at least that much.
type View struct {
	Known      bool         // false if the answer has no view
	Height     uint64       // of the tip
	Timestamp  uint64       // of the tip, in Unix milliseconds
	Settled    chain.Cursor // the last block that is final, or that has enough confirmations
	Recoveries Recoveries

	HasNonce  bool   // the request has named an account
	Nonce     uint64 // the number of its transactions in the chain
	NextNonce uint64 // that number with those in the mempool
}

// Recoveries has the hashes of the recoveries that a node has adopted, the oldest first and separated by spaces.
// It is a string so that it can be compared.
type Recoveries string

// JoinRecoveries returns the Recoveries with these hashes.
func JoinRecoveries(hashes []chain.Hash) Recoveries {
	texts := make([]string, len(hashes))
	for i, hash := range hashes {
		texts[i] = hash.String()
	}
	return Recoveries(strings.Join(texts, " "))
}

// Hashes returns the hashes. An entry that is not valid becomes the zero hash, which nobody trusts.
func (r Recoveries) Hashes() (hashes []chain.Hash) {
	for text := range strings.FieldsSeq(string(r)) {
		hash, _ := chain.ParseHash(text)
		hashes = append(hashes, hash)
	}
	return hashes
}

// Write calls set for each header of the view.
func (v View) Write(set func(name, value string)) {
	number := func(n uint64) string { return strconv.FormatUint(n, 10) }
	set(HeightHeader, number(v.Height))
	set(TimestampHeader, number(v.Timestamp))
	set(SettledHeader, number(v.Settled.Height)+" "+v.Settled.Hash.String())
	if v.Recoveries != "" {
		set(RecoveriesHeader, string(v.Recoveries))
	}
	if v.HasNonce {
		set(NonceHeader, number(v.Nonce)+" "+number(v.NextNonce))
	}
}

// Parse returns the view of a response, or the zero View if it has no valid one. It also ignores that of an
// immutable response, which a cache may have kept for months.
func Parse(h http.Header) View {
	isValid := !strings.Contains(h.Get("Cache-Control"), "immutable")
	number := func(text string) uint64 {
		n, err := strconv.ParseUint(text, 10, 64)
		isValid = isValid && err == nil
		return n
	}
	v := View{Known: true, Height: number(h.Get(HeightHeader)), Timestamp: number(h.Get(TimestampHeader))}
	height, digits, _ := strings.Cut(h.Get(SettledHeader), " ")
	hash, err := chain.ParseHash(digits)
	v.Settled = chain.Cursor{Height: number(height), Hash: hash}
	v.Recoveries = JoinRecoveries(Recoveries(h.Get(RecoveriesHeader)).Hashes())
	if nonce, next, found := strings.Cut(h.Get(NonceHeader), " "); found {
		v.HasNonce = true
		v.Nonce = number(nonce)
		v.NextNonce = number(next)
	}
	if !isValid || err != nil {
		return View{}
	}
	return v
}
