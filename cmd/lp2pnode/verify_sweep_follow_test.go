package main

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// follow runs record --follow. It takes each step once the log, as it is then, is on record with its name.
func (c *sweepCase) follow(steps ...func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var stderr strings.Builder
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		run(ctx, []string{"record", c.path, "--lines", "--follow", "--subject", c.name, "--receipt", c.receipt, "--key", c.key}, c.env, nil, io.Discard, &stderr)
	}()
	defer func() { cancel(); <-ended }()
	o := job.VerifyOptions{Subject: c.name, Accept: []record.Code{record.CodeLogRestarted}, Path: c.path, Client: client.New(c.api())}
	for _, step := range append(steps, func() {}) {
		nodetest.Await(c.t, "the follower", func() bool {
			select {
			case <-ended:
				c.t.Fatalf("the follower has ended: %s", &stderr)
			case <-time.After(100 * time.Millisecond): // a verdict takes many requests
			}
			found, err := job.Verify(ctx, c.receipt, o)
			return err == nil && found.Result == record.Valid
		})
		step()
	}
}

// followLog lets the follower record a log in two batches, perhaps as the second log of its series.
func (c *sweepCase) followLog(rotated bool) {
	c.path = c.at("app.log")
	grow := func() {
		c.earlier = c.read(c.receipt)
		log, err := os.OpenFile(c.path, os.O_WRONLY|os.O_APPEND, 0)
		c.check(err)
		_, err = log.WriteString(lastLine + "\n")
		c.check(errors.Join(err, log.Close()))
	}
	if !rotated {
		write(c.t, c.path, firstLines)
		c.follow(grow)
		return
	}
	write(c.t, c.path, "yesterday\n")
	c.follow(func() {
		c.check(os.Rename(c.path, c.path+".1"))
		write(c.t, c.path, firstLines)
	}, grow)
}

// followAfterAnEdit lets the follower meet a changed log. It records that log, and each verdict has to say so.
func (c *sweepCase) followAfterAnEdit(s *verdictSweep) {
	changed := firstLines + "pay 900\n"
	write(c.t, c.path, changed)
	c.follow()
	for _, q := range []sweepQuestion{{node: "off"}, {node: "up", demand: "subject"}, {node: "up", demand: "current"}} {
		q.receipt, q.content = c.read(c.receipt), changed
		if got := c.ask(s, q); !slices.Equal(got.codes(), codes(record.CodeLogRestarted)) || got.Result != record.NotValid {
			c.t.Errorf("node %s, demand %q: got %v", q.node, q.demand, got)
		}
	}
}
