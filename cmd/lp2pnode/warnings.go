package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// nodeWarnings prints the warnings of a command's clients. The warning that a node is cut off waits for flush, so that
// the result of a command that does not wait stays on the first line. It is safe for concurrent use.
type nodeWarnings struct {
	out io.Writer

	mu       sync.Mutex
	clients  []*client.Client // guarded by mu
	accepted string           // the warning about which the command has asked already; guarded by mu
	prompt   bool             // the command runs for long, so no warning is delayed; guarded by mu
	delayed  string           // the warning that the node is cut off, until it is printed; guarded by mu

	hasExplainedWait bool // guarded by mu
}

// watch prints the warnings of a client from now on. w may be nil.
func (w *nodeWarnings) watch(node *client.Client) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clients = append(w.clients, node)
	node.OnWarning(w.add)
}

func (w *nodeWarnings) add(d client.Diagnosis) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if d.Code == client.CodeCutOff && !w.prompt {
		w.delayed = d.Detail
	} else if d.Detail != w.accepted {
		fmt.Fprintln(w.out, "warning:", printable(d.Detail))
	}
}

func (w *nodeWarnings) accept(warning string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.accepted = warning
}

// flush prints the delayed warning if it still holds, and later ones at once.
func (w *nodeWarnings) flush() {
	holds := w.cutOff() != ""
	w.mu.Lock()
	defer w.mu.Unlock()
	if holds && w.delayed != "" {
		fmt.Fprintln(w.out, "warning:", printable(w.delayed))
	}
	w.delayed, w.prompt = "", true
}

// discard drops the delayed warning, because the command says the same itself.
func (w *nodeWarnings) discard() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.delayed = ""
}

// cutOff returns why the node that the command has asked is cut off, or "".
func (w *nodeWarnings) cutOff() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, node := range w.clients {
		if why := node.CutOff(); why != "" {
			return why
		}
	}
	return ""
}

// logWarnings puts the warnings about a list of nodes and about recoveries into the log of a command that runs for long.
func logWarnings(node *client.Client, log *slog.Logger) {
	printWarning := node.OnWarning(nil)
	node.OnWarning(func(d client.Diagnosis) {
		if slices.Contains([]client.Code{client.CodeNodeChanged, client.CodeNodeUnusable, client.CodeDisagreement, client.CodeRecovery}, d.Code) {
			log.Warn(d.Detail, "code", d.Code)
		} else if printWarning != nil {
			printWarning(d)
		}
	})
}

// pollCutOff keeps Client.CutOff up to date for a command that only reads a stream, until stop is called.
func pollCutOff(ctx context.Context, node *client.Client) (stop func()) {
	ctx, cancel := context.WithCancel(client.KeepTrying(ctx, 0, nil))
	var polling sync.WaitGroup
	polling.Go(func() {
		for tick := time.Tick(checkInterval); ; {
			select {
			case <-ctx.Done():
				return
			case <-tick:
				_, _ = node.Pool(ctx, 0, 0) // The stream reports a node that is away.
			}
		}
	})
	return func() {
		cancel()
		polling.Wait()
	}
}

// withCutOff adds the field cut_off to a result that is a JSON object, if the node is cut off.
func (c *cli) withCutOff(result any) any {
	why := c.settings.warnings.cutOff()
	if why == "" {
		return result
	}
	var object bytes.Buffer
	var members map[string]json.RawMessage
	if newEncoder(&object).Encode(result) != nil || json.Unmarshal(object.Bytes(), &members) != nil {
		return result
	}
	if len(members) == 0 || members["cut_off"] != nil {
		return result
	}
	value, _ := json.Marshal(why) // Every string can be encoded.
	return json.RawMessage(fmt.Appendf(bytes.TrimSuffix(object.Bytes(), []byte("}\n")), `,"cut_off":%s}`, value))
}

// confirmRelease warns if the key's next transaction can release stranded payments. On a terminal, it asks.
func (s *sender) confirmRelease(ctx context.Context) error {
	warning := s.surveyed.account.ReleaseWarning()
	if warning == "" {
		return nil
	}
	s.keys.settings.warnings.accept(warning)
	return s.keys.warnAndAsk(ctx, warning, "Send it anyway?")
}

// confirmLastCoins warns if a transaction leaves a staker too few coins to pay for an unbond. On a terminal, it asks.
func (s *sender) confirmLastCoins(ctx context.Context, t *chain.Transaction) error {
	isOrder := t.To == chain.RegisterAddress && t.Amount == 0 // It may be the unbond itself.
	if s.rules.Params.Consensus != "stake" || isOrder {
		return nil
	}
	pool, err := s.node.Pool(ctx, 0, 0)
	if err != nil {
		return err
	}
	balance, cost := s.surveyed.account.Balance, t.Amount+max(t.Fee, pool.MinFee)
	if cost > balance || balance-cost >= pool.MinFee {
		return nil
	}
	if t.To != chain.RegisterAddress {
		v, err := s.node.Validators(ctx)
		if err != nil || !slices.ContainsFunc(v.Bonds, func(b client.Bond) bool { return b.Address == s.key.Address() }) {
			return err
		}
	}
	return s.keys.warnAndAsk(ctx, fmt.Sprintf("this leaves %s, but the node asks for a fee of %d, so you cannot unbond until the key receives more coins",
		count(balance-cost, "coin"), pool.MinFee), "Send it anyway?")
}
