package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// adviceTaker is a payer who has sent a transaction with the text "mine", and then does only what the commands print.
type adviceTaker struct {
	*payer
	send      string               // the command that has made the transaction
	sent      []*chain.Transaction // by nonce; the last one is that transaction
	firstNode *node.Node           // through which it was sent, while the user asks another one; otherwise nil

	bannedAbove   atomic.Uint64 // the height above which a rule of the chain refuses all of sent, or 0
	isRacing      bool          // another miner includes the original as soon as the node has a transaction of the key
	hasReplaced   bool
	neededHistory bool
}

// fateFact is one value of something that decides what becomes of a dropped transaction.
type fateFact struct {
	name  string
	apply func(*adviceTaker)
}

// fateFacts has the values of each fact, in the order in which they happen. The table is their product.
var fateFacts = [][]fateFact{
	{
		{"first nonce", func(*adviceTaker) {}},
		{"behind a gap", func(u *adviceTaker) { u.sendWithFee("send " + string(u.rich()) + " 5 --text earlier") }},
	},
	{
		{"record", func(u *adviceTaker) { u.sendWithFee("record --text mine") }},
		{"payment", func(u *adviceTaker) { u.sendWithFee("send " + string(u.rich()) + " 30 --text mine") }},
	},
	{
		{"expired", func(u *adviceTaker) { u.expire() }},
		{"reverted", func(u *adviceTaker) { u.mine(u.rich()); u.revertReward() }},
		{"reverted after it was settled", func(u *adviceTaker) {
			u.patiently("record --wait --resume " + u.original().ID().String())
			u.revertReward()
		}},
		{"refused by a rule", func(u *adviceTaker) {
			u.bannedAbove.Store(u.node.Ledger().Tip().Tip.Height + 1)
			u.add(u.node.Ledger().Tip(), u.rich())
			u.mine(u.rich())
		}},
	},
	{
		{"running", func(*adviceTaker) {}},
		{"restarted", func(u *adviceTaker) { u.restart() }},
		{"restarted with a minimum fee", func(u *adviceTaker) { u.cfg.MinFee = 4; u.restart(); u.mine(u.address) }},
		{"a second node", (*adviceTaker).useSecondNode},
	},
	{
		{"at once", func(*adviceTaker) {}},
		{"an hour later", (*adviceTaker).ageOutbox},
	},
	{
		{"nothing else", func(*adviceTaker) {}},
		{"another is pending", func(u *adviceTaker) { u.run(u.t.Context(), "record --text other") }},
		{"another is settled", func(u *adviceTaker) { u.patiently("record --text other --wait") }},
		{"a version is pending", func(u *adviceTaker) { u.replace() }},
		{"a version is settled", func(u *adviceTaker) {
			if id := u.replace(); id != "" {
				u.patiently("record --wait --resume " + id)
			}
		}},
		{"mined elsewhere", func(u *adviceTaker) { u.mine(u.address); u.mineElsewhere() }},
		{"mined elsewhere later", func(u *adviceTaker) { u.isRacing = true }},
	},
}

// productOfFacts returns each way to take one value of each fact.
func productOfFacts(facts [][]fateFact) [][]fateFact {
	if len(facts) == 0 {
		return [][]fateFact{nil}
	}
	var rows [][]fateFact
	for _, value := range facts[0] {
		for _, rest := range productOfFacts(facts[1:]) {
			rows = append(rows, append([]fateFact{value}, rest...))
		}
	}
	return rows
}

// After a lasting refusal, the chain gets no copy, and the advice still has to end.
func TestEveryFateOfADroppedTransactionEndsWithOneCopy(t *testing.T) {
	tier.Need(t, tier.Slow)
	var rows, neededHistory atomic.Int32
	t.Cleanup(func() { t.Logf("%d of %d rows need the key's history", neededHistory.Load(), rows.Load()) })
	stride := tier.Size(5, 1, 1) // Every fifth row is enough for each combination of three facts to occur.
	for i, row := range productOfFacts(fateFacts) {
		if i%stride != 0 {
			continue
		}
		var names []string
		for _, f := range row {
			names = append(names, f.name)
		}
		t.Run(strings.Join(names, "/"), func(t *testing.T) {
			t.Parallel()
			u := newAdviceTaker(t)
			for _, f := range row {
				f.apply(u)
			}
			story := u.followAdvice()
			want := 1
			if u.bannedAbove.Load() > 0 {
				want = 0
			}
			if got := u.copies("mine"); got != want {
				t.Errorf("the chain has %d copies:\n%s", got, story)
			}
			if got := u.copies("earlier"); got > 1 {
				t.Errorf("the chain has %d copies of the earlier payment:\n%s", got, story)
			}
			rows.Add(1)
			if u.neededHistory {
				neededHistory.Add(1)
			}
		})
	}
}

func newAdviceTaker(t *testing.T) *adviceTaker {
	u := &adviceTaker{}
	u.payer = newPayer(t, func(cfg *node.Config) {
		cfg.CheckTransaction = func(tx chain.Transaction, height uint64) error {
			above := u.bannedAbove.Load()
			if above > 0 && height > above && (tx.Data == "mine" || tx.Data == "earlier") {
				return errors.New("that word is banned")
			}
			return nil
		}
	})
	return u
}

func (u *adviceTaker) original() *chain.Transaction { return u.sent[len(u.sent)-1] }

func (u *adviceTaker) sendWithFee(line string) {
	id, err := parseID(hexID.FindString(u.succeed(line + " --fee 1")))
	u.check(err)
	entry, _ := u.node.Ledger().Pool().Get(id)
	u.send = line
	u.sent = append(u.sent, entry.Transaction)
}

// replace gives the key coins, and returns the id of a replacement, or "" if the command fails.
func (u *adviceTaker) replace() string {
	u.mine(u.address)
	status, printed := u.run(u.t.Context(), fmt.Sprintf("record --replace %s --fee 9 --wait=false", u.original().ID()))
	if status != exitSuccess {
		return ""
	}
	u.hasReplaced = true
	return regexp.MustCompile(`(?m)^transaction +(\w+)`).FindStringSubmatch(printed)[1]
}

// mineElsewhere adds the block of a miner who has kept all that the user had sent, and includes what is still valid.
func (u *adviceTaker) mineElsewhere() {
	account, err := u.node.Ledger().Account(u.address)
	u.check(err)
	if u.bannedAbove.Load() == 0 && account.Nonce < uint64(len(u.sent)) {
		u.add(u.node.Ledger().Tip(), u.rich(), u.sent[account.Nonce:]...)
	}
}

func (u *adviceTaker) ageOutbox() {
	then := time.Now().Add(-time.Hour)
	u.check(filepath.WalkDir(strings.TrimPrefix(u.env[1], "LP2P_DATA_DIR="), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".jsonl" {
			return err
		}
		return os.Chtimes(path, then, then)
	}))
}

// useSecondNode moves the user to a node that has seen neither the transaction nor a reverted block.
func (u *adviceTaker) useSecondNode() {
	u.cfg.FS = vfs.NewMem()
	second, err := node.Open(u.cfg)
	u.check(err)
	u.firstNode = u.switchTo(second)
	u.t.Cleanup(func() {
		if u.firstNode != nil {
			u.check(u.firstNode.Close())
		}
	})
}

// switchTo gives another node the best chain, and lets it answer the user. It returns the node that has answered so far.
func (u *adviceTaker) switchTo(next *node.Node) (previous *node.Node) {
	tip := next.Ledger().Tip().Tip
	steps, _, err := u.node.Ledger().Since(tip.Cursor(), 1<<20)
	u.check(err)
	for _, step := range steps {
		_, err := next.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, step.Block)
		u.check(err)
	}
	previous = u.node
	u.node = next
	u.handler.Store(api.New(next, api.Config{}))
	return previous
}

// patiently runs a command. Once that waits for events, each of its questions brings new blocks, which give the user coins.
// The user interrupts it if it says that it waits behind a gap, or if it does not end.
func (u *adviceTaker) patiently(line string) (status int, printed string) {
	const maxQuestions = 200
	ctx, interrupt := context.WithCancel(u.t.Context())
	defer interrupt()
	var isWaiting atomic.Bool
	asked := make(chan struct{}, 1)
	u.served.Store(new(func(r *http.Request) {
		if r.URL.Path == "/v1/events" {
			isWaiting.Store(true)
		} else if r.URL.Path != "/v1/status" || !isWaiting.Load() {
			return
		}
		select {
		case asked <- struct{}{}:
		default:
		}
	}))
	defer u.served.Store(nil)
	out := &lineWatcher{printed: func(text string) {
		if fillsGap.MatchString(text) && !strings.HasPrefix(line, "tx ") {
			interrupt()
		}
	}}
	ended := make(chan int)
	go func() {
		ended <- run(ctx, strings.Fields(strings.ReplaceAll(line, "'", "")), u.env, strings.NewReader(""), out, out)
	}()
	for range maxQuestions {
		select {
		case status := <-ended:
			return status, out.text
		case <-asked:
			u.advance()
		}
	}
	interrupt()
	<-ended
	u.t.Fatalf("%s does not end:\n%s", line, out.text)
	return 0, ""
}

// advance adds a few blocks.
func (u *adviceTaker) advance() {
	u.ahead.Add(int64(time.Minute))
	if u.isRacing {
		u.add(u.node.Ledger().Tip(), u.address) // It includes no version, but pays for the original.
		if u.pending() == (chain.Hash{}) {
			return
		}
		u.isRacing = false
		u.mineElsewhere()
	}
	for range 3 {
		u.mine(u.address)
	}
}

var (
	fillsGap  = regexp.MustCompile(`lp2pnode (record --text nonce-\d+ --key \w+)`)
	closesGap = regexp.MustCompile(`lp2pnode ((?:record|send) --resume [^,]*), which completes the dropped transaction`)
	ownText   = regexp.MustCompile(`which (records|pays .* with the text) "mine"`)
)

// followAdvice begins with tx, and takes the steps that the commands print. It returns all that they have printed.
func (u *adviceTaker) followAdvice() (story string) {
	const maxSteps = 5
	line := "tx " + u.original().ID().String()
	for steps := 0; line != ""; steps++ {
		if steps == maxSteps {
			u.t.Fatalf("the advice has no end:\n%s", story)
		}
		status, printed := u.patiently(line)
		story += "$ " + line + "\n" + printed
		if status == exitSuccess && !strings.HasPrefix(line, "tx ") {
			break
		}
		if fill := fillsGap.FindStringSubmatch(printed); fill != nil {
			u.mine(u.address) // The node may ask for a fee.
			story += u.closeGap(closesGap.FindStringSubmatch(printed), fill[1])
			printed = closesGap.ReplaceAllString(printed, "")
		}
		line = u.nextStep(line, printed)
	}
	return story
}

// closeGap runs the advised resume of the dropped transaction, and the filler if there is none or it fails.
func (u *adviceTaker) closeGap(resume []string, filler string) (story string) {
	if resume != nil {
		status, printed := u.run(u.t.Context(), resume[1]+" --wait=false")
		story = "$ " + resume[1] + "\n" + printed
		if status == exitSuccess {
			return story
		}
	}
	return story + "$ " + filler + "\n" + u.succeed(filler)
}

// nextStep returns the command to which an output leads, or "" if the user believes that nothing is left to do.
func (u *adviceTaker) nextStep(last, printed string) string {
	lines := strings.Split(strings.TrimSpace(printed), "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, "warning:") })
	printed = strings.Join(lines, "\n")
	says := func(text string) bool { return strings.Contains(printed, text) }
	again := u.send + " --wait"
	switch {
	case says("with this key, data directory and node") && u.firstNode != nil:
		u.mine(u.address)
		u.check(u.switchTo(u.firstNode).Close())
		u.firstNode = nil
		return last
	case says("/history"):
		u.neededHistory = true
		u.mine(u.address) // The key then has nothing pending, and coins.
		if u.copies("mine") > 0 {
			return ""
		}
		return again
	case says("if that is yours with another fee, you are done") && ownText.MatchString(printed):
		return ""
	case says("if one was to replace the other, you are done") && u.hasReplaced:
		return ""
	case says("send yours again"), says("send it again only if none did"):
		u.mine(u.address)
		return again
	case says("repeat the command once"):
		for range 6 {
			u.mine(u.address)
		}
		return last
	case strings.HasPrefix(last, "tx ") && says(" pending, "):
		u.mine(u.address)
		u.mine(u.address)
		return last
	case advised.MatchString(printed):
		return advised.FindStringSubmatch(printed)[1]
	}
	return ""
}
