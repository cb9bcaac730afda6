package finalizer

import (
	"bytes"
	"encoding/json/v2"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"runtime"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// VoteFileName is the name of the VoteFile in a data directory. It stands beside the key and not in
// the store, because it must not be lost, copied or restored with the chain.
const VoteFileName = "votes.jsonl"

const (
	rewriteBytes     = 256 << 10 // above which the next record replaces the file
	maxVoteFileBytes = 64 << 20
)

// errDamaged means that there was a record, which cannot be read.
var errDamaged = errors.New("the record of votes is damaged")

// Record says how far a key has voted: in no decision after Seq, and in that one only as Progress
// and Votes say.
type Record struct {
	Address  chain.Address      `json:"address"`
	Genesis  chain.Hash         `json:"genesis,omitzero"`  // zero: the key has never voted
	Recovery uint64             `json:"recovery,omitzero"` // seq of the last recovery before Seq
	Seq      uint64             `json:"seq,omitzero"`
	Previous *chain.Certificate `json:"previous,omitzero"` // of the decision before, which no other node may have
	Progress finality.Progress  `json:"progress,omitzero"` // stands for the votes of earlier rounds
	Votes    []chain.Vote       `json:"votes,omitempty"`   // with those that they rest on
}

// VoteFile is a VoteStorage with one Record a line. The last complete line counts. Appending a line
// takes one sync of the disk, and replacing a file takes two. It is not safe for concurrent use.
type VoteFile struct {
	FS  vfs.FS
	Dir string

	size      int64 // of the file; 0 before the first Save, which removes an incomplete line
	postponed int64 // the size at which the file was in use and could not be replaced, or 0
}

// NoteNewKey writes the record of a key that was just made in a directory, and so has never voted.
func NoteNewKey(disk vfs.FS, dir string, key chain.Address) error {
	return (&VoteFile{FS: disk, Dir: dir}).Save(Record{Address: key})
}

func (v *VoteFile) path() string { return v.FS.PathJoin(v.Dir, VoteFileName) }

// Load implements VoteStorage.
func (v *VoteFile) Load() (*Record, error) {
	f, err := datadir.OpenRegular(v.FS, v.path())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, maxVoteFileBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", v.path(), err)
	}
	return lastRecord(raw)
}

// sumBytes is the length of the checksum after a record.
const sumBytes = 32

// appendSum adds a record's CRC-32 with a space for each 0 and a tab for each 1. Earlier releases
// reject another member, but read past white space.
func appendSum(record []byte) []byte {
	sum := crc32.ChecksumIEEE(record)
	for i := range sumBytes {
		record = append(record, " \t"[sum>>i&1])
	}
	return record
}

func hasSum(line []byte) bool {
	return len(line) > sumBytes && bytes.Equal(line, appendSum(bytes.Clone(line[:len(line)-sumBytes])))
}

// lastRecord ignores an incomplete line, because its vote was never published. A line of an earlier
// release has no checksum.
func lastRecord(raw []byte) (*Record, error) {
	end := bytes.LastIndexByte(raw, '\n')
	if rest := raw[end+1:]; len(rest) > 0 && hasSum(rest[:len(rest)-1]) {
		end = len(raw) - 1 // only the line end is damaged
	}
	lines := raw[:max(0, end)]
	line, r := lines[bytes.LastIndexByte(lines, '\n')+1:], &Record{}
	intact := hasSum(line) || bytes.HasSuffix(line, []byte("}"))
	if len(raw) > maxVoteFileBytes || !intact || json.Unmarshal(line, r, json.RejectUnknownMembers(true)) != nil {
		return nil, errDamaged
	}
	return r, nil
}

// Save implements VoteStorage. Its errors match store.ErrFailed, unless another program has the file
// open: then the record is not saved, and Save may be called again.
func (v *VoteFile) Save(r Record) error {
	line, err := json.Marshal(r)
	if err == nil {
		err = v.write(append(appendSum(line), '\n'))
	}
	switch {
	case safefile.InUse(err):
		return fmt.Errorf("save votes: %w", err)
	case err != nil:
		return fmt.Errorf("%w: save votes: %w", store.ErrFailed, err)
	}
	return nil
}

func (v *VoteFile) write(line []byte) error {
	if v.size > 0 && v.size <= v.postponed+rewriteBytes {
		return v.append(line)
	}
	err := datadir.Replace(v.FS, v.path(), line)
	if safefile.InUse(err) && v.size > 0 && v.size < maxVoteFileBytes/2 {
		v.postponed = v.size // many readers allow writing, but not replacing
		return v.append(line)
	}
	if err != nil {
		return err
	}
	v.size, v.postponed = int64(len(line)), 0
	if runtime.GOOS == "windows" { // which cannot sync a directory, but saves a file's new name with the file
		return v.append(nil)
	}
	return nil
}

func (v *VoteFile) append(line []byte) error {
	var f vfs.File
	err := safefile.Retry(func() (err error) {
		f, err = v.FS.OpenReadWrite(v.path(), vfs.WriteCategoryUnspecified)
		return err
	})
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(line, v.size); err == nil {
		err = f.SyncData()
	}
	v.size += int64(len(line))
	if err = errors.Join(err, f.Close()); err != nil {
		v.size = 0 // the end of the file is unknown
	}
	return err
}
