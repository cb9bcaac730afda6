package founding

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/internal/nodekey"
)

// The settings of each founded chain. They are part of the protocol, since everybody derives the genesis.
const (
	blockIntervalMS = 200
	maxBlockBytes   = 1_000_000
)

// Member is an organisation of a founding. Until it has joined, it has only its name.
type Member struct {
	Addresses     []string      `json:"addresses"` // at which others reach its node
	Administrator chain.Address `json:"administrator"`
	Node          chain.Address `json:"node"`
	Organisation  string        `json:"organisation"`
}

func (m Member) joined() bool { return m.Node != "" }

func (m Member) sameKeys(other Member) bool {
	return m.Organisation == other.Organisation && m.Node == other.Node && m.Administrator == other.Administrator
}

func (m Member) check() error {
	if err := chain.CheckOrganisation(m.Organisation); err != nil {
		return err
	}
	for _, key := range []chain.Address{m.Node, m.Administrator} {
		if _, err := key.Key(); err != nil {
			return fmt.Errorf("%s: %w", m.Organisation, err)
		}
	}
	if m.Administrator == chain.SystemAddress || m.Administrator == defaults.ClosedMark {
		return fmt.Errorf("%s: nobody has the key of %s", m.Organisation, m.Administrator)
	}
	if err := checkAddresses(m.Addresses); err != nil {
		return fmt.Errorf("%s: %w", m.Organisation, err)
	}
	return nil
}

var chainIDForm = regexp.MustCompile(`^[a-z0-9-]{1,32}$`)

// CheckChainID checks the name of a chain.
func CheckChainID(name string) error {
	if !chainIDForm.MatchString(name) {
		return fmt.Errorf("want a name of 1 to 32 of a-z, 0-9 and -, got %.60q", name)
	}
	return nil
}

// CheckNames checks the names of all organisations of a founding.
func CheckNames(names []string) error {
	if len(names) < 2 || len(names) > chain.MaxValidators {
		return fmt.Errorf("want 2 to %d organisations in all, got %d", chain.MaxValidators, len(names))
	}
	for i, name := range names {
		if err := chain.CheckOrganisation(name); err != nil {
			return err
		}
		if slices.Contains(names[:i], name) {
			return fmt.Errorf("the name %s is given twice", name)
		}
	}
	return nil
}

// names returns the names of the members that keep accepts, or of all if it is nil.
func names(all []Member, keep func(Member) bool) (kept []string) {
	for _, m := range all {
		if keep == nil || keep(m) {
			kept = append(kept, m.Organisation)
		}
	}
	return kept
}

// checkMembers checks all names, and the keys of those that have joined.
func checkMembers(all []Member) error {
	if err := CheckNames(names(all, nil)); err != nil {
		return err
	}
	users := map[chain.Address]string{}
	for _, m := range all {
		if !m.joined() {
			continue
		}
		if err := m.check(); err != nil {
			return err
		}
		for _, key := range []chain.Address{m.Node, m.Administrator} {
			if user := users[key]; user != "" {
				return fmt.Errorf("%s uses the key %s already, and each node and administrator needs its own", user, key)
			}
			users[key] = m.Organisation
		}
	}
	return nil
}

// List is what the organisations confirm. The genesis hash covers its members and its time.
type List struct {
	Group     members.Document `json:"group"`   // admits their nodes
	Members   []Member         `json:"members"` // the founder first
	Timestamp uint64           `json:"timestamp"`
}

// newList makes the list of members that have all joined. key is that of the founder's node.
func newList(chainID string, all []Member, now time.Time, key *nodekey.Key) (*List, error) {
	l := &List{Members: all, Timestamp: uint64(now.UnixMilli())}
	rules, err := l.rules(chainID)
	if err != nil {
		return nil, err
	}
	group := members.New(members.Config{Genesis: rules.Genesis().Hash, Self: all[0].Node, Sign: key.Sign, Save: func([]byte) error { return nil }})
	err = group.Create()
	for _, m := range all[1:] {
		if err == nil {
			err = group.Add(m.Node)
		}
	}
	if err != nil {
		return nil, err
	}
	l.Group = *group.Document()
	return l, nil
}

// rules derives the chain. Its genesis does not say which node belongs to which organisation, or
// who owns the group, so it allocates nothing to an address that is made of the members.
func (l *List) rules(chainID string) (*chain.Rules, error) {
	text, err := canonical.Marshal(l.Members)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(append([]byte("lp2p founders "), text...))
	p := chain.Params{
		Allocations: map[chain.Address]uint64{defaults.ClosedMark: 0, chain.AddressOf(sum[:]): 0},
		ChainID:     chainID, Consensus: "authority", InitialDifficulty: 1, Timestamp: l.Timestamp,
		BlockIntervalMS: blockIntervalMS, MaxBlockBytes: maxBlockBytes, MaxDataBytes: maxBlockBytes,
		Organisations: map[string]chain.Address{}, Validators: chain.Validators{},
	}
	for _, m := range l.Members {
		p.Organisations[m.Organisation], p.Validators[m.Node] = m.Administrator, 1
	}
	return chain.NewRules(p)
}

// check returns the chain of a list that belongs to an invitation, and has a member's own keys.
func (l *List) check(t Token, own Member) (*chain.Rules, error) {
	if err := checkMembers(l.Members); err != nil {
		return nil, err
	}
	if open := missing(l.Members); open != nil {
		return nil, fmt.Errorf("it has no keys of %s", strings.Join(open, ", "))
	}
	if !slices.ContainsFunc(l.Members, own.sameKeys) {
		return nil, fmt.Errorf("it does not have %s with the node %s and the administration key %s", own.Organisation, own.Node, own.Administrator)
	}
	rules, err := l.rules(t.ChainID())
	if err != nil {
		return nil, err
	}
	var nodes []chain.Address
	for _, m := range l.Members {
		nodes = append(nodes, m.Node)
	}
	slices.Sort(nodes)
	if g := l.Group; l.Members[0].Node != t.founder() || g.Owner != t.founder() || len(g.Invited) > 0 || !slices.Equal(g.Members, nodes) {
		return nil, errors.New("its group is not that of the founder and the listed nodes")
	}
	_, err = members.Parse(l.Group.Line(), rules.Genesis().Hash)
	return rules, err
}

// missing returns the organisations that have not joined.
func missing(all []Member) []string { return names(all, func(m Member) bool { return !m.joined() }) }

// Others returns the names of all organisations but one.
func (l *List) Others(own string) []string {
	return names(l.Members, func(m Member) bool { return m.Organisation != own })
}

// Reachable returns the organisations whose nodes have an address.
func (l *List) Reachable() []string {
	return names(l.Members, func(m Member) bool { return len(m.Addresses) > 0 })
}

// Time returns when the list was made, by the founder's clock.
func (l *List) Time() time.Time { return time.UnixMilli(int64(l.Timestamp)) }
