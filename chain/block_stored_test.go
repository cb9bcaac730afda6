package chain_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lp2pnode/lp2pnode/chain"
)

// misleadingText draws a text that is made of the marks for which the readers of stored blocks search.
func misleadingText(t *rapid.T) string {
	pieces := []string{`,`, `"`, `\`, `fee":`, `,"fee":7`, `,"from":`, `,"hash":`, `,"nonce":1`, `,"prev_hash":`, `,"timestamp":`, `},{"amount":`, "é\n"}
	return strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 8).Draw(t, "text"), "")
}

func TestHeaderIsRecognisedUnlessAByteOutsideItsSignatureChanges(t *testing.T) {
	rules := easy(t, nil)
	if genesis := rules.Genesis(); !chain.IsHeaderOf(genesis.Canonical(), genesis.Hash) {
		t.Error("the genesis header is not recognised")
	}
	rapid.Check(t, func(t *rapid.T) {
		h := child(rules.GenesisState(), nil, func(h *chain.Header) {
			h.Data = misleadingText(t)
			h.Nonce = rapid.Uint64Range(0, maxInteger).Draw(t, "nonce")
		}).Header
		h.Signature[0] = rapid.ByteRange(0, 1).Draw(t, "signature")
		raw := h.Canonical()
		if !chain.IsHeaderOf(raw, h.Hash) || chain.IsHeaderOf(raw, h.PrevHash) {
			t.Fatalf("want %s to have only its own hash", raw)
		}
		signature := []byte(`,"signature":"` + h.Signature.String() + `"`)
		signatureAt := bytes.Index(raw, signature)
		mask := rapid.ByteRange(1, 255).Draw(t, "mask")
		for i := range raw {
			if chain.IsHeaderOf(raw[:i], h.Hash) {
				t.Fatalf("the beginning %s is taken for the header", raw[:i])
			}
			changed := slices.Clone(raw)
			changed[i] ^= mask
			isInSignature := signatureAt >= 0 && signatureAt <= i && i < signatureAt+len(signature)
			if !isInSignature && chain.IsHeaderOf(changed, h.Hash) {
				t.Fatalf("the change in byte %d of %s is not noticed", i, changed)
			}
		}
	})
}

func TestSummaryAgreesWithTheDecodedBlock(t *testing.T) {
	rules := easy(t, nil)
	rapid.Check(t, func(t *rapid.T) {
		var txs []*chain.Transaction
		for nonce := range rapid.Uint64Range(0, 5).Draw(t, "transactions") {
			txs = append(txs, chain.NewTransaction(chain.Transaction{
				From: alice.address, To: rapid.SampledFrom([]chain.Address{"", bob.address, chain.SystemAddress}).Draw(t, "to"),
				Nonce: nonce, Data: misleadingText(t), Fee: rapid.Uint64Range(0, maxInteger).Draw(t, "fee"),
			}))
		}
		raw := child(rules.GenesisState(), txs, func(h *chain.Header) { h.Data = misleadingText(t) }).Raw()
		decoded, err := rules.DecodeBlock(raw)
		if err != nil {
			t.Fatal(err)
		}
		want := chain.BlockSummary{Header: decoded.Header, Size: len(raw)}
		for _, tx := range decoded.Transactions {
			want.Fees += tx.Fee
		}
		header, list, err := chain.SplitBlock(raw)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := chain.SummarizeBlock(header, list); err != nil || got != want {
			t.Fatalf("want %+v, got %+v, %v", want, got, err)
		}
	})
}

func TestSummaryRefusesFeesThatDoNotFitTheHeader(t *testing.T) {
	tx := chain.NewTransaction(chain.Transaction{From: alice.address, Fee: 12})
	header := child(easy(t, nil).GenesisState(), []*chain.Transaction{tx}, nil).Canonical()
	one := string(tx.Raw())
	withFee := func(fee string) string { return strings.Replace(one, `"fee":12`, `"fee":`+fee, 1) }
	for _, txs := range []string{"", one + "," + one, withFee(""), withFee("02"), withFee("1x"), withFee("-2"), withFee("9007199254740992")} {
		if got, err := chain.SummarizeBlock(header, []byte("["+txs+"]")); err == nil {
			t.Errorf("[%s] has the fees %d", txs, got.Fees)
		}
	}
}

func TestStoredTransactionNamesItsPartiesWhateverItsText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		to := rapid.SampledFrom([]chain.Address{"", "ben"}).Draw(t, "to")
		tx := chain.NewTransaction(chain.Transaction{From: "anna", To: to, Data: misleadingText(t) + `,"to":"cleo",` + misleadingText(t)})
		if from, got := chain.PartiesOf(tx.Raw()); from != "anna" || got != to {
			t.Fatalf("got %q and %q from %s", from, got, tx.Raw())
		}
	})
}
