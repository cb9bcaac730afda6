package p2p

import (
	"slices"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"

	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

var unsignedGossip = []pubsub.Option{pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign), pubsub.WithNoAuthor()}

// joinAsStranger connects a host with a plain GossipSub to a node, and waits for the mesh.
func joinAsStranger(t *testing.T, h host.Host, a *testNode, options ...pubsub.Option) (*pubsub.Topic, *pubsub.Subscription) {
	t.Helper()
	AnswerStatus(h, a.memory.rules.Genesis().Hash, "stranger")
	options = append(slices.Clone(options), pubsub.WithMessageIdFn(messageID), pubsub.WithFloodPublish(true), pubsub.WithMaxMessageSize(16<<20))
	topic := must(must(pubsub.NewGossipSub(t.Context(), h, options...)).Join(topicBlocks))
	subscription := must(topic.Subscribe())
	if err := h.Connect(t.Context(), a.info()); err != nil {
		t.Fatal(err)
	}
	time.Sleep(3 * time.Second) // virtual
	return topic, subscription
}

func TestPeerWithoutIdentifyGetsGossip(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, h := start(t, newMemory(testRules(t, "one")), nil), newTestHost(t)
		h.RemoveStreamHandler(identify.ID)
		h.RemoveStreamHandler(identify.IDPush)
		a.host.RemoveStreamHandler(identify.IDPush)
		_, subscription := joinAsStranger(t, h, a, unsignedGossip...)
		received := make(chan struct{}, 1)
		go func() {
			if _, err := subscription.Next(t.Context()); err == nil {
				received <- struct{}{}
			}
		}()
		if err := a.PublishBlock(t.Context(), a.mine(t, 1, "")); err != nil {
			t.Fatal(err)
		}
		awaitWithin(t, 2*time.Second, "the block", func() bool { return len(received) > 0 })
	})
}

func TestEachReasonForDroppedGossipIsRecorded(t *testing.T) {
	for name, row := range map[string]struct {
		options  []pubsub.Option
		messages int
		padding  int
		want     []reputation.Reason
	}{
		"signed":      {nil, 10, 0, []reputation.Reason{dropSigned.name, dropScore.name}},
		"with author": {unsignedGossip[:1], 1, 0, []reputation.Reason{dropAuthor.name}},
		"too large":   {unsignedGossip, 1, 9 << 20, []reputation.Reason{dropUnreadable.name}},
		"validated":   {unsignedGossip, 1, 0, nil},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				a, h := start(t, newMemory(testRules(t, "one")), nil), newTestHost(t)
				topic, _ := joinAsStranger(t, h, a, row.options...)
				for i := range row.messages {
					if err := topic.Publish(t.Context(), append(make([]byte, row.padding), byte(i))); err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Second)
				}
				_ = h.Network().ClosePeer(a.host.ID())
				time.Sleep(time.Second)
				var got []reputation.Reason
				for _, e := range a.reputation.Record(h.ID()).Events {
					if e.Event == reputation.EventDropped {
						got = append(got, e.Reason)
					}
				}
				if !slices.Equal(got, row.want) {
					t.Errorf("got %q, want %q", got, row.want)
				}
			})
		})
	}
}
