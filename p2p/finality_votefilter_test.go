package p2p

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/bitmap"
	"github.com/lp2pnode/lp2pnode/p2p/internal/votefilter"
)

// anyVotes is a Finality that accepts every vote.
type anyVotes struct {
	Finality
	got sync.Map // by the bytes
}

func (f *anyVotes) AddVote(_ peer.ID, raw []byte) error {
	f.got.Store(string(raw), true)
	return nil
}

func (f *anyVotes) AddMissedVote(from peer.ID, raw []byte) error { return f.AddVote(from, raw) }

// changingValidators is a ledger whose validators a test sets after it has started the nodes.
type changingValidators struct {
	*memory
	validators *atomic.Value
}

func (l changingValidators) Final() chain.Final {
	validators, _ := l.validators.Load().(chain.Validators)
	return chain.Final{Validators: validators}
}

// voters are nodes that are all connected to each other. The validators come first.
type voters struct {
	t          *testing.T
	nodes      []*testNode
	votes      []*anyVotes // of each node
	validators int
	seq        uint64
}

// serveUnlessReleased ignores the list of a peer that lacks the protocol, because such a peer sends none.
func serveUnlessReleased(ctx context.Context, r *remote, st lineStream) error {
	if !supports(r.n.host, r.ID, directProtocol) {
		return nil
	}
	return serveDirectList(ctx, r, st)
}

// startVoters returns after the nodes have heard each other. The first ones are released: they neither speak
// /lp2p/direct/1 nor send a list.
func startVoters(t *testing.T, rules *chain.Rules, validators, followers, released int) *voters {
	v := &voters{t: t, validators: validators}
	var shared atomic.Value
	for i := range validators + followers {
		l := changingValidators{newMemory(rules), &shared}
		votes := &anyVotes{}
		n := start(t, l.memory, l, func(cfg *Config) { cfg.Finality = votes })
		if i < released {
			n.host.RemoveStreamHandler(directProtocol)
		} else if released > 0 {
			n.server.handle(t.Context(), directProtocol, serveUnlessReleased)
		}
		v.nodes = append(v.nodes, n)
		v.votes = append(v.votes, votes)
	}
	powers := chain.Validators{}
	for i := range validators {
		powers[v.address(i)] = 1
	}
	shared.Store(powers)
	for i, n := range v.nodes {
		n.dial(t, v.nodes[:i]...)
	}
	time.Sleep(3 * time.Second)
	v.decide()
	return v
}

func (v *voters) address(i int) chain.Address { return chain.Address(v.nodes[i].host.ID().String()) }

func (v *voters) newVote(i int, round uint64) *chain.Vote {
	return new(chain.NewVote(v.address(i), v.seq, round, chain.Skip, chain.Candidate{}))
}

// requireEverywhere checks that all nodes but the author have a vote.
func (v *voters) requireEverywhere(vote *chain.Vote) {
	v.t.Helper()
	for i, votes := range v.votes {
		if _, got := votes.got.Load(string(vote.Canonical())); !got && v.address(i) != vote.From {
			v.t.Fatalf("node %d lacks %+v", i, vote)
		}
	}
}

// decide lets each validator publish a vote, and returns how many further copies each node has got.
func (v *voters) decide() (copies []uint64) {
	v.t.Helper()
	v.seq++
	for _, n := range v.nodes {
		copies = append(copies, n.duplicateVotes())
	}
	for i, n := range v.nodes[:v.validators] {
		must(0, n.PublishVote(v.t.Context(), v.newVote(i, 0)))
		time.Sleep(10 * time.Millisecond)
		v.requireEverywhere(v.newVote(i, 0))
	}
	time.Sleep((votefilter.FreshTicks + 1) * votefilter.Tick)
	for i, n := range v.nodes {
		copies[i] = n.duplicateVotes() - copies[i]
	}
	return copies
}

func (a *testNode) duplicateVotes() uint64 {
	a.gossip.mu.Lock()
	defer a.gossip.mu.Unlock()
	return a.gossip.counts[MessageCount{Topic: topicFinality, Outcome: "duplicate"}]
}

// requireCopies makes a decision, and checks how many further copies of its votes each node gets.
func (v *voters) requireCopies(what string, want ...uint64) {
	v.t.Helper()
	if got := v.decide(); !slices.Equal(got, want) {
		v.t.Errorf("%s: want the copies %v, got %v", what, want, got)
	}
}

// sendOnly sends a vote to one node, as if the sender's other links were dead.
func (v *voters) sendOnly(from, to int, vote *chain.Vote) {
	only := &recipients{peers: []peer.ID{v.nodes[to].host.ID()}}
	only.rpc.Publish = []*pb.Message{voteMessage(vote.Canonical())}
	g := v.nodes[from].gossip
	// This batch is not sent. It marks the vote as seen, so that the author does not fetch it and relay it itself.
	must(0, g.votes.AddToBatch(v.t.Context(), &pubsub.MessageBatch{}, vote.Canonical()))
	must(0, g.sendTo(only, &pubsub.MessageBatch{}))
}

// relist ends the pauses after overdue votes, and waits for the new lists.
func (v *voters) relist() {
	v.t.Helper()
	time.Sleep(2*votefilter.ReviewDelay + votefilter.OverduePause)
	v.decide()
	if copies := v.decide(); slices.Max(copies[:v.validators]) > 0 {
		v.t.Fatalf("want the validators to list each other again, got the copies %v", copies)
	}
}

func (v *voters) requireWholeMesh() {
	v.t.Helper()
	for i, n := range v.nodes {
		if got := len(n.Mesh()); got != len(v.nodes)-1 {
			v.t.Errorf("node %d: want all peers in the mesh, which a negative score would end, got %d", i, got)
		}
	}
}

// tell sends a line of /lp2p/direct/1 to all other nodes.
func (v *voters) tell(from int, text []byte) {
	for _, id := range v.nodes[from].NodesAndReaders() {
		_ = v.nodes[from].client.withStream(v.t.Context(), id, nil, directProtocol, func(st lineStream) error {
			must(0, st.send(text))
			_, err := io.ReadAll(st) // an invalid line resets the stream
			return err
		})
	}
}

func TestListReducesOnlyWhatItsValidatorGets(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVoters(t, testRules(t, "one"), 3, 1, 0)
		v.requireCopies("three validators and a follower", 0, 0, 0, 6)
		everybody := votefilter.List{Direct: bitmap.Set{0xff}, Validators: v.nodes[0].Network.ledger.Final().Validators.Hash()}
		v.tell(3, line(everybody))
		v.requireCopies("the follower lists everybody", 0, 0, 0, 6)
		v.tell(1, line(votefilter.List{Direct: everybody.Direct, Validators: chain.Hash{1}}))
		v.requireCopies("a list for other validators", 0, 4, 0, 6)
		v.tell(1, line(everybody))
		v.requireCopies("a valid list", 0, 0, 0, 6)
		v.tell(1, []byte("{}\n"))
		v.requireCopies("an invalid list", 0, 4, 0, 6)
	})
}

func TestReleasedValidatorGetsAndCausesAllCopies(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVoters(t, testRules(t, "one"), 3, 0, 1)
		v.requireCopies("one released validator", 2, 2, 2)
	})
}

func TestNoVoteIsWithheldUnderProofOfStake(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		rules.Params.Consensus = "stake"
		startVoters(t, rules, 3, 0, 0).requireCopies("proof of stake", 2, 2, 2)
	})
}

func TestListEndsWithItsConnection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVoters(t, testRules(t, "one"), 3, 0, 0)
		a, b := v.nodes[0], v.nodes[1]
		state := &a.remote(b.host.ID()).votes
		if state.List() == nil {
			t.Fatal("want a list")
		}
		must(0, a.host.Network().ClosePeer(b.host.ID()))
		if state.List() != nil {
			t.Error("the list outlives its connection")
		}
		a.dialUntil(t, b, "a new connection", func() bool { return a.isHandshaked(b.host.ID()) })
		time.Sleep(3 * time.Second)
		v.decide()
		v.requireCopies("after the new connection", 0, 0, 0)
	})
}

// TestVoteForOnePeerReachesAll sends a vote only to the follower, and then many only to one validator.
func TestVoteForOnePeerReachesAll(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVoters(t, testRules(t, "one"), 5, 1, 0)
		for round, only := range []int{5, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1} {
			vote := v.newVote(0, uint64(round)+1)
			v.sendOnly(0, only, vote)
			time.Sleep(2*votefilter.ReviewDelay + 50*time.Millisecond)
			v.requireEverywhere(vote)
			time.Sleep(2*votefilter.ReviewDelay + votefilter.Tick)
			v.requireWholeMesh()
			v.relist()
			v.requireWholeMesh()
		}
	})
}

func TestAuthorThatFallsSilentIsRelayedWithinTwoTicks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVoters(t, testRules(t, "one"), 3, 0, 0)
		v.seq++
		must(0, v.nodes[2].PublishVote(t.Context(), v.newVote(2, 0)))
		v.sendOnly(0, 1, v.newVote(0, 0))
		time.Sleep(2 * votefilter.Tick)
		v.requireEverywhere(v.newVote(0, 0))
		v.sendOnly(0, 1, v.newVote(0, 1))
		time.Sleep(10 * time.Millisecond)
		v.requireEverywhere(v.newVote(0, 1))
	})
}

func TestAuthorOfAnOverdueVoteIsRelayedForAWhile(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVoters(t, testRules(t, "one"), 3, 0, 0)
		v.sendOnly(0, 1, v.newVote(0, 1))
		time.Sleep(2 * votefilter.Tick)
		v.requireCopies("soon after the overdue vote", 0, 0, 1)
		time.Sleep(votefilter.OverduePause)
		v.requireCopies("the first vote after the pause", 0, 0, 1)
		v.requireCopies("the next vote", 0, 0, 0)
	})
}

func TestVoteForOnePeerReachesAllUnderLoad(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVoters(t, testRules(t, "one"), 3, 0, 0)
		vote := v.newVote(0, 1)
		// Each large block causes such an RPC. The burst is repeated so that one follows each heartbeat.
		for i := range 200 {
			if i == 50 {
				v.sendOnly(0, 1, vote)
			}
			for range 11 {
				load := &recipients{peers: []peer.ID{v.nodes[2].host.ID()}}
				load.rpc.Control = &pb.ControlMessage{Idontwant: []*pb.ControlIDontWant{{MessageIDs: []string{"a block"}}}}
				must(0, v.nodes[1].gossip.sendTo(load, &pubsub.MessageBatch{}))
			}
			time.Sleep(20 * time.Millisecond)
		}
		v.requireEverywhere(vote)
	})
}

func TestVoteThroughASecondIdentityReachesAll(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVoters(t, testRules(t, "one"), 3, 1, 0)
		v.nodes[1].remote(v.nodes[0].host.ID()).votes.VotedSeq.Store(0) // as if the author had been silent towards it
		time.Sleep(votefilter.Tick + 10*time.Millisecond)
		vote := v.newVote(0, 1)
		must(0, v.nodes[0].gossip.votes.AddToBatch(t.Context(), &pubsub.MessageBatch{}, vote.Canonical()))
		v.sendOnly(3, 1, vote)
		time.Sleep(votefilter.FreshTicks*votefilter.Tick + 50*time.Millisecond)
		if _, got := v.votes[2].got.Load(string(vote.Canonical())); !got {
			t.Error("the vote has not reached the validator that lists its author")
		}
	})
}

func TestDiscardedVoteDoesNotCountAsHeard(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVoters(t, testRules(t, "one"), 3, 0, 0)
		author := v.nodes[0].host.ID()
		v.nodes[1].reputation.Limits(author).Votes.SetBurst(0)
		v.seq++
		must(0, v.nodes[0].PublishVote(t.Context(), v.newVote(0, 0)))
		time.Sleep(10 * time.Millisecond)
		for i, want := range map[int]uint64{1: v.seq - 1, 2: v.seq} {
			if got := v.nodes[i].remote(author).votes.VotedSeq.Load(); got != want {
				t.Errorf("node %d: want a vote of decision %d as the last one heard, got %d", i, want, got)
			}
		}
	})
}

func TestAnnouncementThatIsDroppedForOnePeerReachesTheOther(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVoters(t, testRules(t, "one"), 3, 0, 0)
		vote := v.newVote(0, 1)
		v.sendOnly(0, 1, vote)
		time.Sleep(10 * time.Millisecond)
		f := v.nodes[1].gossip.voteFilter
		ids := []string{messageID(voteMessage(vote.Canonical()))}
		f.MarkRequested(ids)
		network := filterNetwork{v.nodes[1].Network}
		network.Announce(ids, "a peer that has left")
		network.Announce(ids, v.nodes[2].host.ID())
		time.Sleep(10 * time.Millisecond)
		v.requireEverywhere(vote)
	})
}

func TestRequestedVoteIsNotWithheld(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVoters(t, testRules(t, "one"), 3, 0, 0)
		f := v.nodes[0].gossip.voteFilter
		asker := v.nodes[1].host.ID()
		rule := f.RuleFor(t.Context(), asker)
		vote := voteMessage(v.newVote(2, 1).Canonical())
		ids := []string{messageID(vote)}
		must(0, f.AddVote(v.nodes[2].host.ID(), vote))
		block := blockMessage(vote.Data)
		rpc := &pb.RPC{
			Publish: []*pb.Message{vote, block},
			Control: &pb.ControlMessage{Ihave: []*pb.ControlIHave{{TopicID: vote.Topic, MessageIDs: slices.Clone(ids)}}},
		}
		if !must(rule.Apply(rpc, nil)) || len(rpc.Publish) != 1 || rpc.Publish[0] != block || rpc.Control != nil {
			t.Errorf("want only the block, got %v", rpc)
		}
		v.nodes[0].gossip.inspect(asker, &pubsub.RPC{Control: &pb.ControlMessage{Iwant: []*pb.ControlIWant{{MessageIDs: ids}}}})
		if must(rule.Apply(&pb.RPC{Publish: []*pb.Message{vote}}, nil)) {
			t.Error("the answer to an IWANT is withheld")
		}
	})
}

func TestListOfTheLargestSetFitsItsLine(t *testing.T) {
	want := line(votefilter.List{Direct: bitmap.New(chain.MaxValidators, []int{chain.MaxValidators - 1})})
	if got, err := readDirectList(bytes.NewReader(want)); err != nil || !got.Direct.Has(chain.MaxValidators-1) {
		t.Errorf("want %s, got %+v, %v", want, got, err)
	}
	if _, err := readDirectList(bytes.NewReader(line(votefilter.List{Direct: make(bitmap.Set, 64)}))); !errors.Is(err, errLongLine) {
		t.Errorf("want a line that is too long, got %v", err)
	}
}

func FuzzDirectList(f *testing.F) {
	f.Add(line(votefilter.List{}))
	f.Add(line(votefilter.List{Direct: bitmap.Set{0x0b, 0xff}, Validators: chain.Hash{1}}))
	f.Fuzz(func(t *testing.T, raw []byte) {
		list, err := readDirectList(bytes.NewReader(raw))
		if err != nil {
			return
		}
		if again := line(list); !bytes.HasPrefix(raw, again) || len(again) > maxDirectLine+1 {
			t.Errorf("%q is encoded again as %q", raw, again)
		}
	})
}
