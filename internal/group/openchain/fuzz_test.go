package openchain

import (
	"bytes"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

func FuzzAnswer(f *testing.F) {
	const genesis = `{"genesis":{"allocations":{},"block_interval_ms":5000,"chain_id":"miners","consensus":"pow","halving_interval":0,` +
		`"initial_difficulty":30000,"max_block_bytes":1000000,"max_data_bytes":32768,"retarget_window":45,"reward":50,"timestamp":1}`
	for _, valid := range []string{genesis + "}\n", genesis + `,"max_hashrate":2000}` + "\n"} {
		if _, err := parseAnswer([]byte(valid)); err != nil {
			f.Fatal(err)
		}
		f.Add([]byte(valid))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		a, err := parseAnswer(raw)
		if err != nil {
			return
		}
		line, err := canonical.Marshal(a)
		if err != nil || !bytes.Equal(append(line, '\n'), raw) || !IsOpen(a.Genesis) || a.Genesis.Check() != nil {
			t.Errorf("%q was accepted as %+v", raw, a)
		}
	})
}
