package apitransport

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/slowlink"
	"github.com/lp2pnode/lp2pnode/internal/tcpstat"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

const answerTime = 30 * time.Second

// path is a server behind a link, and its client.
type path struct {
	link   *slowlink.Link
	client *http.Client
}

func newPath(t *testing.T, version int, cfg slowlink.Config, handler http.HandlerFunc) path {
	var protocols http.Protocols
	protocols.SetHTTP1(version == 1)
	protocols.SetUnencryptedHTTP2(version == 2)
	link := slowlink.New(cfg)
	server := &http.Server{Protocols: &protocols, Handler: handler}
	go func() { _ = server.Serve(link) }()
	t.Cleanup(func() {
		_ = errors.Join(link.Close(), server.Close())
		time.Sleep(time.Second) // virtual; net/http lingers before it closes a connection
	})
	return path{link, &http.Client{Transport: New(&http.Transport{Protocols: &protocols, DialContext: link.Dial})}}
}

// call returns how long a request has taken, with the whole answer.
func (p path) call(ctx context.Context, upload int, limits Limits) (time.Duration, error) {
	began := time.Now()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://node.invalid", bytes.NewReader(make([]byte, upload)))
	if err != nil {
		return 0, err
	}
	resp, err := Do(p.client, req, limits)
	if err == nil {
		defer resp.Body.Close()
		_, err = io.Copy(io.Discard, resp.Body)
	}
	return time.Since(began), err
}

// slowest is a link at the floor, whose buffers take every transfer of these tests at once. A write that blocked would
// keep a mutex of HTTP/2, and with it stop the virtual time.
var slowest = slowlink.Config{Rate: transfer.LinkFloor, Buffer: 1 << 20, HasCounts: true}

func inBothVersions(t *testing.T, test func(t *testing.T, version int)) {
	for version := 1; version <= 2; version++ {
		t.Run(fmt.Sprint("HTTP", version), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, version) }) })
	}
}

func wantTimeout(t *testing.T, took time.Duration, err error, want time.Duration) {
	t.Helper()
	if !errors.Is(err, context.DeadlineExceeded) || took < want-time.Second || took > want+time.Second {
		t.Errorf("want a timeout after %s, got %v after %s", want, err, took)
	}
}

func discard(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }

// trickle sends so many bytes after each pause, until the client leaves.
func trickle(size int, pause time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for {
			_, _ = w.Write(make([]byte, size))
			w.(http.Flusher).Flush()
			select {
			case <-time.After(pause):
			case <-r.Context().Done():
				return
			}
		}
	}
}

func TestSlowTransfersComplete(t *testing.T) {
	const size = 600_000 // takes longer than Grace
	inBothVersions(t, func(t *testing.T, version int) {
		p := newPath(t, version, slowest, func(w http.ResponseWriter, r *http.Request) {
			discard(w, r)
			_, _ = w.Write(make([]byte, size))
		})
		if took, err := p.call(t.Context(), size, Limits{Answer: answerTime}); err != nil || took < 2*transfer.Grace {
			t.Errorf("got %v after %s", err, took)
		}
	})
}

func TestSlowUploadCompletesWhereTheKernelTellsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPath(t, 1, slowlink.Config{Rate: transfer.LinkFloor, Buffer: 64 << 10}, discard)
		if took, err := p.call(t.Context(), 600_000, Limits{Answer: answerTime}); err != nil {
			t.Errorf("got %v after %s", err, took)
		}
	})
}

func TestBytesCountBeforeGzipReleasesThem(t *testing.T) {
	for _, hasCounts := range []bool{false, true} {
		inBothVersions(t, func(t *testing.T, version int) {
			link := slowlink.Config{Rate: 2 * transfer.Floor, Buffer: 1 << 20, HasCounts: hasCounts}
			p := newPath(t, version, link, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Encoding", "gzip")
				packer := gzip.NewWriter(w)
				_, _ = io.CopyN(packer, rand.Reader, 70_000)
				_ = packer.Close()
			})
			if took, err := p.call(t.Context(), 0, Limits{Answer: answerTime}); err != nil {
				t.Errorf("got %v after %s", err, took)
			}
		})
	}
}

func TestAnswerHasItsTimeFromTheEndOfTheUpload(t *testing.T) {
	for _, upload := range []int{0, 50 * transfer.LinkFloor} {
		inBothVersions(t, func(t *testing.T, version int) {
			p := newPath(t, version, slowest, func(w http.ResponseWriter, r *http.Request) {
				discard(w, r)
				<-r.Context().Done() // HTTP/2 still answers pings
			})
			took, err := p.call(t.Context(), upload, Limits{Answer: answerTime})
			wantTimeout(t, took, err, time.Duration(upload/transfer.LinkFloor)*time.Second+answerTime)
		})
	}
}

func TestUploadThatTheServerDoesNotTakeEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := slowlink.Config{Rate: 1 << 30, Buffer: 64 << 10, HasCounts: true}
		p := newPath(t, 1, link, func(http.ResponseWriter, *http.Request) { <-t.Context().Done() })
		took, err := p.call(t.Context(), 1<<20, Limits{Answer: answerTime})
		wantTimeout(t, took, err, answerTime)
	})
}

func TestAnswerEndsBySilenceOrBelowTheFloor(t *testing.T) {
	for name, row := range map[string]struct {
		handler  http.HandlerFunc
		isStream bool
		want     time.Duration
	}{
		"silent":            {trickle(1, time.Hour), false, transfer.Silence},
		"trickling":         {trickle(1, time.Second), false, transfer.Grace},
		"at half the floor": {trickle(transfer.Floor/2, time.Second), false, 2*transfer.Grace + time.Second},
		"silent stream":     {trickle(1, time.Hour), true, answerTime},
	} {
		t.Run(name, func(t *testing.T) {
			inBothVersions(t, func(t *testing.T, version int) {
				took, err := newPath(t, version, slowest, row.handler).call(t.Context(), 0, Limits{Answer: answerTime, IsStream: row.isStream})
				wantTimeout(t, took, err, row.want)
			})
		})
	}
}

func TestOnlyTheCallersContextEndsAStreamWithHeartbeats(t *testing.T) {
	inBothVersions(t, func(t *testing.T, version int) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*transfer.Grace)
		defer cancel()
		took, err := newPath(t, version, slowest, trickle(1, answerTime/2)).call(ctx, 0, Limits{Answer: answerTime, IsStream: true})
		wantTimeout(t, took, err, 3*transfer.Grace)
	})
}

func TestCallersContextEndsATransferThatMoves(t *testing.T) {
	inBothVersions(t, func(t *testing.T, version int) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		took, err := newPath(t, version, slowest, trickle(transfer.LinkFloor, time.Second)).call(ctx, 0, Limits{Answer: answerTime})
		wantTimeout(t, took, err, 5*time.Second)
	})
}

func TestCallerMayPauseBetweenReads(t *testing.T) {
	inBothVersions(t, func(t *testing.T, version int) {
		p := newPath(t, version, slowest, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 10_000)) })
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://node.invalid", nil)
		resp, err := Do(p.client, req, Limits{Answer: answerTime})
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		time.Sleep(2 * transfer.Grace) // virtual
		if _, err := io.Copy(io.Discard, resp.Body); err != nil {
			t.Error(err)
		}
	})
}

func TestTimeoutOfAJobWaitsOnlyForSlowTransfers(t *testing.T) {
	const limit = 3 * time.Second
	synctest.Test(t, func(t *testing.T) {
		size := 20 * transfer.LinkFloor
		p := newPath(t, 1, slowest, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, size)) })
		ctx, cancel := WithTimeout(t.Context(), limit)
		defer cancel()
		if took, err := p.call(ctx, 0, Limits{Answer: answerTime}); err != nil {
			t.Fatalf("the slow transfer got %v after %s", err, took)
		}
		size = 10
		began := time.Now()
		var err error
		for err == nil && time.Since(began) < time.Minute {
			_, err = p.call(ctx, 0, Limits{Answer: answerTime})
		}
		wantTimeout(t, time.Since(began), err, limit)
	})
}

func TestTimeoutOfAJobIsADeadlineAlsoForDerivedContexts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		job, cancel := WithTimeout(t.Context(), time.Second)
		defer cancel()
		derived, cancelDerived := context.WithCancel(job)
		defer cancelDerived()
		<-derived.Done()
		for _, err := range []error{job.Err(), context.Cause(job), derived.Err(), context.Cause(derived)} {
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v", err)
			}
		}
	})
}

func TestPacketsBehindALostOneAreNoSilence(t *testing.T) {
	for _, isShared := range []bool{false, true} {
		w := &watch{isAnswered: true, isShared: isShared}
		if !w.hasAdvanced(tcpstat.Counts{PacketsReceived: 1}) {
			t.Errorf("they do not count, with isShared=%t", isShared)
		}
	}
}

func TestActivityOutlastsTheRepairOfALossOnlyOnALinkWithLongRoundTrips(t *testing.T) {
	for roundTrip, want := range map[time.Duration]time.Duration{0: 3 * time.Second, time.Second: 6 * time.Second, time.Minute: 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			link := slowest
			link.RoundTrip = roundTrip
			const sending = 2 * time.Second
			p := newPath(t, 1, link, trickle(2*transfer.LinkFloor, time.Hour))
			var activity Activity
			go func() { _, _ = p.call(t.Context(), 0, Limits{Answer: answerTime, Activity: &activity}) }()
			began := time.Now()
			probe, cancel := activity.WithTimeout(t.Context(), 3*time.Second)
			defer cancel()
			<-probe.Done()
			wantTimeout(t, time.Since(began), probe.Err(), sending+want)
		})
	}
}

func TestPingMayQueueBehindAnUploadThatNobodyCanSee(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tunnel := slowlink.Config{Rate: 3000, Buffer: 1 << 20}
		p := newPath(t, 2, tunnel, func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(15 * time.Second) // virtual; reading would make the server send window updates
			discard(w, r)
		})
		if took, err := p.call(t.Context(), 40_000, Limits{Answer: answerTime}); err != nil {
			t.Errorf("got %v after %s", err, took)
		}
	})
}

func TestForgottenHTTP2ConnectionEndsWithinFifteenSecondsEvenDuringAnUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPath(t, 2, slowest, discard)
		if _, err := p.call(t.Context(), 0, Limits{Answer: answerTime}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // virtual; the pings keep an idle connection open
		p.link.Forget()
		if took, err := p.call(t.Context(), 500_000, Limits{Answer: answerTime}); err == nil || took > 15*time.Second {
			t.Errorf("got %v after %s", err, took)
		}
		if _, err := p.call(t.Context(), 0, Limits{Answer: answerTime}); err != nil {
			t.Errorf("the next request got %v", err)
		}
	})
}

func TestForgottenHTTP2ConnectionEndsWithinFifteenSecondsBehindATunnel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPath(t, 2, slowlink.Config{Rate: 1e6, Buffer: 1 << 20}, discard)
		if _, err := p.call(t.Context(), 0, Limits{Answer: answerTime}); err != nil {
			t.Fatal(err)
		}
		p.link.Forget()
		if took, err := p.call(t.Context(), 60_000, Limits{Answer: answerTime}); err == nil || took > 15*time.Second {
			t.Errorf("got %v after %s", err, took)
		}
	})
}
