package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

// One absent peer fails several checks of a running node. Programs get the result of each check, while people get
// one line for each cause.

func (c *checker) reportsByCause() bool { return c.cfg.ByCause }

// symptoms are what a node reports when it lacks its peers or too many validators.
var symptoms = []condition.Cause{
	condition.NoPeers, condition.RememberedUnreachable, condition.ValidatorsMissing, condition.CutOff, condition.NoQuorum,
}

// absence is a group of peers that are absent for the same cause.
type absence struct {
	line     Result   // states the cause
	subjects []string // their ids and bootstrap entries
}

func (a absence) covers(r Result) bool {
	return r.isFinding() && r.subject != "" && slices.Contains(a.subjects, r.subject)
}

func (r Result) isFinding() bool { return !r.OK || r.Note }

func (r Result) isProblem() bool { return !r.OK }

func (r Result) isSymptom() bool { return r.isCutOff || r.isFor(symptoms...) }

// isEffect reports whether absent peers would explain a result. A node without peers gets no blocks while its miner waits.
func (c *checker) isEffect(r Result) bool {
	return r.isSymptom() || r.isFor(condition.NoNewBlocks, condition.MiningPaused) && c.minerAwaitsPeers()
}

func (c *checker) minerAwaitsPeers() bool {
	return !c.hasNodes() && c.status.MiningPaused != "" && !c.status.PausedByUser
}

func (r Result) isFor(causes ...condition.Cause) bool {
	return r.Code != "" && isAmong(client.Check{Code: r.Code}, causes)
}

// about notes the peer that a result is about.
func (r Result) about(subject string) Result {
	r.subject = subject
	return r
}

// rank returns the place of a result among the causes that can explain absent peers or votes, where an earlier one
// explains a later one. All other results share the last place.
func (r Result) rank() int {
	if r.isOwnLink {
		return -1
	}
	deeper := append(condition.Causes()[:condition.NoPeers], condition.ValidatorClocks, condition.UnknownRecovery)
	for place, cause := range deeper {
		if r.isFor(cause) {
			return place
		}
	}
	return len(deeper)
}

// byCause replaces the results about absent peers with one for each cause, and their symptoms with one note, and puts
// the causes first. What it returns has a problem if and only if the results have one.
func (c *checker) byCause(results []Result) []Result {
	others := slices.Clone(results)
	effects := filter(results, c.isEffect)
	var causes []Result
	isExplained := false
	for _, a := range slices.Concat(c.unreachedPeers(), c.silentValidators(), c.unconnectedValidators(effects)) {
		replaced := filter(results, a.covers)
		if !c.hasNodes() || slices.ContainsFunc(a.subjects, c.isValidator) {
			replaced = append(replaced, effects...)
			isExplained = true
		}
		a.line.OK = !slices.ContainsFunc(replaced, Result.isProblem)
		a.line.Note = a.line.OK
		causes = append(causes, a.line)
		others = slices.DeleteFunc(others, a.covers)
		if a.line.isOwnLink { // It explains all that the search of the LAN has to say.
			others = slices.DeleteFunc(others, func(r Result) bool { return r.Check == "lan" && r.OK })
		}
	}
	if isExplained && len(effects) > 0 {
		causes = append(causes, c.consequence(effects))
		others = slices.DeleteFunc(others, c.isEffect)
		for _, r := range effects {
			if r.isFor(condition.MiningPaused) { // It says how to mine alone.
				r.OK, r.Note = true, true
				others = append(others, r)
			}
		}
	}
	lines := slices.Concat(causes, others)
	slices.SortStableFunc(lines, func(a, b Result) int { return cmp.Compare(a.rank(), b.rank()) })
	return lines
}

// byFix returns the results about some bootstrap entries, with one line for the problems whose fix shows the same cause.
func byFix(results []Result) (lines []Result) {
	for left := slices.Clone(results); len(left) > 0; {
		line := left[0]
		isAlike := func(r Result) bool { return r.Fix != "" && r.Fix == line.Fix && !r.hasOwnCause && !line.hasOwnCause }
		var others []string
		for _, r := range filter(left[1:], isAlike) {
			others = append(others, r.subject)
		}
		if len(others) > 0 {
			line.Found += "; the same fix applies to " + problems.Names(others)
		}
		lines = append(lines, line)
		left = slices.DeleteFunc(left[1:], isAlike)
	}
	return lines
}

// consequence sums up some symptoms. A node without peers cannot know whether the ledger has stopped.
func (c *checker) consequence(effects []Result) Result {
	isStalled := func(r Result) bool { return r.isFor(condition.ValidatorsMissing, condition.CutOff) }
	line := note("as a result, this node reaches too few validators to know the last final block")
	switch {
	case !c.hasNodes():
		line = note("as a result, this node has no peers and is cut off")
	case slices.ContainsFunc(effects, isStalled):
		line = note("as a result, blocks cannot become final here; lp2pnode help recovery says what to do if validators are permanently lost")
	}
	line.Check = "node"
	return line
}

// unreachedPeers groups the peers that the node fails to reach.
func (c *checker) unreachedPeers() (groups []absence) {
	left := slices.Clone(c.missingPeers())
	if c.isLocal { // A node that was only found at an address may be on another machine.
		if lost := c.machine.findLostLink(left, c.peers); len(lost.peers) > 0 {
			groups = append(groups, c.describeLostLink(lost))
			left = slices.DeleteFunc(left, func(m client.MissingPeer) bool { return slices.Contains(lost.peers, m) })
		}
	}
	for len(left) > 0 {
		first := left[0]
		isAlike := func(m client.MissingPeer) bool { return c.haveSameCause(first, m) }
		groups = append(groups, c.describeUnreached(filter(left, isAlike)))
		left = slices.DeleteFunc(left, isAlike)
	}
	return groups
}

// haveSameCause reports whether the user has to do the same about two peers. Their errors may differ, unless the user
// has given the address of a peer that has no name, and so may have mistyped it.
func (c *checker) haveSameCause(a, b client.MissingPeer) bool {
	isKnown := func(m client.MissingPeer) bool { return m.Entry == "" || c.nameOf(m.ID) != "" }
	areAlike := problems.Brief(a.Error, a.Address) == problems.Brief(b.Error, b.Address) || isKnown(a) && isKnown(b)
	return areAlike && generalFix(a) == generalFix(b)
}

// generalFix returns the advice for a peer with a placeholder for its id.
func generalFix(m client.MissingPeer) string {
	if m.ID == "" {
		return m.Fix
	}
	return strings.ReplaceAll(m.Fix, m.ID, "PEER")
}

func (c *checker) describeUnreached(peers []client.MissingPeer) absence {
	first := peers[0]
	subjects, names := c.identifyMissing(peers)
	a := absence{line: Result{Check: "peers", Found: first.String(), Fix: first.Fix}, subjects: subjects}
	if first.Entry == "" || c.nameOf(first.ID) == "" { // Otherwise only the error has the address, which the user has to check.
		first.Error = problems.Brief(first.Error, first.Address)
	}
	if len(peers) > 1 || c.nameOf(first.ID) != "" {
		a.line.Found = describe(names, "not connected", first.Error)
	}
	if slices.ContainsFunc(peers, func(m client.MissingPeer) bool { return m.Fix != first.Fix }) {
		a.line.Fix = generalFix(first) + "; lp2pnode peers --missing has the IDs"
	}
	return a
}

func (c *checker) identifyMissing(peers []client.MissingPeer) (subjects, names []string) {
	uses := map[string]int{}
	for _, m := range peers {
		uses[c.nameOf(m.ID)]++
	}
	for _, m := range peers {
		subjects = append(subjects, m.ID, m.Entry)
		name := c.nameOf(m.ID)
		if name == "" || uses[name] > 1 && !c.isValidator(m.ID) { // The validators of one organisation share its name.
			name = strings.TrimSpace(name + " " + problems.Label(m.ID, m.Entry, m.Address))
		}
		names = append(names, name)
	}
	return subjects, names
}

// silentValidators groups the missing validators that unreachedPeers does not account for.
func (c *checker) silentValidators() []absence {
	silent := filter(c.validators, func(v client.Validator) bool {
		return v.Missing != "" && !c.isUnreached(v)
	})
	if len(silent) == 0 {
		return nil
	}
	ids, names := c.identify(silent)
	line := Result{Check: "validators", Found: describe(names, "missing", silent[0].Missing), Fix: missingValidatorFix}
	return []absence{{line: line, subjects: ids}}
}

// unconnectedValidators explains a lost quorum in the first seconds of an outage, when no dial has failed and no
// validator counts as missing yet. A node without peers has advice of its own.
func (c *checker) unconnectedValidators(effects []Result) []absence {
	lacksQuorum := slices.ContainsFunc(effects, func(r Result) bool { return r.isFor(condition.NoQuorum) })
	away := filter(c.validators, func(v client.Validator) bool { return !v.Connected && v.Missing == "" && !c.isUnreached(v) })
	if !lacksQuorum || len(away) == 0 || !c.hasNodes() {
		return nil
	}
	ids, names := c.identify(away)
	line := Result{Check: "validators", Found: "this node is not connected to " + problems.Names(names), Fix: noQuorumFix}
	return []absence{{line: line, subjects: ids}}
}

func (c *checker) isUnreached(v client.Validator) bool {
	return slices.ContainsFunc(c.missingPeers(), func(m client.MissingPeer) bool { return m.ID == string(v.Address) })
}

func (c *checker) identify(validators []client.Validator) (ids, names []string) {
	for _, v := range validators {
		id := string(v.Address)
		ids = append(ids, id)
		names = append(names, cmp.Or(c.nameOf(id), id))
	}
	return ids, names
}

// describe says that some peers are in a state, and gives the reason of the first.
func describe(names []string, state, reason string) string {
	all := problems.Names(names)
	if all == names[0] {
		return fmt.Sprintf("%s is %s: %s", all, state, reason)
	}
	return fmt.Sprintf("%s are %s (%s: %s)", all, state, names[0], reason)
}

func (c *checker) missingPeers() []client.MissingPeer {
	if c.discovery == nil {
		return nil
	}
	return c.discovery.Missing
}

func (c *checker) isValidator(id string) bool {
	return slices.ContainsFunc(c.validators, func(v client.Validator) bool { return string(v.Address) == id })
}

// nameOf returns the organisation of a validator or a member, or else the name that a peer gives itself, or "".
func (c *checker) nameOf(id string) string {
	for _, v := range c.validators {
		if string(v.Address) == id {
			return cmp.Or(v.Organisation, v.Name)
		}
	}
	if c.group != nil {
		for _, n := range c.group.Members.Nodes {
			if string(n.ID) == id {
				return cmp.Or(n.Organisation, n.Name)
			}
		}
	}
	for _, p := range c.peers {
		if p.ID == id && p.State != client.PeerGuest {
			_, name, _ := strings.Cut(p.Agent, " ")
			return name
		}
	}
	return ""
}

func filter[T any](all []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return !matches(one) })
}
