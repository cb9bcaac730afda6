package system_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/tlsfile/tlstest"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// serveProcess is lp2pnode serve. It keeps its address over restarts.
type serveProcess struct {
	t       testing.TB
	program string
	dir     string // its data directory, with the file serve.token
	args    []string
	env     []string // beside that of the test
	host    string
	token   string
	cmd     *exec.Cmd
	log     *lockedBuffer
	ended   chan error
}

// startServe runs lp2pnode serve with the only key of a data directory, and waits until it listens.
func startServe(t testing.TB, dir string, args ...string) *serveProcess {
	t.Helper()
	return startServeWith(t, nil, dir, args...)
}

// startServeWith is startServe with more variables.
func startServeWith(t testing.TB, env []string, dir string, args ...string) *serveProcess {
	t.Helper()
	return startServeOf(t, "lp2pnode", env, dir, args...)
}

// startServeOf is startServeWith for the program of a release.
func startServeOf(t testing.TB, program string, env []string, dir string, args ...string) *serveProcess {
	t.Helper()
	s := &serveProcess{t: t, program: program, dir: dir, env: env, args: args, host: "127.0.0.1:0"}
	t.Cleanup(func() {
		if s.kill(); t.Failed() {
			t.Logf("serve ended with:\n%s", tail(s.log.String(), 15))
		}
	})
	s.start()
	token, err := os.ReadFile(filepath.Join(dir, "serve.token"))
	if err != nil {
		t.Fatal(err)
	}
	s.token = strings.TrimSpace(string(token))
	return s
}

func (s *serveProcess) start() {
	s.t.Helper()
	s.cmd = exec.Command(s.program, slices.Concat([]string{"serve", "--data-dir", s.dir, "--address", s.host, "--token-file", filepath.Join(s.dir, "serve.token")}, s.args)...)
	s.cmd.Env = append(os.Environ(), s.env...)
	s.log = &lockedBuffer{}
	s.cmd.Stdout, s.cmd.Stderr = s.log, s.log
	if err := s.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	cmd, ended := s.cmd, make(chan error, 1)
	s.ended = ended
	go func() { ended <- cmd.Wait(); close(ended) }()
	address := regexp.MustCompile(`://(\S+)/v1/records`)
	nodetest.Await(s.t, "serve", func() bool { return len(ended) > 0 || address.MatchString(s.log.String()) })
	if len(ended) > 0 {
		s.t.Fatalf("serve has ended: %v", <-ended)
	}
	s.host = address.FindStringSubmatch(s.log.String())[1]
}

func (s *serveProcess) kill() {
	if s.ended != nil {
		_ = s.cmd.Process.Kill() // it may have ended
		<-s.ended
	}
}

// serveWriter starts serve with the first writer of a consortium.
func serveWriter(t testing.TB, c *consortium, node *process, args ...string) *serveProcess {
	t.Helper()
	return startServe(t, importKey(t, c.writers[0]), append(args, "--api", node.API.URL(), "--genesis", c.genesis)...)
}

// importKey returns a new data directory whose only key is that one.
func importKey(t testing.TB, key benchKey) (dir string) {
	dir = t.TempDir()
	add := exec.Command("lp2pnode", "key", "import", "default", "-", "--no-passphrase", "--data-dir", dir)
	add.Stdin = strings.NewReader(hex.EncodeToString(key.private.Seed()))
	if out, err := add.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

// postRecord sends one request.
func postRecord(ctx context.Context, by *http.Client, base, token, key, text string) (status int, body []byte, _ error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, base+"/v1/records", strings.NewReader(fmt.Sprintf(`{"text":%q}`, text)))
	if err != nil {
		return 0, nil, err
	}
	req.Header = http.Header{"Authorization": {"Bearer " + token}, "Idempotency-Key": {key}}
	response, err := by.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	return response.StatusCode, body, err
}

// validRecord returns the transaction of a receipt, which the genesis file must prove.
func validRecord(rules *chain.Rules, receipt []byte) (*chain.Transaction, error) {
	var r chain.Receipt
	if v := record.Verify(receipt, record.Options{Genesis: rules}); v.Result != "VALID" || json.Unmarshal(receipt, &r) != nil {
		return nil, fmt.Errorf("want a valid receipt, got %s: %.500s", v.Result, receipt)
	}
	return chain.NewTransaction(r.Transaction), nil
}

// insistentClient repeats each request until it has its receipt.
type insistentClient struct {
	t           *testing.T
	rules       *chain.Rules
	base, token string
	http        *http.Client
	repeated    atomic.Int64
}

// eventText gives two request keys each text.
func eventText(number int) string { return fmt.Sprint("event ", number/2) }

// record returns the id of a request's record. If it is impatient, it gives up its first try early.
func (c *insistentClient) record(number int, impatient bool) chain.Hash {
	limit := time.Minute
	if impatient {
		limit = time.Duration(number%300) * time.Millisecond
	}
	for ; c.t.Context().Err() == nil; limit = time.Minute {
		ctx, cancel := context.WithTimeout(c.t.Context(), limit)
		status, body, err := postRecord(ctx, c.http, c.base, c.token, fmt.Sprint("key-", number), eventText(number))
		cancel()
		if err != nil || status == http.StatusServiceUnavailable {
			c.repeated.Add(1)
			time.Sleep(100 * time.Millisecond) // a client's pause
			continue
		}
		tx, err := validRecord(c.rules, body)
		if err != nil || tx.Data != eventText(number) {
			c.t.Errorf("request %d: status %d, %+v, %v", number, status, tx, err)
			break
		}
		return tx.ID()
	}
	return chain.Hash{}
}

func TestEachRequestKeyHasOneRecordDespiteKills(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	const clients = 50
	requests, rounds := tier.Size(300, 1500, 10_000), tier.Size(3, 8, 40)
	c := consortiumOf(t, "lp2pnode", 0)
	nodes := c.start(t, "", "--reach=false").nodes
	keepAddresses(nodes)
	s := serveWriter(t, c, nodes[0], "--rate", "0", "--timeout", "3s")
	caller := &insistentClient{t: t, rules: c.rules, base: "http://" + s.host, token: s.token, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 2 * clients}}}
	ids := make([]chain.Hash, requests)
	var begun atomic.Int64
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	for range clients {
		all.Go(func() {
			for i := int(begun.Add(1)) - 1; i < requests; i = int(begun.Add(1)) - 1 {
				twin := make(chan chain.Hash, 1)
				if i%5 == 0 {
					go func() { twin <- caller.record(i, false) }()
				}
				if ids[i] = caller.record(i, i%7 == 0); i%5 == 0 && <-twin != ids[i] {
					t.Errorf("request %d has two receipts", i)
				}
			}
		})
	}
	random := rand.New(rand.NewPCG(42, 1))
	for round := range rounds {
		nodetest.Await(t, "more requests", func() bool { return int(begun.Load()) >= (round+1)*requests/(rounds+1) })
		time.Sleep(time.Duration(random.IntN(400)) * time.Millisecond) // any moment of a request
		other := nodes[1+random.IntN(3)]
		killAndRestart(s, round%4 != 3, [][]*process{{other}, {nodes[0]}, nil, {nodes[0], other}}[round%4])
	}
	all.Wait()
	for i := 0; i < requests; i += 17 {
		if again := caller.record(i, false); again != ids[i] {
			t.Errorf("request %d has the records %s and %s", i, ids[i], again)
		}
	}
	requireRecords(t, nodes[0].API, c.writers[0].address, ids)
	t.Logf("%d requests, %d repeats, %d rounds of kills", requests, caller.repeated.Load(), rounds)
}

// keepAddresses makes nodes listen at their present addresses after a restart.
func keepAddresses(nodes []*process) {
	for _, p := range nodes {
		listen, _, _ := strings.Cut(p.Addr(), "/p2p/")
		p.Args = append(p.Args, "--api", p.host(), "--listen", listen)
	}
}

// killAndRestart kills validators, and perhaps serve, and starts them again.
func killAndRestart(s *serveProcess, withServe bool, validators []*process) {
	for _, p := range validators {
		p.Kill()
	}
	if withServe {
		s.kill()
	}
	for _, p := range validators {
		p.run()
	}
	if withServe {
		s.start()
	}
}

// requireRecords checks that a key has these transactions, each once, and no others in chain or pool.
func requireRecords(t *testing.T, node *client.Client, key chain.Address, ids []chain.Hash) {
	t.Helper()
	missing := map[chain.Hash]bool{}
	for _, id := range ids {
		missing[id] = true
	}
	if account, err := node.Account(t.Context(), key); err != nil || len(missing) != len(ids) || int(account.Nonce) != len(ids) || account.Pending != 0 {
		t.Fatalf("%d request keys have %d records; the account is %+v, %v", len(ids), len(missing), account, err)
	}
	for before, more := "", true; more; more = before != "" {
		page, err := node.History(t.Context(), key, before, 100)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page.Entries {
			delete(missing, e.ID)
		}
		before = page.Next
	}
	if len(missing) > 0 {
		t.Errorf("the chain lacks %d records", len(missing))
	}
}

// servedValidator starts a sole validator that demands a reading token, and returns its genesis file
// and its data directory, which has a key.
func servedValidator(t *testing.T) (genesis, dir string) {
	t.Helper()
	genesis, p := soleValidator(t, tutorialInterval, "--api-auth", "token")
	return genesis, p.Dir
}

// soleValidator starts the only validator of a new chain. Its data directory has a key.
func soleValidator(t testing.TB, interval time.Duration, flags ...string) (genesis string, p *process) {
	t.Helper()
	dir := t.TempDir()
	genesis = filepath.Join(t.TempDir(), "genesis.json")
	for _, args := range [][]string{
		{"genesis", "new", genesis, "--chain-id", "test", "--consensus", "authority", "--interval", interval.String(), "--validator", dir},
		{"key", "new", "--no-passphrase", "--data-dir", dir},
	} {
		if out, err := exec.Command("lp2pnode", args...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	p = newProcess(t, "validator", dir, append(flags, "--genesis", genesis, "--reach=false")...)
	p.run()
	return genesis, p
}

func TestServeWithTLSBesideANodeThatDemandsAToken(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	genesis, dir := servedValidator(t)
	certFile, keyFile := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	roots := tlstest.Write(t, certFile, keyFile, time.Now().Add(time.Hour))
	s := startServe(t, dir, "--tls-cert", certFile, "--tls-key", keyFile)
	secure := &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots},
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, s.host)
		},
	}}
	caller := &insistentClient{t: t, rules: rulesOf(t, genesis), base: "https://" + tlstest.Name, token: s.token, http: secure}
	nodetest.Await(t, "readiness", func() bool {
		response, err := secure.Get(caller.base + "/readyz")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
	caller.record(1, false)
	if err := s.cmd.Process.Signal(os.Interrupt); err != nil {
		t.Skipf("NOT TESTED: the end by a signal: %v", err)
	}
	if err := <-s.ended; err != nil || strings.Contains(s.log.String(), s.token) {
		t.Errorf("want status 0 and no token in the log, got %v", err)
	}
}

// TestPagesRecordByServe runs the curl commands of the manual, and its programs. The programs lose
// their first answer, and get status 503 for their second try.
func TestPagesRecordByServe(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	genesis, dir := servedValidator(t)
	s := startServe(t, dir)
	develop, manual := gatewayTutorial(t), readPage(t, "gateway.md")
	block := func(language string) string {
		_, rest, _ := strings.Cut(develop, "```"+language+"\n")
		code, _, _ := strings.Cut(rest, "```")
		if lines := strings.Count(code, "\n"); lines == 0 || lines > 15 {
			t.Errorf("%s: want 1 to 15 lines, got %d", language, lines)
		}
		return code
	}
	if !strings.HasPrefix(develop[strings.Index(develop, "```"):], "```sh\ncurl ") {
		t.Error("the section on the gateway does not begin with curl")
	}
	programs := [][]string{{"python3", "-c", block("python")}, {"node", "--input-type=module", "-e", block("js")}}
	for _, line := range regexp.MustCompile(`(?m)^curl .*:9474/v1/records.*$`).FindAllString(develop+manual, -1) {
		programs = append(programs, []string{"bash", "-c", line})
	}
	if err := os.WriteFile(filepath.Join(dir, "report.pdf"), nil, 0o600); err != nil || len(programs) < 4 {
		t.Fatalf("%d programs, %v", len(programs), err)
	}
	var ids []chain.Hash
	for _, args := range programs {
		t.Run(args[0], func(t *testing.T) {
			if _, err := exec.LookPath(args[0]); err != nil {
				t.Skipf("NOT TESTED: %v", err)
			}
			host := s.host
			if args[0] != "bash" {
				host = unreliableProxy(t, s.host)
			}
			args[len(args)-1] = strings.ReplaceAll(args[len(args)-1], "127.0.0.1:9474", host)
			cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
			cmd.Dir = dir
			out, err := cmd.CombinedOutput()
			receipt, _ := os.ReadFile(filepath.Join(dir, "receipt.json"))
			tx, invalid := validRecord(rulesOf(t, genesis), bytes.TrimSpace(receipt))
			if err != nil || invalid != nil {
				t.Fatalf("%v, %v\n%s", err, invalid, out)
			}
			ids = append(ids, tx.ID())
		})
	}
	if account, err := exec.Command("lp2pnode", "account", "--json", "--data-dir", dir).Output(); err != nil || !regexp.MustCompile(fmt.Sprintf(`"next_nonce": ?%d\b`, len(slices.Compact(ids)))).Match(account) {
		t.Errorf("want one record for each of %d programs, got %s, %v", len(ids), account, err)
	}
}

// gatewayTutorial returns develop.md from its section on the gateway on.
func gatewayTutorial(t *testing.T) string {
	t.Helper()
	_, section, found := strings.Cut(readPage(t, "develop.md"), "\n## Record through the HTTP gateway\n")
	if !found {
		t.Fatal("develop.md has no section on the gateway")
	}
	return section
}

func readPage(t *testing.T, name string) string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("../../docs", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// unreliableProxy returns the address of a proxy that drops its first answer, and refuses the second request.
func unreliableProxy(t *testing.T, host string) string {
	var tries atomic.Int32
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: host})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch tries.Add(1) {
		case 1:
			forward.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		case 2:
			http.Error(w, "busy", http.StatusServiceUnavailable)
		default:
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	return proxy.Listener.Addr().String()
}
