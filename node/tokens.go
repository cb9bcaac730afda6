package node

import "github.com/lp2pnode/lp2pnode/internal/token"

const readersFile = "tokens.json" // the hashes of the reading tokens

// loadReaders returns the reading tokens. If their file is damaged, none of them is valid.
func (n *Node) loadReaders() *token.Set {
	fs, dir := n.cfg.FS, n.cfg.dir
	return token.NewSet(loadList(fs, dir, readersFile, n.log, token.Decode), func(entries []token.Entry) error {
		return saveList(fs, dir, readersFile, entries)
	})
}

// ReadingTokens returns the named tokens with which people and programs read through the API.
func (n *Node) ReadingTokens() *token.Set { return n.readers }
