package system_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// apiFront passes the requests for a node on to it, and can change the answers. It keeps its address when the node restarts.
type apiFront struct {
	address       string
	server        *http.Server
	spoils, drops atomic.Bool // certificates, and the connection of a submission that the node has taken
}

func (f *apiFront) listen(t testing.TB, node string) {
	target, _ := url.Parse(node)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	proxy.ModifyResponse = func(r *http.Response) error {
		if f.drops.Load() && r.Request.Method == http.MethodPost {
			return io.ErrUnexpectedEOF
		}
		if !f.spoils.Load() || !strings.HasSuffix(r.Request.URL.Path, "/receipt") {
			return nil
		}
		r.Header.Del("Content-Length")
		body, err := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte(`"round":`), []byte(`"round":7`))))
		return err
	}
	proxy.Transport = &http.Transport{MaxIdleConnsPerHost: 16}
	listener, err := net.Listen("tcp", f.address)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Accept-Encoding")
		proxy.ServeHTTP(w, r)
	})}
	f.address, f.server = listener.Addr().String(), server
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
}

// failoverRun is a gateway in front of four validators under rules 2, each with its own token.
type failoverRun struct {
	*faultyNetwork
	rules           *chain.Rules
	fronts          [4]apiFront
	tokens          [4]string
	gateway         *serveProcess
	writer, payer   benchKey
	receiver        chain.Address
	payerDir        string
	sent, completed atomic.Int64 // requests
	payments        uint64
}

func startFailoverRun(t testing.TB) *failoverRun {
	r := &failoverRun{writer: newBenchKey("writer", 0), payer: newBenchKey("payer", 0), receiver: newBenchKey("receiver", 0).address}
	r.faultyNetwork = startFaultyNetworkWith(t, []string{"--reward", "0", "--allocate", string(r.payer.address) + "=1000000"}, "--api-auth", "token", "--mine-empty=false", "--mine-heartbeat")
	r.rules = rulesOf(t, r.genesis)
	for i, p := range r.nodes {
		r.tokens[i], _ = token.Local(p.Dir, p.API.URL())
		r.fronts[i].address = freeHostPort(t)
		r.fronts[i].listen(t, p.API.URL())
	}
	adoptRules2(t, r.nodes)
	r.payerDir = importKey(t, r.payer)
	r.gateway = startServeWith(t, r.listFrom(0), importKey(t, r.writer), "--genesis", r.genesis)
	return r
}

// listFrom returns the variables that name all nodes, beginning with one.
func (r *failoverRun) listFrom(first int) []string {
	var addresses, tokens []string
	for i := range r.fronts {
		addresses = append(addresses, r.fronts[(first+i)%len(r.fronts)].address)
		tokens = append(tokens, r.tokens[(first+i)%len(r.fronts)])
	}
	return []string{"LP2P_API=" + strings.Join(addresses, ","), "LP2P_TOKEN=" + strings.Join(tokens, ",")}
}

// shown returns the group of a pattern in one of the gateway's pages.
func (r *failoverRun) shown(path, pattern string) string {
	response, err := http.Get("http://" + r.gateway.host + path)
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	if found := regexp.MustCompile(pattern).FindSubmatch(body); found != nil {
		return string(found[1])
	}
	return ""
}

func (r *failoverRun) inUse() int {
	position, err := strconv.Atoi(r.shown("/metrics", `\nlp2pnode_serve_node (\d)`))
	if err != nil {
		r.t.Fatal(err)
	}
	return position - 1
}

// faults happen to the node in use.
func (r *failoverRun) faults() []fault {
	during := func(flag *atomic.Bool) func() {
		flag.Store(true)
		return func() { flag.Store(false) }
	}
	kill := func(i int) func() {
		r.nodes[i].Kill()
		_ = r.fronts[i].server.Close()
		return func() {
			r.nodes[i].run()
			r.fronts[i].listen(r.t, r.nodes[i].API.URL())
		}
	}
	return []fault{
		{"killed", kill},
		{"frozen", func(i int) func() {
			r.signal(i, syscall.SIGSTOP)
			return func() { r.signal(i, syscall.SIGCONT) }
		}},
		{"cut-off", func(i int) func() {
			r.links[i].sending.Lock()
			r.links[i].receiving.Lock()
			return func() {
				r.links[i].sending.Unlock()
				r.links[i].receiving.Unlock()
			}
		}},
		{"lagging", func(i int) func() { return during(&r.links[i].lags) }},
		{"spoiling", func(i int) func() { return during(&r.fronts[i].spoils) }},
		{"dropping", func(i int) func() { return during(&r.fronts[i].drops) }},
		{"killed-beside-a-spoiler", func(i int) func() {
			endSpoiling, restart := during(&r.fronts[(i+1)%len(r.fronts)].spoils), kill(i)
			return func() {
				endSpoiling()
				restart()
			}
		}},
	}
}

// stream sends a request at each tick, without repeating any. stop waits for the answers, and returns the longest wait.
func (r *failoverRun) stream(perSecond int) (stop func() time.Duration) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	var mu sync.Mutex
	var longest time.Duration
	by := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: perSecond}}
	request := func(text string) {
		began := time.Now()
		status, body, err := postRecord(r.t.Context(), by, "http://"+r.gateway.host, r.gateway.token, text, text)
		for err == nil && status == http.StatusServiceUnavailable { // Only an overloaded machine needs this.
			status, body, err = postRecord(r.t.Context(), by, "http://"+r.gateway.host, r.gateway.token, text, text)
		}
		mu.Lock()
		longest = max(longest, time.Since(began))
		mu.Unlock()
		if tx, invalid := validRecord(r.rules, body); err != nil || invalid != nil || tx.Data != text {
			r.t.Errorf("%s: status %d, %v, %v", text, status, err, invalid)
		}
		r.completed.Add(1)
	}
	running.Go(func() {
		for tick := time.Tick(time.Second / time.Duration(perSecond)); ; {
			select {
			case <-ctx.Done():
				return
			case <-tick:
				text := fmt.Sprint("request-", r.sent.Add(1))
				running.Go(func() { request(text) })
			}
		}
	})
	return func() time.Duration {
		cancel()
		running.Wait()
		by.CloseIdleConnections()
		return longest
	}
}

// awaitAnswers waits until the gateway has answered some requests more than were sent so far.
func (r *failoverRun) awaitAnswers() {
	want := r.sent.Load() + 5
	nodetest.Await(r.t, "answers of the gateway", func() bool { return r.completed.Load() >= want })
}

// suffer lets the node in use fail during a stream and a payment, and returns the longest wait of a request.
func (r *failoverRun) suffer(f fault, perSecond int) time.Duration {
	stop := r.stream(perSecond)
	r.awaitAnswers()
	logged := len(r.gateway.log.String()) // This comes first, because the gateway may leave its node at any time.
	i := r.inUse()
	end := f.begin(i)
	pay := exec.Command("lp2pnode", "send", string(r.receiver), "1", "--wait", "--data-dir", r.payerDir)
	pay.Env = append(os.Environ(), r.listFrom(i)...)
	if out, err := pay.CombinedOutput(); err != nil {
		r.t.Errorf("%s: the payment has failed: %v\n%s", f.name, err, out)
	}
	r.payments++
	change := regexp.MustCompile("changed from the node at http://" + r.fronts[i].address + " to .*: .")
	nodetest.Await(r.t, "a change of nodes in the log", func() bool { return change.MatchString(r.gateway.log.String()[logged:]) })
	r.awaitAnswers()
	longest := stop()
	reason := r.reasonOfLastChange()
	r.t.Logf("%s: the longest wait was %s, and /readyz gives the reason %s", f.name, longest.Round(time.Millisecond), reason)
	end()
	height := r.final.highest()
	for _, p := range r.nodes {
		p.await("the end of the fault", func() bool {
			s, err := p.API.Status(r.t.Context())
			return err == nil && s.Final.Height >= height && s.Peers == len(r.nodes)-1 && s.Behind == ""
		})
	}
	return longest
}

// reasonOfLastChange waits until the health, which the gateway renews only once a second, has the last change of the metrics.
func (r *failoverRun) reasonOfLastChange() (reason string) {
	nodetest.Await(r.t, "the change in the health and the metrics", func() bool {
		changes := r.shown("/metrics", `\nlp2pnode_serve_node_changes_total ([1-9]\d*)`)
		reason = r.shown("/readyz", `uses node \d of 4 since change `+changes+`, whose reason was (\w+)`)
		return reason != ""
	})
	return reason
}

// requireOneEach compares the chain with the requests and the payments. Each request has had a valid receipt of
// its own text, so an equal number of transactions leaves no room for a second record.
func (r *failoverRun) requireOneEach() {
	var accounts []uint64
	for _, key := range []chain.Address{r.writer.address, r.payer.address, r.receiver} {
		a, err := r.nodes[0].API.Account(r.t.Context(), key)
		if err != nil {
			r.t.Fatal(err)
		}
		accounts = append(accounts, a.NextNonce, a.Balance)
	}
	if got, want := []uint64{accounts[0], accounts[2], accounts[5]}, []uint64{uint64(r.sent.Load()), r.payments, r.payments}; !slices.Equal(got, want) {
		r.t.Errorf("want %v records, payments and received coins, got %v", want, got)
	}
	r.t.Logf("%d requests and %d payments", r.sent.Load(), r.payments)
}

func TestGatewayOutlivesEachFaultOfItsNode(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	r := startFailoverRun(t)
	for range tier.Size(1, 2, 10) {
		for _, f := range r.faults() {
			r.suffer(f, tier.Size(5, 50, 50))
		}
	}
	r.requireOneEach()
}

// BenchmarkDelayByFailover reports the longest wait of a request during each fault, at 20 requests a second.
func BenchmarkDelayByFailover(b *testing.B) {
	r := startFailoverRun(b)
	longest := map[string]time.Duration{}
	for b.Loop() {
		for _, f := range r.faults() {
			longest[f.name] = max(longest[f.name], r.suffer(f, 20))
		}
	}
	r.requireOneEach()
	for name, wait := range longest {
		b.ReportMetric(wait.Seconds(), name+"-s")
	}
}
