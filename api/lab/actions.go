package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// Action is something that a lab does to its network.
type Action struct {
	Name  string `json:"name"`
	Title string `json:"title"`
	Watch string `json:"watch"` // what to look for
	Node  bool   `json:"node"`  // it is about one node

	// do returns what happened, in sentences.
	do func(l *Lab, ctx context.Context, h *host) (string, error)
}

// actions are everything that a lab can do.
var actions = []Action{
	{"split", "Split the network", "Each half goes on alone. The chain forks.", false, (*Lab).split},
	{"join", "Join it again", "The branch with the most work wins, unless validators have voted for the other one. If both have the same work, the next block decides.", false, (*Lab).join},
	{"add", "Add a miner", "The new node fetches the chain, and then mines.", false, (*Lab).add},
	{"slow", "Slow a link", "The blocks of this node arrive late, so they lose more often. Press again to end it.", true, (*Lab).slowLink},
	{"spend", "Spend twice", "The same coins go to two people. Only one payment can stay.", false, (*Lab).spend},
	{"forge", "Send a forged block", "A new node publishes a block that it has tampered with. The topic validator of each node that receives it drops it.", false, (*Lab).forge},
	{"cheat", "Cheat with 51 %", "One node mines a secret chain, faster than all others together, and then publishes it. Watch its share of the blocks jump.", false, (*Lab).cheat},
	{"stop", "Stop a node", "The others go on. Press again to start it. Validators need more than two thirds of them.", true, (*Lab).stopNode},
}

// Event says what an action did.
type Event struct {
	At     time.Time `json:"at"`
	Action string    `json:"action"`
	Text   string    `json:"text"`
}

// ErrBusy means that another action is running.
var ErrBusy = errors.New("another action is running; wait until it ends")

var errOneNode = errors.New("only one node runs: start another one, or add a miner")

// Do runs an action, waits until its effect can be seen, and returns what happened. If the action
// is about one node, name says which; "" is the last one.
func (l *Lab) Do(ctx context.Context, action, name string) (Event, error) {
	a, err := findAction(action)
	if err != nil {
		return Event{}, err
	}
	h, err := l.begin(action, name)
	if err != nil {
		return Event{}, err
	}
	text, err := a.do(l, ctx, h)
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

func findAction(name string) (Action, error) {
	var known []string
	for _, a := range actions {
		if a.Name == name {
			return a, nil
		}
		known = append(known, a.Name)
	}
	return Action{}, fmt.Errorf("unknown action %.40q: want one of %s", name, strings.Join(known, ", "))
}

// begin marks an action as running, and returns the host that it is about.
func (l *Lab) begin(action, name string) (*host, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running != "" {
		return nil, ErrBusy
	}
	for _, h := range slices.Backward(l.hosts) {
		if name == "" || name == h.name {
			l.running = action
			for _, other := range l.hosts {
				other.rejected = false
			}
			return h, nil
		}
	}
	return nil, fmt.Errorf("there is no node %.40q", name)
}

// partition separates some nodes from the others. Without nodes, it ends the separation.
func (l *Lab) partition(nodes ...*host) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var machines []*simnet.Machine
	for _, h := range l.hosts {
		h.partitioned = slices.Contains(nodes, h)
		if h.partitioned {
			machines = append(machines, h.machine)
		}
	}
	l.net.Partition(machines)
}

func (l *Lab) isSplit() bool {
	return slices.ContainsFunc(l.hosts, func(h *host) bool { return h.partitioned })
}

// checkSplittable returns an error unless the network is in one part and has nodes for two.
func (l *Lab) checkSplittable() error {
	if l.isSplit() {
		return errors.New("the network is split: join it first")
	}
	if len(l.online()) < 2 {
		return errOneNode
	}
	return nil
}

func (l *Lab) split(ctx context.Context, _ *host) (string, error) {
	if err := l.checkSplittable(); err != nil {
		return "", err
	}
	online := l.online()
	here, there := online[:(len(online)+1)/2], online[(len(online)+1)/2:]
	l.partition(there...)
	err := await(ctx, "blocks on both sides", func() bool {
		return !here[0].has(there[0].tip()) && !there[0].has(here[0].tip())
	})
	return fmt.Sprintf("%s can no longer reach %s. Each side has found its own block, and neither knows of the other’s.", list(here), list(there)), err
}

// side returns the online hosts of one part of a split network.
func (l *Lab) side(partitioned bool) []*host {
	return slices.DeleteFunc(l.online(), func(h *host) bool { return h.partitioned != partitioned })
}

func (l *Lab) join(ctx context.Context, _ *host) (string, error) {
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
	there := l.side(true)
	l.partition()
	for _, h := range there {
		h.machine.ResetConnections() // both ends wait for answers that will not come
	}
	return awaitSameTip(ctx, l.online())
}

// awaitSameTip lets nodes dial each other, and waits until they have the same tip.
func awaitSameTip(ctx context.Context, online []*host) error {
	var retry time.Time
	return await(ctx, "one chain", func() bool {
		if time.Since(retry) > 500*time.Millisecond {
			retry = time.Now()
			for _, h := range online {
				if len(h.node.Network().Nodes()) < len(online)-1 {
					_ = h.node.Reload(h.config) // dials the others now
				}
			}
		}
		return !slices.ContainsFunc(online, func(h *host) bool { return h.tip() != online[0].tip() })
	})
}

// explainReorg says which blocks were reverted since a time.
func (l *Lab) explainReorg(since time.Time) string {
	var losers []*host
	var lost, won, fork uint64
	why := "has more work"
	for _, h := range l.online() {
		found, err := h.ledger().Store().Reorgs(nil, 1)
		if err != nil || len(found) == 0 || found[0].At.Before(since.Truncate(time.Millisecond)) {
			continue
		}
		r := found[0]
		losers, fork = append(losers, h), r.Fork.Height
		lost, won = max(lost, r.Old.Height-fork), max(won, r.New.Height-fork)
		if r.Source.Origin == chain.FromFinality || h.workUpTo(r.New).Cmp(h.workUpTo(r.Old)) <= 0 {
			why = "the validators have voted for, which counts more than work"
		}
	}
	if len(losers) == 0 {
		return "No block was reverted."
	}
	return fmt.Sprintf("%s dropped %s after block %d and took over %d from the others, whose branch %s. "+
		"If a dropped block had a transaction that the new branch lacks, that transaction returns to the mempool.",
		list(losers), blocks(lost), fork, won, why)
}

func (l *Lab) add(ctx context.Context, _ *host) (string, error) {
	h, err := l.addHost()
	if err != nil {
		return "", err
	}
	began := time.Now()
	if err := l.start(h); err != nil {
		return "", err
	}
	err = await(ctx, h.name+" to fetch the chain", func() bool { return h.tip().Height > 0 && l.hosts[0].has(h.tip()) })
	return fmt.Sprintf("%s had all %s after %.1f s, and checked each of them itself. "+
		"Now it mines.", h.name, blocks(h.tip().Height), time.Since(began).Seconds()), err
}

func (l *Lab) slowLink(_ context.Context, h *host) (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.slow = !h.slow; h.slow {
		h.machine.SetBandwidth(slow)
		return fmt.Sprintf("The link of %s carries only 20 kbit/s now. "+
			"If it finds a block at the same time as another node, the others usually receive the other block first.", h.name), nil
	}
	h.machine.SetBandwidth(fast)
	return fmt.Sprintf("The link of %s is fast again.", h.name), nil
}

func (l *Lab) stopNode(ctx context.Context, h *host) (string, error) {
	if h == l.hosts[0] {
		return "", fmt.Errorf("%s serves this page and cannot be stopped; choose another node", h.name)
	}
	if h.stop == nil {
		if err := l.start(h); err != nil {
			return "", err
		}
		return fmt.Sprintf("%s runs again, with the chain and the key that it had.", h.name), awaitSameTip(ctx, l.side(h.partitioned))
	}
	if err := l.stop(h); err != nil {
		return "", err
	}
	running, all := l.validators(l.online())
	switch {
	case all == 0:
		return fmt.Sprintf("%s has stopped. The others go on without it, and nothing is lost: each of them has the whole chain.", h.name), nil
	case 3*running > 2*all:
		return fmt.Sprintf("%s has stopped. %d of %d validators are left, more than two thirds, so blocks still become final.", h.name, running, all), nil
	}
	return fmt.Sprintf("%s has stopped. Only %d of %d validators are left. "+
		"The chain grows, but no block becomes final until one of the others returns.", h.name, running, all), nil
}

// validators returns how many of these nodes are validators, and how many the chain has.
func (l *Lab) validators(nodes []*host) (found, all int) {
	for _, h := range nodes {
		if l.params.Validators[h.address] > 0 {
			found++
		}
	}
	return found, len(l.params.Validators)
}

// spend pays the same coins to two people, at two nodes at the same time.
func (l *Lab) spend(ctx context.Context, _ *host) (string, error) {
	online := l.online()
	if len(online) < 2 {
		return "", errOneNode
	}
	first, last := online[0], online[len(online)-1]
	ids, err := l.payTwice(ctx, first, last)
	if err != nil {
		return "", err
	}
	var atFirst, atLast ledger.TxState
	err = await(ctx, "a block with a payment", func() bool {
		atFirst, atLast = first.status(ids[0]).State, last.status(ids[1]).State
		return atFirst != ledger.TxPending && atLast != ledger.TxPending
	})
	if err != nil {
		return "", err
	}
	if atFirst == ledger.TxIncluded && atLast == ledger.TxIncluded {
		return fmt.Sprintf("%s and %s both seem paid, each on its own side of the split network. "+
			"Join it, and one of them loses the coins.", first.name, last.name), nil
	}
	winner, loser := first, last
	if atLast == ledger.TxIncluded {
		winner, loser = last, first
	}
	return fmt.Sprintf("%s got the 10 coins. The payment to %s is invalid: "+
		"both have the same nonce, and the first one in a block counts.", winner.name, loser.name), nil
}

// payTwice submits two payments of the same coins, to the nodes at which they are submitted.
func (l *Lab) payTwice(ctx context.Context, at ...*host) (ids [2]chain.Hash, err error) {
	for i, h := range at {
		account, err := h.ledger().Account(l.payer)
		if err != nil {
			return ids, err
		}
		payment := chain.Transaction{Amount: 10, Data: "for " + h.name, Nonce: account.Nonce, To: h.address}
		tx, err := h.node.Rules().DecodeTransaction(h.node.Rules().Sign(payment, []byte(payerSeed)).Raw())
		if err == nil {
			err = h.node.SubmitTransaction(ctx, tx)
		}
		if err != nil && !errors.Is(err, chain.ErrPolicy) { // the other payment was faster
			return ids, fmt.Errorf("pay %s: %w", h.name, err)
		}
		ids[i] = tx.ID()
	}
	return ids, nil
}

// cheat lets the last node mine in secret with three times the hash power of all others, and publish
// its chain when a payment has three confirmations on theirs.
func (l *Lab) cheat(ctx context.Context, _ *host) (string, error) {
	if err := l.checkSplittable(); err != nil {
		return "", err
	}
	online := l.online()
	victim, honest, attacker := online[0], online[:len(online)-1], online[len(online)-1]
	if voting, all := l.validators(honest); all > 0 && 3*voting <= 2*all {
		return "", fmt.Errorf("without the attacker %s, only %d of %d validators run, so no payment becomes final: "+
			"start the stopped nodes, or add a miner as the attacker", attacker.name, voting, all)
	}
	l.partition(attacker)
	attacker.power.Set(3 * hashPower * float64(len(honest)))
	defer setPower(online, hashPower)
	ids, err := l.payTwice(ctx, victim, attacker)
	if err != nil {
		return "", errors.Join(err, l.reconnect(ctx))
	}
	var paid ledger.TxStatus
	err = await(ctx, "the secret chain", func() bool {
		paid = victim.status(ids[0])
		final := l.params.Validators == nil || victim.ledger().Final().Height >= paid.Location.Height
		return paid.Confirmations >= 3 && final && attacker.status(ids[1]).State == ledger.TxIncluded && leads(attacker, honest)
	})
	length := attacker.tip().Height
	setPower(honest, 0) // so that luck cannot undo the lead while the nodes connect
	if err := cmp.Or(err, l.reconnect(ctx)); err != nil {
		return "", err
	}
	now := victim.status(ids[0])
	if now.State == ledger.TxIncluded && l.params.Validators == nil {
		return fmt.Sprintf("The fraud failed by chance: the payment to %s is still in the chain. Try again.", victim.name), nil
	}
	if now.State == ledger.TxIncluded {
		return fmt.Sprintf("The fraud failed. "+
			"%s published a chain of %s with more work, but the validators had made block %d with the payment to %s final. No node took it over.",
			attacker.name, blocks(length), paid.Location.Height, victim.name), nil
	}
	return fmt.Sprintf("The fraud worked. %s was paid in block %d, with %d confirmations. "+
		"Then %s published its secret chain, which has more work and pays %[4]s instead. "+
		"All nodes followed it. With validators, this fails: lp2pnode lab --validators.",
		victim.name, paid.Location.Height, paid.Confirmations, attacker.name), nil
}

// leads reports whether a node's chain has more work, and at least two blocks more, than those of others.
func leads(h *host, others []*host) bool {
	own := h.head()
	return !slices.ContainsFunc(others, func(other *host) bool {
		theirs := other.head()
		return own.Tip.Height < theirs.Tip.Height+2 || own.Work.Cmp(theirs.Work) <= 0
	})
}

func setPower(nodes []*host, hashesPerSecond float64) {
	for _, h := range nodes {
		h.power.Set(hashesPerSecond)
	}
}

// actionTimeout is how long an action may take to have its effect. Blocks come at random times.
const actionTimeout = 2 * time.Minute

// await polls a condition until it holds, for at most actionTimeout.
func await(ctx context.Context, what string, ok func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, actionTimeout)
	defer cancel()
	for !ok() {
		if !waits.Sleep(ctx, 20*time.Millisecond) {
			return fmt.Errorf("wait for %s: %w", what, ctx.Err())
		}
	}
	return nil
}

// list joins the names of nodes.
func list(nodes []*host) string {
	var all []string
	for _, h := range nodes {
		all = append(all, h.name)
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
