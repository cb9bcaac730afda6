package checkpoint

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	cosignature "github.com/transparency-dev/formats/note"
	"golang.org/x/mod/sumdb/note"
)

// The types of keys, in their first byte.
const (
	typeLog     = 1 // Ed25519
	typeWitness = 4 // Ed25519 with a time
	typeMLDSA   = 6 // ML-DSA-44 with a time
)

const (
	maxEntries = 64 // of logs, of witnesses, and of groups
	noQuorum   = "none"
)

// Policy says which logs a user trusts, and whose cosignatures a checkpoint needs (c2sp.org/tlog-policy).
type Policy struct {
	Logs      []note.Verifier // each has its origin as its name
	Witnesses []Witness

	groups []group // each after its members
	quorum string  // the name of a witness or a group, or noQuorum
}

// Witness is a witness of a policy.
type Witness struct {
	Name string // in the policy
	Key  note.Verifier
	URL  string // may be empty
}

type group struct {
	name    string
	needs   int
	members []string
}

// Quorum is how a checkpoint has met a policy. It is zero if the policy needs no witness.
type Quorum struct {
	By        time.Time // the earliest time at which the cosignatures were enough
	Witnesses []string  // that had cosigned by then, in the order of the policy
}

// Quorum reports whether a checkpoint has enough cosignatures.
func (p *Policy) Quorum(c *Checkpoint) (q Quorum, met bool) {
	if p.quorum == noQuorum {
		return q, true
	}
	times := maps.Clone(c.Cosigned)
	for _, g := range p.groups {
		var signed []time.Time
		for _, name := range g.members {
			if at, ok := times[name]; ok {
				signed = append(signed, at)
			}
		}
		slices.SortFunc(signed, time.Time.Compare)
		if len(signed) >= g.needs {
			times[g.name] = signed[g.needs-1]
		}
	}
	q.By, met = times[p.quorum]
	for _, w := range p.Witnesses {
		if at, ok := c.Cosigned[w.Name]; ok && !at.After(q.By) {
			q.Witnesses = append(q.Witnesses, w.Name)
		}
	}
	return q, met
}

// ParsePolicy reads a policy. It may have no log, because a publisher knows its own.
//
// The parser of transparency-dev/formats drops the logs, demands URLs, counts a witness that is
// listed twice as two, and gives no times.
func ParsePolicy(raw []byte) (*Policy, error) {
	text, err := plainText(raw)
	if err != nil {
		return nil, err
	}
	r := policyReader{defined: map[string]bool{}, listed: map[string]bool{}, keys: map[string]bool{}}
	for i, line := range strings.Split(string(text), "\n") {
		if err := r.readLine(line); err != nil {
			if strings.Contains(line, "\u00a0") { // as in a policy from a web page
				err = fmt.Errorf("it has a no-break space, which does not separate words: %w", err)
			}
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	if r.quorum == "" {
		return nil, errors.New("there is no quorum: end the policy with the line \"quorum NAME\", for a witness or a group, or with \"quorum none\"")
	}
	return &r.Policy, nil
}

// ParseTrust reads the policy of a verifier, which must name a log.
func ParseTrust(raw []byte) (*Policy, error) {
	p, err := ParsePolicy(raw)
	if err == nil && len(p.Logs) == 0 {
		return nil, errors.New("there is no log: add the line \"log KEY\" that lp2pnode checkpoint publish prints")
	}
	return p, err
}

type policyReader struct {
	Policy
	defined map[string]bool // names of witnesses and groups
	listed  map[string]bool // those that are in a group
	keys    map[string]bool // public keys, and names with ids
}

func (r *policyReader) readLine(line string) error {
	if strings.ContainsFunc(line, func(c rune) bool { return c < ' ' && c != '\t' || c == 0x7f }) {
		return errors.New("it has a control character: save the policy as plain text")
	}
	if strings.Contains(line, "PRIVATE+KEY+") {
		return errors.New("this is a private key: keep it secret, and write the public one here")
	}
	words := strings.FieldsFunc(line, func(c rune) bool { return c == ' ' || c == '\t' })
	if comment := slices.IndexFunc(words, func(word string) bool { return word[0] == '#' }); comment >= 0 {
		words = words[:comment]
	}
	switch n := len(words); {
	case n == 0:
		return nil
	case words[0] == "log" && (n == 2 || n == 3):
		return r.addLog(words[1])
	case words[0] == "witness" && (n == 3 || n == 4):
		return r.addWitness(words[1], words[2], strings.Join(words[3:], ""))
	case words[0] == "group" && n >= 4:
		return r.addGroup(words[1], words[2], words[3:])
	case words[0] == "quorum" && n == 2:
		return r.setQuorum(words[1])
	}
	return fmt.Errorf("want \"log KEY\", \"witness NAME KEY [URL]\", \"group NAME NUMBER|any|all MEMBER...\" or \"quorum NAME\", got %.40q", line)
}

func (r *policyReader) addLog(text string) error {
	kind, err := r.addKey(text)
	if err != nil {
		return err
	}
	key, err := note.NewVerifier(text)
	switch {
	case kind != typeLog || err != nil:
		return fmt.Errorf("%.60q is not the key of a log: want the one that lp2pnode checkpoint publish prints", text)
	case len(r.Logs) == maxEntries:
		return fmt.Errorf("want at most %d logs", maxEntries)
	}
	r.Logs = append(r.Logs, key)
	return nil
}

func (r *policyReader) addWitness(name, text, url string) error {
	kind, err := r.addKey(text)
	if err != nil {
		return err
	}
	if converted, err := cosignature.VKeyToCosignatureV1(text); err == nil {
		return fmt.Errorf("this key has the type of a log's key; if it is that of a witness, write it as %s", converted)
	}
	key, err := cosignature.NewVerifierForCosignatureV1(text)
	switch {
	case kind != typeWitness && kind != typeMLDSA || err != nil:
		return fmt.Errorf("%.60q is not the key of a witness: want Ed25519 (type 4) or ML-DSA-44 (type 6)", text)
	case len(r.Witnesses) == maxEntries:
		return fmt.Errorf("want at most %d witnesses", maxEntries)
	}
	r.Witnesses = append(r.Witnesses, Witness{name, key, url})
	return r.define(name)
}

// addKey returns the type of a key. It refuses one that the policy has already, which would count twice.
func (r *policyReader) addKey(text string) (kind byte, err error) {
	name, rest, _ := strings.Cut(text, "+")
	id, encoded, _ := strings.Cut(rest, "+")
	key, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || len(key) == 0 {
		return 0, fmt.Errorf("want a key of the form NAME+ID+BASE64, got %.60q", text)
	}
	if sum := sha256.Sum256(append([]byte(name+"\n"), key...)); fmt.Sprintf("%x", sum[:4]) != id {
		return 0, fmt.Errorf("the key of %.60q does not fit its id: copy it again", name)
	}
	if r.keys[string(key[1:])] || r.keys[name+"+"+id] {
		return 0, fmt.Errorf("the policy has the key of %.60q already", name)
	}
	r.keys[string(key[1:])], r.keys[name+"+"+id] = true, true
	return key[0], nil
}

func (r *policyReader) define(name string) error {
	if r.defined[name] || name == noQuorum {
		return fmt.Errorf("the name %.60q is taken: choose another", name)
	}
	r.defined[name] = true
	return nil
}

func (r *policyReader) addGroup(name, threshold string, members []string) error {
	needs, _ := strconv.ParseUint(threshold, 10, 8)
	switch threshold {
	case "any":
		needs = 1
	case "all":
		needs = uint64(len(members))
	}
	if needs < 1 || needs > uint64(len(members)) {
		return fmt.Errorf("want any, all, or a number from 1 to %d, got %.20q", len(members), threshold)
	}
	for _, member := range members {
		if !r.defined[member] {
			return errUndefined(member)
		}
		if r.listed[member] {
			return fmt.Errorf("%.60q is in a group already, and must not count twice", member)
		}
		r.listed[member] = true
	}
	if len(r.groups) == maxEntries {
		return fmt.Errorf("want at most %d groups", maxEntries)
	}
	r.groups = append(r.groups, group{name, int(needs), members})
	return r.define(name)
}

func (r *policyReader) setQuorum(name string) error {
	switch {
	case r.quorum != "":
		return errors.New("want only one quorum")
	case name != noQuorum && !r.defined[name]:
		return errUndefined(name)
	}
	r.quorum = name
	return nil
}

func errUndefined(name string) error {
	return fmt.Errorf("no line above defines a witness or a group %.60q", name)
}
