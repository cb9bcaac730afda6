package founding

import (
	"bytes"
	"crypto"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/signer"
)

// WriterFile has the signed order that adds an organisation's first writer. The node submits it
// until a final block has it, and then removes the file.
const WriterFile = "first-writer.json"

// SaveFirstWriter signs and saves the first transaction of an administration key, which adds a writer.
func SaveFirstWriter(disk vfs.FS, dir string, rules *chain.Rules, organisation string, admin, writer crypto.Signer) error {
	request, err := signer.WriterRequest(rules, organisation, writer)
	if err != nil {
		return err
	}
	tx, err := signer.Transaction(rules, chain.Transaction{To: chain.SystemAddress, Data: chain.AddWriterOrder(request)}, admin)
	if err != nil {
		return err
	}
	return datadir.Replace(disk, disk.PathJoin(dir, WriterFile), append(bytes.Clone(tx.Raw()), '\n'))
}

// FirstWriter returns the order that waits in a data directory, and the key that it adds. The order is
// nil if there is none. Its signature is not checked.
func FirstWriter(disk vfs.FS, dir string) (order *chain.Transaction, writer chain.Address, err error) {
	path := disk.PathJoin(dir, WriterFile)
	text, err := readFile(disk, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, "", nil
	}
	var tx chain.Transaction
	var fields struct {
		Add chain.Address `json:"add"`
	}
	if err == nil {
		_, err = canonical.FromJSON(text, &tx)
	}
	if err == nil {
		err = json.Unmarshal([]byte(tx.Data), &fields)
	}
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", path, err)
	}
	return chain.NewTransaction(tx), fields.Add, nil
}
