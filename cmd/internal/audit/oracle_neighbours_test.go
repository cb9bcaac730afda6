package audit_test

// These events of the oracle let the organisation record logs of other programs, which no audit may confuse
// with the audited one.

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/job"
)

func (h *history) newNeighbour(key ed25519.PrivateKey) *home {
	h.node.away.Store(false)
	root := filepath.Join(h.base, h.node.newName())
	neighbour := &home{disk: newLogs(root), ledger: h.node, root: root, key: key}
	neighbour.append(neighbour.present(), "next door\n")
	return neighbour
}

// recordNeighbour begins a log with or without a name, and with the present key or its own.
func (h *history) recordNeighbour(n int) {
	neighbour := h.newNeighbour(h.key)
	neighbour.name = strings.Repeat(filepath.Base(neighbour.root), n%2)
	if n/2%2 == 1 {
		neighbour.key = h.node.newWriter()
	}
	if n/4%3 == 2 { // these have no start, like the items of a gateway
		for i := range 2 {
			o := job.RecordOptions{Path: neighbour.log, Receipt: filepath.Join(neighbour.root, fmt.Sprint(i, ".jsonl")), Subject: neighbour.name}
			check(h.record(context.Background(), neighbour, o))
		}
		return
	}
	h.neighbours = append(h.neighbours, neighbour)
	cancel := h.follow(neighbour)
	synctest.Sleep(2 * time.Second)
	if n/4%3 == 1 {
		cancel()
		h.loseReceiptsOf(neighbour)
		cancel = h.follow(neighbour)
		synctest.Sleep(2 * time.Second)
	}
	rotateNeighbour(neighbour)
	cancel()
}

// loseReceiptsOf removes the receipt file of a neighbour, whose next start may then name no predecessor. It spares
// an unnamed log of an audited key, which nobody could tell from the audited series afterwards.
func (h *history) loseReceiptsOf(neighbour *home) {
	if neighbour.name != "" || !h.isAuditedKey(neighbour.key) {
		check(os.Remove(receiptIn(neighbour.root)))
	}
}

func rotateNeighbour(neighbour *home) {
	d := neighbour.disk
	d.move(d.present(), day(len(d.files)).Format("app.log-20060102"))
	d.create("app.log")
	d.append(d.present(), fmt.Sprintln("next door on day", len(d.files)))
	synctest.Sleep(5 * time.Second)
}

// continueNeighbour lets an earlier neighbour with a key of its own go on, so that its log reaches into other periods.
func (h *history) continueNeighbour(n int) {
	var own []*home
	for _, neighbour := range h.neighbours {
		if !h.isAuditedKey(neighbour.key) {
			own = append(own, neighbour)
		}
	}
	if len(own) == 0 {
		return
	}
	h.node.away.Store(false)
	neighbour := own[n%len(own)]
	if n/3%3 == 1 {
		check(os.Remove(receiptIn(neighbour.root)))
	}
	neighbour.append(neighbour.present(), "more next door\n")
	cancel := h.follow(neighbour)
	synctest.Sleep(3 * time.Second)
	if n/9%2 == 1 {
		rotateNeighbour(neighbour)
	}
	cancel()
}

func (h *history) isAuditedKey(key ed25519.PrivateKey) bool {
	return slices.ContainsFunc(h.homes, func(audited *home) bool { return key.Equal(audited.key) })
}

// recordNamesake lets a second server begin with a key of its own and the name of the first. Its log is then
// rotated, and the next one gets another name or none.
func (h *history) recordNamesake(n int) {
	neighbour := h.newNeighbour(h.node.newWriter())
	neighbour.name = h.names[0]
	h.neighbours = append(h.neighbours, neighbour)
	cancel := h.follow(neighbour)
	synctest.Sleep(2 * time.Second)
	cancel()
	neighbour.name = strings.Repeat(filepath.Base(neighbour.root), n%2)
	cancel = h.follow(neighbour)
	synctest.Sleep(2 * time.Second)
	h.nameSharedUpTo = time.Now()
	rotateNeighbour(neighbour)
	cancel()
}
