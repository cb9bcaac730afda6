package node

import (
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/token"
)

const readersFile = datadir.ReadersName // the hashes of the reading tokens

// readers has the named tokens with which people and programs read through the API. Node embeds it,
// so token.SetOf returns them.
type readers = token.Owner

// loadReaders returns the reading tokens. If their file is damaged, none of them is valid.
func (n *Node) loadReaders() readers {
	fs, dir := n.cfg.FS, n.cfg.dir
	return token.Own(token.NewSet(loadList(fs, dir, readersFile, n.log, token.Decode), func(entries []token.Entry) error {
		return saveList(fs, dir, readersFile, entries)
	}))
}
