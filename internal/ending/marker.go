package ending

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// MarkerFile names the last block in the data directory of an ended ledger. It is a hint for commands that choose among
// stopped directories without opening their stores. The node never trusts it, and corrects it whenever it opens the store.
const MarkerFile = "ended.json"

// MaxMarkerBytes limits a marker file.
const MaxMarkerBytes = 4096

// Marker returns the content of the marker file.
func (b Block) Marker() []byte {
	raw, _ := json.Marshal(b) // two numbers and a hash
	return append(raw, '\n')
}

// ParseMarker returns the block that the content of a marker file names, or nil if it is damaged.
func ParseMarker(raw []byte) *Block {
	var b Block
	if json.Unmarshal(input.Text(raw), &b) != nil || b.Hash == (chain.Hash{}) {
		return nil
	}
	return &b
}

// ReadMarker returns the block that the marker of a data directory names, or nil if there is no valid marker.
func ReadMarker(dir string) *Block {
	path := filepath.Join(dir, MarkerFile)
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > MaxMarkerBytes {
		return nil
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	return ParseMarker(raw)
}
