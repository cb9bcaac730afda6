package node

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// missingMemberListFix is the advice for a node that has peers, but still no member list.
const missingMemberListFix = "no connected peer has sent the list, so give the address of a member with --bootstrap; " +
	"if the network has no owner yet, start one node once without --bootstrap"

const (
	groupFile = datadir.GroupName // a members.State; a node that has it never admits everybody
	trustFile = "trust.txt"       // the hash of a final block, from an invitation
)

// openMembers reads the list of the group that this node belongs to, or makes a new group. A
// member without a list gets it from its bootstrap peers. A damaged list stops the node.
func (a *Admission) openMembers(firstRun bool) error {
	n, cfg := a.node, &a.node.cfg
	genesis := cfg.rules.Genesis().Hash
	doc, _, err := readGroupFile(cfg.FS, cfg.path(memberFile), genesis, members.ParseFile)
	if err != nil {
		return err
	}
	state, wasMember, err := readGroupFile(cfg.FS, cfg.path(groupFile), genesis, members.ParseState)
	if err != nil {
		return err
	}
	closed := cfg.MembersOnly || wasMember || defaults.Closed(cfg.Params)
	config := members.Config{
		OnIgnored: a.noteIgnored, OnExchange: func(c network.Conn, failure error) { n.net.NoteMemberList(c, failure) },
		Genesis: genesis, Self: n.key.address, Sign: n.key.Sign, Logger: n.log,
		Document: doc, State: state, Closed: closed, Restored: firstRun, Validators: a.finalValidators,
		Save:      func(line []byte) error { return datadir.Replace(cfg.FS, cfg.path(memberFile), line) },
		SaveState: func(line []byte) error { return datadir.Replace(cfg.FS, cfg.path(groupFile), line) },
		Trusts:    func(id peer.ID) bool { return closed && n.connector.Configured(id) },
	}
	a.members = members.New(config)
	cfg.bootstrap = a.entries(cfg.bootstrap)
	switch {
	case doc != nil && !wasMember:
		return config.SaveState(state.Line())
	case doc != nil || !closed:
	case len(cfg.bootstrap) > 0:
		log := n.log.Info // The list usually arrives at once, and otherwise the connector or watchMemberList warns.
		if cfg.isDryRun() {
			log = n.log.Warn // which doctor shows
		}
		log(waitingForMemberList,
			"fix", "if this node is neither a member nor a validator, ask the owner of the network to run lp2pnode member add "+
				string(n.key.address)+"; to make a new network, start once without --bootstrap")
	case n.hasEnded() && (wasMember || !cfg.MembersOnly): // An export has no member list, and an archive needs no peers.
		n.log.Info("this node has no member list, so it serves the ended ledger without peers")
	case defaults.Closed(cfg.Params) && !cfg.MembersOnly:
		return n.errNoMemberList(wasMember)
	case wasMember:
		return fmt.Errorf("%w, but %s is missing (to leave the network, remove %s too); copy it from a member",
			nodeerr.ErrLostMemberList, cfg.path(memberFile), groupFile)
	default:
		n.log.Info("this node owns a new permissioned network, and admits only its members")
		return a.members.Create()
	}
	return nil
}

// errNoMemberList also names the cause that an export has. An archive needs no list, but without the finality
// certificates, the node cannot know that the ledger has ended.
func (n *Node) errNoMemberList(wasMember bool) error {
	err := fmt.Errorf("chain %s %w", n.cfg.Params.ChainID, nodeerr.ErrNoMemberList)
	final := n.ledger.Final().Height
	if wasMember || n.cfg.Params.Validators == nil || n.ledger.Tip().Tip.Height <= final {
		return err
	}
	return fmt.Errorf("the blocks after block %d have no finality certificates, so if this is the export of an ended ledger, "+
		"import it again with its .finality file; otherwise, %w", final, err)
}

// readGroupFile reads memberFile or groupFile, and reports whether it exists.
func readGroupFile[T any](fs vfs.FS, path string, genesis chain.Hash, parse func([]byte, chain.Hash) (T, error)) (v T, found bool, err error) {
	text, err := readFile(fs, path, members.MaxBytes)
	if errors.Is(err, os.ErrNotExist) {
		return v, false, nil
	}
	if err == nil {
		v, err = parse(text, genesis)
	}
	if err != nil {
		return v, true, fmt.Errorf("members %s: %w; copy this file from another member of your network", path, err)
	}
	return v, true, nil
}

// Join prepares a data directory that has no chain, or gives a stopped member of the same chain the list
// of a new invitation. group is nil if the network admits everybody.
func Join(fs vfs.FS, dir string, params chain.Params, group *members.Document) error {
	rules, err := chain.NewRules(params)
	if err == nil {
		err = checkFounding(fs, dir, rules)
	}
	if err == nil && group != nil {
		err = forgetFormerOwner(fs, dir, rules.Genesis().Hash, group.Owner)
	}
	if err == nil && group != nil {
		err = datadir.Replace(fs, fs.PathJoin(dir, memberFile), group.Line())
	}
	if err != nil {
		return err
	}
	return beginChain(fs, dir, rules)
}

// forgetFormerOwner empties the validators and nominations of a member whose list gets another owner, because
// they would name the former one. After a crash, the old list without them is still valid.
func forgetFormerOwner(fs vfs.FS, dir string, genesis chain.Hash, owner chain.Address) error {
	state := fs.PathJoin(dir, groupFile)
	if _, err := fs.Stat(state); err != nil {
		return nil // a new member
	}
	old, _, _ := readGroupFile(fs, fs.PathJoin(dir, memberFile), genesis, members.ParseFile) // nil if it is lost or damaged
	if old != nil && old.Owner == owner {
		return nil
	}
	return datadir.Replace(fs, state, members.State{}.Line())
}

// SaveTrust keeps the hash of a final block in a data directory, unless it is zero. Open uses it if
// Config.Trust is zero. Call it before Join.
func SaveTrust(fs vfs.FS, dir string, final chain.Hash) error {
	if final == (chain.Hash{}) {
		return nil
	}
	return datadir.Replace(fs, fs.PathJoin(dir, trustFile), []byte(final.String()+"\n"))
}

// loadTrust sets Trust to the hash that SaveTrust has kept, unless the user has given one.
func (s *settings) loadTrust() error {
	if s.Trust != (chain.Hash{}) || s.Params.Validators == nil {
		return nil
	}
	if _, err := s.FS.Stat(s.path(GenesisFile)); err != nil {
		return nil // Join has not prepared this directory
	}
	text, err := readFile(s.FS, s.path(trustFile), maxSecretBytes)
	if err == nil {
		s.Trust, err = input.Hash(string(text))
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("trusted block %s: %w; %w", s.path(trustFile), err, nodeerr.ErrTrustFile)
	}
	return nil
}

// replaceTrust lets the user's trusted block replace that of an invitation, which may be on a chain
// that the group has abandoned.
func (s *settings) replaceTrust() error {
	if s.Params.Validators == nil { // The file would be that of the chain which is to replace a trial.
		return nil
	}
	text, err := readFile(s.FS, s.path(trustFile), maxSecretBytes)
	if err != nil || string(bytes.TrimSpace(text)) == s.Trust.String() {
		return nil
	}
	return SaveTrust(s.FS, s.dir, s.Trust)
}
