package guests

import (
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/proto"
)

func TestMessagesOfTheTwoTopicsAreChecked(t *testing.T) {
	inGossipScene(t, func(t *testing.T, s *scene) {
		s.send(publishing(topicBlocks, "guest", "own"))
		s.send(publishing(topicTransactions, "", "anonymous"))
		s.send(publishing(topicBlocks, "neighbour", "relayed"))
		s.send(publishing(topicBlocks, s.service.author, "from another node"))
		s.send(publishing("finality", "guest", "vote"))
		want := []Message{{topicBlocks, []byte("own"), false}, {topicTransactions, []byte("anonymous"), false}, {topicBlocks, []byte("relayed"), true}}
		s.locked(func() {
			if !reflect.DeepEqual(s.checked, want) {
				t.Errorf("want %+v, got %+v", want, s.checked)
			}
		})
		if s.logged("dropped") != 1 || s.logged(errUnknownTopic.Error()) != 1 || s.logged("topic=") != 0 {
			t.Errorf("want one line about the topic, got:\n%s", &s.log)
		}
	})
}

func TestUnreadableRPCEndsItsStream(t *testing.T) {
	for reason, frame := range map[string][]byte{
		"this chain allows 1048576": binary.AppendUvarint(nil, maxTestMessage+1),
		errMalformed.Error():        {2, 0x12, 0x05},
	} {
		inGossipScene(t, func(t *testing.T, s *scene) {
			_, _ = s.to.Write(frame)
			if s.logged(reason) != 1 || s.send(&pb.RPC{}) {
				t.Errorf("want the end of the stream, and a line with %q, got:\n%s", reason, &s.log)
			}
		})
	}
}

func TestGuestHasOneStreamAtATime(t *testing.T) {
	inGossipScene(t, func(t *testing.T, s *scene) {
		earlier := s.to
		s.reopen()
		if _, err := earlier.Write(encodeRPC(&pb.RPC{})); err == nil {
			t.Error("the node reads two streams")
		}
	})
}

func TestFloodIsReadAtALimitedRate(t *testing.T) {
	small := publishing(topicBlocks, "", "x")
	for name, row := range map[string]struct {
		rpc  *pb.RPC
		most int // messages in ten seconds
	}{
		"small RPCs": {small, (entryBurst + 10*entriesPerSecond) / 2},
		"large RPCs": {publishing(topicBlocks, "", strings.Repeat("x", maxTestMessage-100)), 2 + 10},
		"one RPC":    {&pb.RPC{Publish: slices.Repeat(small.Publish, 50_000)}, entryBurst + 10*entriesPerSecond},
	} {
		inGossipScene(t, func(t *testing.T, s *scene) {
			s.locked(func() { s.verdict = errors.New("it is invalid") })
			go func() {
				frame := encodeRPC(row.rpc)
				for range 2 * row.most {
					if _, err := s.to.Write(frame); err != nil {
						return
					}
				}
			}()
			time.Sleep(10 * time.Second)
			s.locked(func() {
				if got := len(s.checked); got > row.most || got < row.most*9/10 {
					t.Errorf("%s: want about %d messages in ten seconds, got %d", name, row.most, got)
				}
			})
			if lines := s.logged("it is invalid"); lines != 3 {
				t.Errorf("%s: want three lines in the log, got %d", name, lines)
			}
		})
	}
}

func TestLogSaysHowManyLinesItHasLeftOut(t *testing.T) {
	inGossipScene(t, func(t *testing.T, s *scene) {
		log := s.service.Log
		for range 100 {
			log.Connected("guest", "", "")
			log.Disconnected("guest", time.Second, "closed", "")
			log.Refused("guest", "", "full")
		}
		if visits, refusals := s.logged("connected"), s.logged("refused"); visits != 32 || refusals != 3 || s.logged("omitted") != 0 {
			t.Errorf("want 32 lines about visits and 3 about refusals, got %d and %d", visits, refusals)
		}
		time.Sleep(time.Minute)
		log.Refused("guest", "", "full")
		if s.logged("omitted_before=97") != 1 {
			t.Errorf("want a line that counts the other refusals, got:\n%s", &s.log)
		}
	})
}

// FuzzDecodeRPC compares the decoder with the generated one, which is stricter about the parts that a node ignores.
func FuzzDecodeRPC(f *testing.F) {
	rpc := publishing(topicBlocks, "author", "{}")
	rpc.Publish[0].Seqno = []byte{1}
	rpc.Subscriptions = []*pb.RPC_SubOpts{{Topicid: new(topicBlocks), Subscribe: new(true)}, {Topicid: new("other")}}
	rpc.Control = &pb.ControlMessage{Graft: []*pb.ControlGraft{{TopicID: new(topicBlocks)}}}
	raw, _ := proto.Marshal(rpc)
	for _, seed := range [][]byte{raw, raw[:len(raw)-1], {0x12, 0x00}, {0x10, 0x01}, {0x0a, 0x01, 0x80}, {0x25, 1, 2, 3, 4}, {0x00}} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		var subscriptions, messages []entry
		err := decodeRPC(raw, func(e entry) error {
			if e.isMessage {
				messages = append(messages, e)
			} else {
				subscriptions = append(subscriptions, e)
			}
			return nil
		})
		var want pb.RPC
		if err != nil || proto.Unmarshal(raw, &want) != nil {
			return
		}
		isSameMessage := func(e entry, m *pb.Message) bool {
			return string(e.topic) == m.GetTopic() && bytes.Equal(e.from, m.From) && bytes.Equal(e.data, m.Data)
		}
		isSameSubscription := func(e entry, s *pb.RPC_SubOpts) bool {
			return string(e.topic) == s.GetTopicid() && e.subscribes == s.GetSubscribe()
		}
		if !slices.EqualFunc(messages, want.Publish, isSameMessage) || !slices.EqualFunc(subscriptions, want.Subscriptions, isSameSubscription) {
			t.Errorf("want %v, got %+v and %+v", &want, subscriptions, messages)
		}
	})
}

func TestDecoderRefusesWhatIsCutOffOrNested(t *testing.T) {
	for name, raw := range map[string][]byte{
		"a tag": {0x80}, "a length": {0x12, 0x05}, "a field of an entry": {0x12, 0x01, 0x0a}, "a fixed number": {0x25, 1}, "a group": {0x0b, 0x0c},
	} {
		if err := decodeRPC(raw, func(entry) error { return nil }); !errors.Is(err, errMalformed) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
