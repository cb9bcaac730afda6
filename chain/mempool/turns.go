package mempool

import "github.com/lp2pnode/lp2pnode/chain"

// Transactions without a fee take turns by fair queueing. A turn is a number of bytes: what one
// origin will have got into blocks when the transaction is due. Origins have equal shares, because
// keys cost nothing. The senders of one origin divide its share.

// senderReserve bounds what one sender takes of its peer's space in the pool: so many times what is
// left for others.
const senderReserve = 8

// share is the entries without a fee that one sender has from one origin.
type share struct{ entries, cost uint64 }

// countShare adds an entry without a fee to its sender's share (by = 1), or subtracts it (by = -1).
func (o *origin) countShare(e *entry, by int) {
	s := o.shares[e.tx.From]
	o.countSender(s, -1)
	s = share{s.entries + uint64(by), s.cost + uint64(by)*e.cost} // wraps round for -1
	o.countSender(s, 1)
	if o.shares[e.tx.From] = s; s.entries == 0 {
		delete(o.shares, e.tx.From)
	}
}

func (o *origin) countSender(s share, by int) {
	if s.entries == 1 {
		o.single += uint64(by) * s.cost
	} else if s.entries > 1 {
		o.busy += uint64(by)
	}
}

// turnOf returns the turn of a new entry. In its origin, it comes after the senders with a single
// entry, and after as many bytes of each busy sender as its own has. sender.order moves it behind
// its sender's earlier entries.
func (p *Pool) turnOf(e *entry) uint64 {
	o := e.origin
	if p.cfg.hasOrganisations() { // more keys must not get more turns
		return p.served + o.zeroFee + e.cost
	}
	own, single, busy := o.shares[e.tx.From], o.single, o.busy
	if own.entries == 1 {
		single -= own.cost
	} else if own.entries > 1 {
		busy--
	}
	return p.served + min(o.zeroFee+e.cost, single+max(1, busy)*(own.cost+e.cost))
}

// advanceTurns follows blocks that took so many bytes for each origin. That is only an estimate,
// because other miners have other pools. So served stays within the turn of the first entry:
// otherwise a new sender would wait behind a backlog, or hold up all others.
func (p *Pool) advanceTurns(bytes uint64, steps []Step) {
	p.served += bytes
	var first *entry
	for _, s := range p.best.items {
		if e := s.list[0]; e.fee == 0 && (first == nil || e.turn < first.turn || e.turn == first.turn && e.seq < first.seq) {
			first = e
		}
	}
	if first == nil {
		return
	}
	if first.wasFirst && p.served > first.turn {
		first.passed += p.cfg.addedZeroFee(steps)
	}
	first.wasFirst = true
	p.served = min(max(p.served, first.turn-first.cost), first.turn)
}

// addedZeroFee returns the canonical size of the transactions without a fee in the new blocks.
func (c *Config) addedZeroFee(steps []Step) (bytes uint64) {
	for _, step := range steps {
		for _, tx := range step.Block.Transactions {
			if !step.Revert && c.feeOf(tx) == 0 {
				bytes += uint64(len(tx.Raw()))
			}
		}
	}
	return bytes
}

// checkZeroFee limits the transactions without a fee of a peer, and of each sender among them.
func (p *Pool) checkZeroFee(tx *chain.Transaction, src chain.Source) error {
	o, most := p.origins[src], p.cfg.maxZeroFeePerPeer()
	if tx.Fee > 0 || src.Peer == "" || o == nil || p.cfg.hasOrganisations() {
		return nil
	}
	if o.zeroFee+costOf(tx) > most || o.shares[tx.From].cost > senderReserve*(most-o.zeroFee) {
		return refused("too many transactions without fee from peer %s wait already: pay a fee, or send it later", src.Peer)
	}
	return nil
}

// Free returns how many senders have transactions without a fee that could be mined now, and the sum
// of the canonical sizes of those.
func (p *Pool) Free() (senders int, bytes uint64) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, s := range p.best.items {
		before := bytes
		for _, c := range s.packages {
			if c.fee == 0 && c.priority == 0 {
				bytes += c.size
			}
		}
		if bytes > before {
			senders++
		}
	}
	return senders, bytes
}
