package system_test

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// BenchmarkTimeStamps gets RSA-3072 time-stamps from lp2pnode serve with four validators: first one
// request at a time, then 1,000. The reference is bare signing on all processors. If
// LP2P_BENCH_TIMESTAMP_SERVER names Sigstore's timestamp-server, that gets the same load.
// LP2P_BENCH_SECONDS sets the length of a run.
func BenchmarkTimeStamps(b *testing.B) {
	d, all := runLength(b), figures{}
	key, err := rsa.GenerateKey(rand.Reader, 3072)
	if err != nil {
		b.Fatal(err)
	}
	c, token, tokenFile := newConsortium(b, 0), rand.Text()+rand.Text(), filepath.Join(b.TempDir(), "tsa.token")
	if err := os.WriteFile(tokenFile, []byte(token), 0o600); err != nil {
		b.Fatal(err)
	}
	s := serveWriter(b, c, c.start(b, "", "--reach=false").nodes[0], "--rate", "0", "--tsa-token-file", tokenFile)
	ours, theirs := stampFrom("http://"+s.host+"/tsa?token="+token), startSigstore(b)
	for b.Loop() {
		bare, _ := successRate(runtime.NumCPU(), d, func() bool {
			_, err := key.Sign(rand.Reader, make([]byte, 32), crypto.SHA256)
			return err == nil
		})
		all.add("lone-ms", loneStamp(b, ours, d))
		rate, refused := successRate(1000, d, ours)
		all.add("per-s", rate)
		all.add("refused", refused)
		all.add("rsa-per-s", bare)
		all.add("of-rsa", rate/bare)
		if theirs != nil {
			all.add("sigstore-lone-ms", loneStamp(b, theirs, d))
			rate, _ = successRate(1000, d, theirs)
			all.add("sigstore-per-s", rate)
		}
	}
	all.report(b)
}

// stampFrom returns a function that asks for a time-stamp, and reports whether it got one.
func stampFrom(url string) func() bool {
	const start = "\x30\x39\x02\x01\x01\x30\x31\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x01\x05\x00\x04\x20" // up to a SHA-256
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1000}, Timeout: time.Minute}
	return func() bool {
		digest := make([]byte, 32)
		_, _ = rand.Read(digest) // never fails
		response, err := client.Post(url, "application/timestamp-query", strings.NewReader(start+string(digest)+"\x01\x01\xff"))
		if err != nil {
			return false
		}
		defer response.Body.Close()
		reply, _ := io.ReadAll(response.Body)
		token, err := timestamp.Parse(reply)
		return err == nil && bytes.Equal(token.Imprint.Digest, digest)
	}
}

// loneStamp returns the median delay of single requests, in ms.
func loneStamp(b *testing.B, stamp func() bool, d time.Duration) float64 {
	var delays []time.Duration
	for i := range 1 + int(d.Seconds()) {
		time.Sleep(time.Duration(i*37)*time.Millisecond%tutorialInterval + tutorialInterval) // any moment of a slot
		began := time.Now()
		if !stamp() {
			b.Fatal("a lone request got no time-stamp")
		}
		delays = append(delays, time.Since(began))
	}
	slices.Sort(delays)
	return median(delays)
}

// successRate repeats calls for d, and returns the successes a second until the last has ended, and the number of failures.
func successRate(concurrent int, d time.Duration, call func() bool) (rate, failures float64) {
	var succeeded, failed atomic.Int64
	var running sync.WaitGroup
	began := time.Now()
	for range concurrent {
		running.Go(func() {
			for time.Since(began) < d {
				if call() {
					succeeded.Add(1)
				} else {
					failed.Add(1)
				}
			}
		})
	}
	running.Wait()
	return float64(succeeded.Load()) / time.Since(began).Seconds(), float64(failed.Load())
}

// startSigstore starts timestamp-server with an RSA-3072 key, or returns nil. It also listens at a fixed port for its metrics.
func startSigstore(b *testing.B) (stamp func() bool) {
	server := os.Getenv("LP2P_BENCH_TIMESTAMP_SERVER")
	if server == "" {
		return nil
	}
	port := testenv.FreePort()
	cmd := exec.Command("sh", "-c", strings.Replace(ownChain, "ec -pkeyopt ec_paramgen_curve:P-256", "rsa:3072", 1)+` &&
		exec "$0" serve --host 127.0.0.1 --port "$1" --disable-ntp-monitoring --log-type prod --timestamp-signer file \
		--file-signer-key-path own.key --certificate-chain-path own.pem 2>log`, server, port)
	cmd.Dir = b.TempDir()
	inBackground(b, cmd)
	stamp = stampFrom("http://127.0.0.1:" + port + "/api/v1/timestamp")
	nodetest.Await(b, "a time-stamp of timestamp-server", stamp)
	return stamp
}
