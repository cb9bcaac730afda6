package p2p

import (
	"bufio"
	"bytes"
	"compress/flate"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/peerlink"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
	"github.com/lp2pnode/lp2pnode/p2p/internal/deflate"
	"github.com/lp2pnode/lp2pnode/p2p/internal/downloads"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// txStreamsWith returns the protocol of each stream of transactions that a host has with a peer.
func txStreamsWith(h host.Host, id peer.ID) (protocols []protocol.ID) {
	for _, conn := range h.Network().ConnsToPeer(id) {
		for _, st := range conn.GetStreams() {
			if st.Protocol() == transactionsProtocol || st.Protocol() == deflatedTxProtocol {
				protocols = append(protocols, st.Protocol())
			}
		}
	}
	return protocols
}

func linesOf(txs ...*chain.Transaction) (lines []byte) {
	for _, tx := range txs {
		lines = append(append(lines, tx.Raw()...), '\n')
	}
	return lines
}

// deflatedWrites returns a compressed stream with one write for each transaction.
func deflatedWrites(txs ...*chain.Transaction) []byte {
	var wire bytes.Buffer
	w := deflate.NewWriter(&wire)
	for _, tx := range txs {
		must(w.Write(linesOf(tx)))
	}
	return wire.Bytes()
}

func TestNodesCompressTransactionsInBothDirections(t *testing.T) {
	simulate(t, func(t *testing.T) {
		low, high := startPair(t)
		time.Sleep(2 * duplicateLifetime)
		txs := records(low.rules(), 400)
		for i, pair := range [][2]*testNode{{low, high}, {high, low}} {
			from, to, own := pair[0], pair[1], txs[200*i:200*(i+1)]
			link := peerlink.Of(to.host.Network().ConnsToPeer(from.host.ID())[0])
			before := link.Received()
			from.txRelay.broadcast("", own...)
			await(t, "the transactions", func() bool { return to.messageCount(topicTransactions, "accept") == 200 })
			if got, plain := int(link.Received()-before), len(linesOf(own...)); got > plain/2 {
				t.Errorf("transactions of %d bytes have taken %d", plain, got)
			}
		}
	})
}

// listenForTransactions makes a host a peer that has only the plain protocol. The channel gets each line that it receives.
func listenForTransactions(h host.Host, rules *chain.Rules) <-chan []byte {
	lines := make(chan []byte, 10)
	AnswerStatus(h, rules.Genesis().Hash, "older")
	h.SetStreamHandler(transactionsProtocol, func(st network.Stream) {
		defer st.Close()
		for in := bufio.NewReader(st); ; {
			line, err := in.ReadBytes('\n')
			if err != nil {
				return
			}
			lines <- line
		}
	})
	return lines
}

func TestTransactionsAreCompressedOnlyWhileThePeerOffersThat(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules, key := testRules(t, "one"), newKey()
		a, txs := start(t, newMemory(rules), nil), records(rules, 2)
		awaitStream := func(h host.Host, want protocol.ID) {
			t.Helper()
			must(0, h.Connect(t.Context(), a.info()))
			awaitWithin(t, 15*time.Second, "a stream of "+string(want), func() bool {
				return slices.Equal(txStreamsWith(a.host, h.ID()), []protocol.ID{want})
			})
		}
		leave := func(h host.Host) {
			must(0, h.Close())
			await(t, "the end of the connection", func() bool { return len(a.NodesAndReaders()) == 0 })
		}
		requirePlainLine := func(h host.Host, tx *chain.Transaction) {
			t.Helper()
			lines := listenForTransactions(h, rules)
			awaitStream(h, transactionsProtocol)
			a.PublishTransaction(tx)
			await(t, "a line", func() bool { return len(lines) > 0 })
			if got := <-lines; !bytes.Equal(got, linesOf(tx)) {
				t.Errorf("the peer has got %q", got)
			}
			leave(h)
		}
		old, _ := hostWith(t, HostConfig{Key: key})
		requirePlainLine(old, txs[0])

		node := startWithHost(t, HostConfig{Key: key}, newMemory(rules), nil)
		awaitStream(node.host, deflatedTxProtocol)
		leave(node.host)

		plainAgain, _ := hostWith(t, HostConfig{Key: key})
		requirePlainLine(plainAgain, txs[1])
	})
}

func TestCompressedTransactionsKeepTheBoundsOfGossip(t *testing.T) {
	const empty, final = "\x00\x00\x00\xff\xff", "\x01\x00\x00\xff\xff"
	var bomb strings.Builder
	w := must(flate.NewWriter(&bomb, flate.BestSpeed))
	must(w.Write(make([]byte, 1<<20)))
	must(0, w.Flush())
	for name, row := range map[string]struct {
		before, after          string // around a transaction
		isDelivered, isInvalid bool
	}{
		"a flush":          {isDelivered: true},
		"padding":          {before: strings.Repeat(empty, 13_000), isDelivered: true},
		"a final block":    {after: final, isDelivered: true},
		"too much padding": {before: strings.Repeat(empty, 15_000), isInvalid: true},
		"a bomb":           {before: bomb.String(), isInvalid: true},
		"no DEFLATE":       {before: "\x07", isInvalid: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				rules := testRules(t, "one")
				a, h := start(t, newMemory(rules), nil), newTestHost(t)
				AnswerStatus(h, rules.Genesis().Hash, "stranger")
				must(0, h.Connect(t.Context(), a.info()))
				await(t, "the status", func() bool { return a.isHandshaked(h.ID()) })
				st := must(h.NewStream(t.Context(), a.host.ID(), deflatedTxProtocol))
				_, _ = fmt.Fprint(st, row.before, string(deflatedWrites(records(rules, 1)...)), row.after) // The node may reset the stream.
				time.Sleep(time.Second)

				if got := a.messageCount(topicTransactions, "accept") == 1; got != row.isDelivered {
					t.Errorf("the transaction has arrived: %t", got)
				}
				isRecorded := slices.ContainsFunc(a.reputation.Record(h.ID()).Events, func(e reputation.PeerEvent) bool {
					return e.Event == reputation.EventDropped && e.Reason == dropUnreadable.name
				})
				if isRecorded != row.isInvalid {
					t.Errorf("the peer's record has an unreadable message: %t", isRecorded)
				}
				isOpen := slices.Contains(txStreamsWith(a.host, h.ID()), deflatedTxProtocol)
				if want := !row.isInvalid && row.after != final; isOpen != want {
					t.Errorf("the stream is open: %t", isOpen)
				}
			})
		})
	}
}

// readerOfWrites returns the slow host's reader of a compressed stream, to which the fast host writes.
func (p *twoHosts) readerOfWrites(t *testing.T, write func(network.Stream) error) *txReader {
	p.fast.SetStreamHandler(deflatedTxProtocol, func(st network.Stream) { p.replied <- errors.Join(write(st), st.Close()) })
	st := must(peerstream.Open(t.Context(), p.slow, p.fast.ID(), deflatedTxProtocol))
	in := newTxReader(peerstream.Guard(st), nil, &downloads.Table{})
	t.Cleanup(in.endDownload)
	return in
}

// Each write is a whole line, so only the compressed bytes show that the reader waits for the link.
func TestCompressedTransactionsAreADownloadOnlyIfTheyFillTheLink(t *testing.T) {
	for name, row := range map[string]struct {
		bitsPerSecond float64
		pause         time.Duration
		want          bool
	}{
		"a fast link":             {1e9, 0, false},
		"a slow link":             {8 * transfer.LinkFloor, 0, true},
		"a slow link with pauses": {8 * transfer.LinkFloor, 15 * time.Second, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				txs := records(testRules(t, "one"), 1000)
				if row.pause > 0 {
					txs = txs[:3]
				}
				in := connectOver(t, row.bitsPerSecond, false).readerOfWrites(t, func(st network.Stream) error {
					if row.pause == 0 {
						_, err := st.Write(deflatedWrites(txs...))
						return err
					}
					w := deflate.NewWriter(st)
					for _, tx := range txs {
						must(w.Write(linesOf(tx)))
						time.Sleep(row.pause)
					}
					return nil
				})
				var got []byte
				wasSlow := false
				for buffer := make([]byte, bufferBytes); ; {
					before := in.download // It can end and begin anew, if the bytes that have arrived end with a whole write.
					n, err := in.Read(buffer)
					got = append(got, buffer[:n]...)
					if in.isSlow() && in.download == before && bytes.Count(buffer[:n], []byte("\n")) > 1 {
						t.Fatal("a download has held a transaction back for the next one")
					}
					wasSlow = wasSlow || in.isSlow()
					if err != nil {
						break
					}
				}
				if wasSlow != row.want || !bytes.Equal(got, linesOf(txs...)) {
					t.Errorf("the stream was a download: %t, and has brought %d bytes", wasSlow, len(got))
				}
			})
		})
	}
}

func TestCompressedWritesThatArriveTogetherAreReadTogether(t *testing.T) {
	simulate(t, func(t *testing.T) {
		txs := records(testRules(t, "one"), 5)
		in := connectOver(t, 1e9, false).readerOfWrites(t, func(st network.Stream) error {
			_, err := st.Write(deflatedWrites(txs...))
			time.Sleep(time.Minute)
			return err
		})
		began := time.Now()
		var got []byte
		for _, size := range []int{10, bufferBytes} {
			buffer := make([]byte, size)
			got = append(got, buffer[:must(in.Read(buffer))]...)
		}
		if !bytes.Equal(got, linesOf(txs...)) || time.Since(began) > time.Second {
			t.Errorf("got %q after %s", got, time.Since(began))
		}
	})
}

// The decoder returns its content whenever its window of 32 KiB is full, and so before it has read the flush that follows.
func TestCompressedLineIsNotHeldBackAtTheEndOfTheWindow(t *testing.T) {
	const window = 32 << 10
	for name, budget := range map[string]int64{"compressed": window, "stored": 0} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				line := fmt.Appendf(nil, "%511d\n", 1)
				in := connectOver(t, 1e9, false).readerOfWrites(t, func(st network.Stream) error {
					w := deflate.NewWriterWithBudget(st, budget)
					for range window / len(line) {
						must(w.Write(line))
					}
					time.Sleep(30 * time.Second)
					return nil
				})
				began := time.Now()
				must(io.ReadAtLeast(in, make([]byte, 2*window), window))
				if waited := time.Since(began); waited > time.Second {
					t.Errorf("the last line has waited for %s", waited)
				}
			})
		})
	}
}
