package lab

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node/simnet"
)

// Action is something that a lab does to its network.
type Action struct {
	Name  string `json:"name"`
	Title string `json:"title"`
	Watch string `json:"watch" doc:"what to look for"`
	Node  bool   `json:"node" doc:"it is about one node; the last one if none is named"`

	// do returns what happened, in sentences.
	do func(l *Lab, ctx context.Context, n *Node) (string, error)
}

// Actions returns everything that a lab can do.
func Actions() []Action {
	return []Action{
		{"split", "Split the network", "Each half goes on alone. The chain forks.", false, (*Lab).split},
		{"join", "Join it again", "The branch with the most work wins. If both have the same, the next block decides.", false, (*Lab).join},
		{"add", "Add a miner", "The new node fetches the chain, and then mines.", false, (*Lab).add},
		{"slow", "Slow a link", "The blocks of this node arrive late, so they lose more often. Press again to end it.", true, (*Lab).slowLink},
		{"spend", "Spend twice", "The same units go to two people. Only one payment can stay.", false, (*Lab).spend},
		{"cheat", "Cheat with 51 %", "One node mines a secret chain, faster than all others together, and then publishes it.", false, (*Lab).cheat},
		{"stop", "Stop a node", "The others go on. Press again to start it. Validators need more than two thirds of them.", true, (*Lab).stopNode},
	}
}

// Event says what an action did.
type Event struct {
	At     time.Time `json:"at"`
	Action string    `json:"action"`
	Text   string    `json:"text"`
}

// ErrBusy means that another action is under way.
var ErrBusy = errors.New("another action is under way; wait until it ends")

var errOneNode = errors.New("only one node runs: start another one, or add a miner")

// Do carries out an action, waits until its effect can be seen, and returns what happened. If the action
// is about one node, name says which; "" is the last one.
func (l *Lab) Do(ctx context.Context, action, name string) (Event, error) {
	a := find(action)
	if a == nil {
		return Event{}, fmt.Errorf("unknown action %.40q: want one of %s", action, actionNames())
	}
	nodes := l.Nodes()
	n := nodes[len(nodes)-1]
	if name != "" {
		j := slices.IndexFunc(nodes, func(n *Node) bool { return n.Name == name })
		if j < 0 {
			return Event{}, fmt.Errorf("there is no node %.40q", name)
		}
		n = nodes[j]
	}
	if !l.begin(action) {
		return Event{}, ErrBusy
	}
	text, err := a.do(l, ctx, n)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = "" // together with the event, so that a client that sees it can start the next action
	if err != nil {
		return Event{}, err
	}
	e := Event{At: time.Now(), Action: action, Text: text}
	l.events = append(l.events, e)
	return e, nil
}

// find returns an action by its name, or nil.
func find(name string) *Action {
	all := Actions()
	if i := slices.IndexFunc(all, func(a Action) bool { return a.Name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

func actionNames() string {
	var names []string
	for _, a := range Actions() {
		names = append(names, a.Name)
	}
	return strings.Join(names, ", ")
}

// begin marks an action as running. It returns false if another one is.
func (l *Lab) begin(action string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running != "" {
		return false
	}
	l.running = action
	return true
}

// partition separates some nodes from the others. Without nodes, it ends the separation.
func (l *Lab) partition(nodes ...Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var machines []*simnet.Machine
	for _, n := range l.nodes {
		n.partitioned = slices.ContainsFunc(nodes, func(m Node) bool { return m.Name == n.Name })
		if n.partitioned {
			machines = append(machines, n.machine)
		}
	}
	l.net.Partition(machines)
}

func (l *Lab) isSplit() bool {
	return slices.ContainsFunc(l.Nodes(), func(n *Node) bool { return n.partitioned })
}

// checkSplittable returns an error unless the network is in one part and has nodes for two.
func (l *Lab) checkSplittable() error {
	if l.isSplit() {
		return errors.New("the network is split: join it first")
	}
	if len(l.alive()) < 2 {
		return errOneNode
	}
	return nil
}

func (l *Lab) split(ctx context.Context, _ *Node) (string, error) {
	if err := l.checkSplittable(); err != nil {
		return "", err
	}
	alive := l.alive()
	l.partition(alive[(len(alive)+1)/2:]...)
	// The fork can be seen when both sides have found a block.
	err := await(ctx, func() bool {
		here, there := l.sides()
		return !onChain(here[0], tipOf(there)) && !onChain(there[0], tipOf(here))
	})
	if err != nil {
		return "", fmt.Errorf("wait for blocks on both sides: %w", err)
	}
	here, there := l.sides()
	return fmt.Sprintf("%s can no longer reach %s. Each side has found its own block, and neither knows of the other’s.", list(here), list(there)), nil
}

// sides returns the running nodes of both parts of a split network.
func (l *Lab) sides() (here, there []Node) {
	for _, n := range l.alive() {
		if n.partitioned {
			there = append(there, n)
		} else {
			here = append(here, n)
		}
	}
	return here, there
}

func (l *Lab) join(ctx context.Context, _ *Node) (string, error) {
	if !l.isSplit() {
		return "The network is not split.", nil
	}
	began := time.Now()
	if err := l.reconnect(ctx); err != nil {
		return "", err
	}
	return fmt.Sprintf("One chain again after %.1f s. %s", time.Since(began).Seconds(), l.explainReorg(began)), nil
}

// reconnect joins the network and waits until all nodes have the same tip.
func (l *Lab) reconnect(ctx context.Context) error {
	_, there := l.sides()
	l.partition()
	for _, n := range there {
		n.machine.ResetConnections() // both ends wait for answers that will not come
	}
	return awaitSameTip(ctx, l.alive())
}

// awaitSameTip lets nodes dial each other, and waits until they have the same tip.
func awaitSameTip(ctx context.Context, alive []Node) error {
	var retry time.Time
	err := await(ctx, func() bool {
		if time.Since(retry) > 500*time.Millisecond {
			retry = time.Now()
			for _, n := range alive {
				if len(n.Network().Handshaked()) < len(alive)-1 {
					_ = n.Reload(n.config) // dials the others now
				}
			}
		}
		for _, n := range alive {
			if n.Ledger().Tip().Tip.Hash != tipOf(alive) {
				return false
			}
		}
		return true
	})
	if err != nil {
		return fmt.Errorf("wait for one chain: %w", err)
	}
	return nil
}

// explainReorg says which blocks gave way since a time.
func (l *Lab) explainReorg(since time.Time) string {
	var losers []Node
	var lost, won, fork uint64
	for _, n := range l.alive() {
		found, err := n.Ledger().Store().Reorgs(nil, 1)
		if err != nil || len(found) == 0 || found[0].At.Before(since.Truncate(time.Millisecond)) {
			continue
		}
		r := found[0]
		losers, fork = append(losers, n), r.Fork.Height
		lost, won = max(lost, r.Old.Height-fork), max(won, r.New.Height-fork)
	}
	if len(losers) == 0 {
		return "No block had to give way."
	}
	return fmt.Sprintf("%s dropped %s after block %d and took over %d from the others, whose branch has more work. Transactions that only the dropped blocks had wait for a new block.",
		list(losers), blocks(lost), fork, won)
}

func (l *Lab) add(ctx context.Context, _ *Node) (string, error) {
	n, err := l.prepare()
	if err != nil {
		return "", err
	}
	began := time.Now()
	if err := l.start(n); err != nil {
		return "", err
	}
	err = await(ctx, func() bool {
		tip := n.Ledger().Tip().Tip
		return tip.Height > 0 && onChain(l.alive()[0], tip.Hash)
	})
	if err != nil {
		return "", fmt.Errorf("wait until %s has the chain: %w", n.Name, err)
	}
	return fmt.Sprintf("%s had all %s after %.1f s, and checked each of them itself. Now it mines.", n.Name, blocks(n.Ledger().Tip().Tip.Height), time.Since(began).Seconds()), nil
}

func (l *Lab) slowLink(_ context.Context, n *Node) (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n.slow = !n.slow; n.slow {
		n.machine.SetBandwidth(slow)
		return fmt.Sprintf("The link of %s carries only 20 kbit/s now. If it finds a block at the same time as another node, the others mostly hear of the other one first.", n.Name), nil
	}
	n.machine.SetBandwidth(fast)
	return fmt.Sprintf("The link of %s is fast again.", n.Name), nil
}

func (l *Lab) stopNode(ctx context.Context, n *Node) (string, error) {
	if n == l.Nodes()[0] {
		return "", fmt.Errorf("%s serves this page and cannot be stopped; choose another node", n.Name)
	}
	if n.Node == nil {
		if err := l.start(n); err != nil {
			return "", err
		}
		side, other := l.sides()
		if n.partitioned {
			side = other
		}
		return fmt.Sprintf("%s runs again, with the chain and the key that it had.", n.Name), awaitSameTip(ctx, side)
	}
	if err := l.halt(n); err != nil {
		return "", err
	}
	running, all := l.validators(l.alive())
	switch {
	case all == 0:
		return fmt.Sprintf("%s has stopped. The others go on without it, and nothing is lost: each of them has the whole chain.", n.Name), nil
	case 3*running > 2*all:
		return fmt.Sprintf("%s has stopped. %d of %d validators are left, more than two thirds, so blocks still become final.", n.Name, running, all), nil
	}
	return fmt.Sprintf("%s has stopped. Only %d of %d validators are left. The chain grows, but no block becomes final until one of the others returns.", n.Name, running, all), nil
}

// validators returns how many of these nodes are validators, and how many the chain has.
func (l *Lab) validators(nodes []Node) (found, all int) {
	for _, n := range nodes {
		if l.params.Validators[n.address] > 0 {
			found++
		}
	}
	return found, len(l.params.Validators)
}

// spend pays the same units to two people, at two nodes at the same time.
func (l *Lab) spend(ctx context.Context, _ *Node) (string, error) {
	alive := l.alive()
	if len(alive) < 2 {
		return "", errOneNode
	}
	first, last := alive[0], alive[len(alive)-1]
	ids, err := l.payTwice(ctx, first, last)
	if err != nil {
		return "", err
	}
	var state [2]ledger.TxState
	at := [2]Node{first, last}
	err = await(ctx, func() bool {
		for i, n := range at {
			if s, err := n.Ledger().Transaction(ids[i]); err == nil {
				state[i] = s.State
			}
		}
		return state[0] != ledger.TxPending && state[1] != ledger.TxPending
	})
	if err != nil {
		return "", fmt.Errorf("wait for a block with a payment: %w", err)
	}
	if state[0] == ledger.TxIncluded && state[1] == ledger.TxIncluded {
		return fmt.Sprintf("%s and %s both seem paid, each on its own side of the split network. Join it, and one of them loses the units.", first.Name, last.Name), nil
	}
	winner, loser := first, last
	if state[1] == ledger.TxIncluded {
		winner, loser = last, first
	}
	return fmt.Sprintf("%s got the 10 units. The payment to %s is void: both have the same number in the payer’s sequence, and the first one in a block counts.", winner.Name, loser.Name), nil
}

// payTwice submits two payments of the same units, to the nodes at which they are submitted.
func (l *Lab) payTwice(ctx context.Context, at ...Node) (ids [2]chain.Hash, err error) {
	for i, n := range at {
		tx, err := l.payer.pay(n, n.address, 10)
		if err == nil {
			err = n.SubmitTransaction(ctx, tx)
		}
		if err != nil && !errors.Is(err, chain.ErrPolicy) { // the other payment was faster
			return ids, fmt.Errorf("pay %s: %w", n.Name, err)
		}
		ids[i] = tx.ID()
	}
	return ids, nil
}

// cheat lets the last node mine in secret with three times the hash power of all others, and publish
// its chain when the others have buried a payment.
func (l *Lab) cheat(ctx context.Context, _ *Node) (string, error) {
	if err := l.checkSplittable(); err != nil {
		return "", err
	}
	alive := l.alive()
	victim, honest, attacker := alive[0], alive[:len(alive)-1], alive[len(alive)-1]
	if voting, all := l.validators(honest); all > 0 && 3*voting <= 2*all {
		return "", fmt.Errorf("without the attacker %s, only %d of %d validators run, so no payment becomes final: start the stopped nodes, or add a miner as the attacker", attacker.Name, voting, all)
	}
	l.partition(attacker)
	attacker.power.Set(3 * hashPower * float64(len(honest)))
	defer setPower(alive, hashPower)
	ids, err := l.payTwice(ctx, victim, attacker)
	if err != nil {
		return "", errors.Join(err, l.reconnect(ctx))
	}
	var paid ledger.TxStatus
	waitErr := await(ctx, func() bool {
		paid, err = victim.Ledger().Transaction(ids[0])
		secret, _ := attacker.Ledger().Transaction(ids[1])
		buried := paid.State == ledger.TxIncluded && paid.Confirmations >= 3 && secret.State == ledger.TxIncluded
		if l.params.Validators != nil {
			buried = buried && victim.Ledger().Final().Height >= paid.Location.Height
		}
		return err == nil && buried && leads(attacker, honest)
	})
	length := attacker.Ledger().Tip().Tip.Height
	setPower(honest, 0) // so that luck cannot undo the lead while the nodes connect
	if err := l.reconnect(ctx); err != nil {
		return "", err
	}
	if waitErr != nil {
		return "", fmt.Errorf("wait for the secret chain: %w", waitErr)
	}
	now, err := victim.Ledger().Transaction(ids[0])
	if err != nil {
		return "", err
	}
	if now.State == ledger.TxIncluded && l.params.Validators == nil {
		return fmt.Sprintf("The fraud failed by chance: the payment to %s is still in the chain. Try again.", victim.Name), nil
	}
	if now.State == ledger.TxIncluded {
		return fmt.Sprintf("The fraud failed. %s published a chain of %s with more work, but the validators had made block %d with the payment to %s final. No node took it over.",
			attacker.Name, blocks(length), paid.Location.Height, victim.Name), nil
	}
	return fmt.Sprintf("The fraud worked. %s was paid in block %d, with %d confirmations. Then %s published its secret chain, which has more work and pays %[4]s instead. All nodes followed it. With validators, this fails: lp2pnode lab --validators.",
		victim.Name, paid.Location.Height, paid.Confirmations, attacker.Name), nil
}

// leads reports whether a node's chain has more work, and at least two blocks more, than those of others.
func leads(n Node, others []Node) bool {
	own := n.Ledger().Tip()
	return !slices.ContainsFunc(others, func(other Node) bool {
		theirs := other.Ledger().Tip()
		return own.Tip.Height < theirs.Tip.Height+2 || own.Work.Cmp(theirs.Work) <= 0
	})
}

func setPower(nodes []Node, hashesPerSecond float64) {
	for _, n := range nodes {
		n.power.Set(hashesPerSecond)
	}
}

// payer is an account with units to spend.
type payer struct {
	key     ed25519.PrivateKey
	address chain.Address
}

func newPayer() *payer {
	key := ed25519.NewKeyFromSeed([]byte("the units of this key are a toy!"))
	return &payer{key, chain.AddressOf(key.Public().(ed25519.PublicKey))}
}

// pay signs a payment with the first number that is free on a node's chain.
func (p *payer) pay(n Node, to chain.Address, amount uint64) (*chain.Transaction, error) {
	account, err := n.Ledger().Account(p.address)
	if err != nil {
		return nil, err
	}
	tx := chain.Transaction{Amount: amount, Data: "for " + n.Name, From: p.address, Nonce: account.Nonce, To: to}
	copy(tx.Signature[:], ed25519.Sign(p.key, tx.SignedBytes(n.Rules().Genesis().Hash)))
	return n.Rules().DecodeTransaction(chain.NewTransaction(tx).Raw())
}

// actionTimeout is how long an action may take to have its effect. Blocks come at random times.
const actionTimeout = 2 * time.Minute

// await polls a condition until it holds, for at most actionTimeout.
func await(ctx context.Context, ok func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, actionTimeout)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func tipOf(nodes []Node) chain.Hash { return nodes[0].Ledger().Tip().Tip.Hash }

// onChain reports whether a block is on the best chain of a node.
func onChain(n Node, hash chain.Hash) bool {
	b, err := n.Ledger().Store().BlockInfo(hash)
	if err != nil {
		return false
	}
	at, err := n.Ledger().Store().HashAt(b.Header.Height)
	return err == nil && at == hash
}

// list writes the names of nodes.
func list(nodes []Node) string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.Name)
	}
	if len(all) < 2 {
		return strings.Join(all, "")
	}
	return strings.Join(all[:len(all)-1], ", ") + " and " + all[len(all)-1]
}

func blocks(n uint64) string {
	if n == 1 {
		return "1 block"
	}
	return fmt.Sprintf("%d blocks", n)
}
