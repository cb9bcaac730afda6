package main

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestAgreedRecoveryResumesTheGatewayTheFollowerAndThePublisher(t *testing.T) {
	withValidators(t, func(t *testing.T, h *histories) {
		const publish = "checkpoint publish @www --origin north.example.org/union --interval 1s"
		startPublisher := func() (stop func()) {
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { h.command(ctx, publish) })
			return func() {
				cancel()
				running.Wait()
			}
		}
		published := func() (blocks uint64) {
			text, _ := os.ReadFile(filepath.Join(h.dir, "www", "checkpoint"))
			if lines := strings.Split(string(text), "\n"); len(lines) > 1 {
				blocks, _ = strconv.ParseUint(lines[1], 10, 64)
			}
			return blocks
		}
		h.startServices()
		stopPublisher := startPublisher()
		h.mustWork(1)
		h.await("a checkpoint", func() bool { return published() > 0 })

		r := h.recoverWith(2)
		h.await("finality", func() bool { return h.nodes[0].Ledger().Final().Height >= r.Height })
		time.Sleep(time.Minute)
		if got := published(); got >= r.Height {
			t.Errorf("the publisher has signed %d blocks, although nobody has named the recovery of block %d", got, r.Height)
		}
		stopPublisher()
		d := &desk{t: t, env: append(slices.Clone(h.env), "LP2P_API="+virtualAddress(0)), dir: h.dir}
		d.want("checkpoint publish @new --origin north.example.org/new", exitFailure, "^lp2pnode: [^\n]*have not named, "+r.Hash().String())
		if exists(filepath.Join(h.dir, "new")) {
			t.Error("a refused publisher has created its directory")
		}

		h.name(r)
		stopPublisher = startPublisher()
		h.mustWork(1)
		h.await("a checkpoint after the recovery", func() bool { return published() > r.Height })
		stopPublisher()
		h.settleAccounts()
		h.stopServices()
	})
}
