package founding

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/host"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/nodekey"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/p2p"
)

const (
	// FileName is the file of a State in a data directory. It stays after the founding.
	FileName     = datadir.FoundingName
	maxFileBytes = 1 << 20
)

// Config describes one participant. The caller holds the lock of the data directory.
type Config struct {
	FS            vfs.FS
	Dir           string
	Key           *nodekey.Key
	Organisation  string
	Administrator chain.Address
	Listen        []p2p.Address // of the node
	Announce      []ma.Multiaddr
	Agent         string
	Poll          time.Duration // between two questions to the founder
	Report        func(Event)   // may be called from any goroutine
}

// Event is news for the user. One of its fields is set.
type Event struct {
	Missing   []string // these organisations have not joined yet
	Contested string   // a second node has claimed this name
	Away      error    // the founder was reached, and is not now
}

// member returns the participant, with the addresses that help others in a founding of this scope.
func (c *Config) member(scope Scope) Member {
	m := Member{Addresses: []string{}, Administrator: c.Administrator, Node: c.Key.Address(), Organisation: c.Organisation}
	for _, a := range c.addresses(scope) {
		m.Addresses = append(m.Addresses, a.String())
	}
	return m
}

func (c *Config) newHost() (host.Host, error) {
	config := p2p.HostConfig{Key: c.Key.Libp2p(), Agent: c.Agent}
	for _, a := range c.Listen {
		config.Listen = append(config.Listen, a.Addr)
	}
	return p2p.NewHost(config)
}

// State is how far a participant has come.
type State struct {
	Invitation Token  `json:"invitation"`
	Own        Member `json:"own"`
	List       *List  `json:"list,omitzero"`      // never changes once it is set
	Confirmed  bool   `json:"confirmed,omitzero"` // the user has compared the genesis hash

	// Only the founder has these.
	Members   []Member `json:"members,omitzero"`   // itself first
	Contested []string `json:"contested,omitzero"` // names that a second node has claimed
	Saved     []string `json:"saved,omitzero"`     // organisations that have the list

	rules *chain.Rules // of List
}

// Load returns the founding of a data directory, or nil if it has none.
func Load(disk vfs.FS, dir string) (*State, error) {
	path := disk.PathJoin(dir, FileName)
	text, err := readFile(disk, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if errors.As(err, new(*fs.PathError)) {
		return nil, err
	}
	var s *State
	if err == nil {
		s, err = parseState(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; remove it, and run the command of the genesis ceremony again (the founder then gets a new invitation)", path, err)
	}
	return s, nil
}

func readFile(disk vfs.FS, path string) ([]byte, error) {
	f, err := datadir.OpenRegular(disk, path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return input.ReadAll(f, maxFileBytes)
}

func parseState(text []byte) (s *State, err error) {
	s = new(State)
	if err := json.Unmarshal(text, s, json.RejectUnknownMembers(true)); err != nil {
		return nil, err
	}
	if err := s.Own.check(); err != nil {
		return nil, err
	}
	switch {
	case s.Invitation.Inviter == "":
		err = errors.New("it has no invitation")
	case s.Confirmed && s.List == nil:
		err = errors.New("it has no list")
	case s.IsFounder() && (len(s.Members) == 0 || !s.Members[0].sameKeys(s.Own)):
		err = errors.New("its members do not begin with the founder")
	case s.IsFounder() && s.List == nil && missing(s.Members) == nil:
		err = errors.New("it has all members and no list")
	case s.IsFounder():
		err = checkMembers(s.Members)
	}
	if err == nil && s.List != nil {
		s.rules, err = s.List.check(s.Invitation, s.Own)
	}
	return s, err
}

func (s *State) save(disk vfs.FS, dir string) error {
	text, err := json.Marshal(s, jsontext.WithIndent("  "))
	if err != nil {
		return err
	}
	return datadir.Replace(disk, disk.PathJoin(dir, FileName), append(text, '\n'))
}

// IsFounder reports whether the invitation is this participant's own.
func (s *State) IsFounder() bool { return s.Own.Node == s.Invitation.founder() }

// Rules returns the chain of the list, or nil while there is no list.
func (s *State) Rules() *chain.Rules { return s.rules }

// Command returns the command that continues the founding, without its node's flags.
func (s *State) Command() string {
	if !s.IsFounder() {
		return fmt.Sprintf("lp2pnode join %s --organisation %s", s.Invitation, s.Own.Organisation)
	}
	text := fmt.Sprintf("lp2pnode found %s --organisation %s --with %s", s.Invitation.ChainID(), s.Own.Organisation, s.Members[1].Organisation)
	for _, m := range s.Members[2:] {
		text += "," + m.Organisation
	}
	return text
}

// Confirm notes that the user has compared a hash with the other organisations. From then on, the
// directory may get this chain.
func (s *State) Confirm(disk vfs.FS, dir string, compared chain.Hash) error {
	if err := s.Compare(compared); err != nil {
		return err
	}
	s.Confirmed = true
	return s.save(disk, dir)
}

// Compare returns an error unless the list has this genesis hash.
func (s *State) Compare(hash chain.Hash) error {
	if own := s.rules.Genesis().Hash; hash != own {
		return fmt.Errorf("the hashes differ: this list has %s, and you confirm %s; if that is the hash of another member, you were shown different lists, so do not go on", own, hash)
	}
	return nil
}

// busy is the error for another use of a directory.
func (s *State) busy(disk vfs.FS, dir string) error {
	return fmt.Errorf("%s has an unfinished genesis ceremony of %s: to continue it, run %s --data-dir %s with the other flags that it had; to give it up, remove %s",
		dir, s.Invitation.ChainID(), s.Command(), dir, disk.PathJoin(dir, FileName))
}

// CheckChain returns an error if a founding keeps a directory without a chain from getting this one.
func CheckChain(disk vfs.FS, dir string, genesis chain.Hash) error {
	s, err := Load(disk, dir)
	if s == nil || s.Confirmed && s.rules.Genesis().Hash == genesis {
		return err
	}
	return s.busy(disk, dir)
}

// checkKey returns an error if the node's key is not the one with which the list was made.
func (s *State) checkKey(c *Config) error {
	if own := c.member(Internet).Node; own != s.Own.Node {
		return fmt.Errorf("%s began this genesis ceremony with the node %s, but node.key is now that of %s: restore this file, or remove %s and found the ledger again",
			s.Own.Organisation, s.Own.Node, own, c.FS.PathJoin(c.Dir, FileName))
	}
	return nil
}
