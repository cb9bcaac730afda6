package chainview

import (
	"net/http"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func headersOf(v View) http.Header {
	h := http.Header{}
	v.Write(h.Set)
	return h
}

func TestViewSurvivesItsHeadersUnlessACacheMayHaveKeptThem(t *testing.T) {
	v := View{
		Known: true, Height: 9, Timestamp: 8, Settled: chain.Cursor{Height: 7, Hash: chain.Hash{6}},
		Recoveries: JoinRecoveries([]chain.Hash{{5}, {4}}), HasNonce: true, Nonce: 2, NextNonce: 3,
	}
	h := headersOf(v)
	if got := Parse(h); got != v {
		t.Errorf("want %+v, got %+v", v, got)
	}
	h.Set("Cache-Control", "public, max-age=31536000, immutable")
	if Parse(h).Known || Parse(http.Header{}).Known {
		t.Error("want no view")
	}
}

func FuzzParse(f *testing.F) {
	f.Add("9", "7 "+chain.Hash{6}.String(), chain.Hash{5}.String()+" x", "2 3")
	f.Fuzz(func(t *testing.T, height, settled, recoveries, nonce string) {
		v := Parse(http.Header{HeightHeader: {height}, TimestampHeader: {height}, SettledHeader: {settled}, RecoveriesHeader: {recoveries}, NonceHeader: {nonce}})
		if again := Parse(headersOf(v)); v.Known && again != v || !v.Known && v != (View{}) {
			t.Errorf("got %+v, and then %+v", v, again)
		}
	})
}
