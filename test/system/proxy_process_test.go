package system_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// behindNginx runs commands in a directory, through nginx with a password and the settings of the manual.
type behindNginx struct {
	*archiveNetwork
	dir, api string
	log      lockedBuffer // of nginx
}

func startNginx(t *testing.T, limit string) *behindNginx {
	nginx, err := exec.LookPath("nginx")
	if err != nil {
		nginx, err = exec.LookPath("/usr/sbin/nginx") // not in the PATH of ordinary users
	}
	if err != nil {
		t.Skip("NOT TESTED: commands behind a proxy: no nginx in PATH; Debian has it as the package nginx-light")
	}
	manual, err := os.ReadFile("../../docs/access.md")
	block := regexp.MustCompile("(?s)```nginx(.*?)```").FindSubmatch(manual)
	if block == nil {
		t.Fatalf("the manual has no settings for nginx: %v", err)
	}
	p := &behindNginx{archiveNetwork: startArchiveNetwork(t, "lp2pnode", 1, 200*time.Millisecond), dir: t.TempDir()}
	address := testenv.FreeAddress()
	p.api = "http://ann:opensesame@" + address + "/ledger"
	p.write("users", "ann:{PLAIN}opensesame\n")
	p.write("nginx.conf", fmt.Sprintf(`daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
		http { access_log off; client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
		limit_req_zone $binary_remote_addr zone=clients:1m rate=20r/s; map $status $pause { 429 1; }
		server { listen %s; auth_basic ledger; auth_basic_user_file users; %s %s } }`,
		address, limit, strings.Replace(string(block[1]), "127.0.0.1:9471", p.nodes[0].host(), 1)))
	cmd := exec.CommandContext(t.Context(), nginx, "-p", p.dir, "-c", "nginx.conf", "-e", "stderr")
	cmd.Stderr = &p.log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it
	nodetest.Await(t, "nginx listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return p
}

func (p *behindNginx) write(name, content string) {
	path := filepath.Join(p.dir, name)
	_ = os.MkdirAll(filepath.Dir(path), 0o700) // WriteFile reports the error
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// begin starts a command, and waits until it has printed something. The returned function waits for
// its success, and returns its output.
func (p *behindNginx) begin(line string) (end func() string) {
	var out lockedBuffer
	cmd := exec.CommandContext(p.t.Context(), "lp2pnode", append(strings.Fields(line), "--data-dir", p.home, "--api", p.api)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = p.dir, &out, &out
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	nodetest.Await(p.t, "output of "+line, func() bool { return out.String() != "" })
	return func() string {
		if err := cmd.Wait(); err != nil || strings.Contains(out.String(), "opensesame") {
			p.t.Fatalf("%s: want success and no password, got %v\n%s", line, err, &out)
		}
		return out.String()
	}
}

func TestTutorialPassesBehindNginxWhileTheNodeRestarts(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	for name, limit := range map[string]string{
		"no limit":         "",
		"a limit with 429": "limit_req zone=clients burst=6 nodelay; limit_req_status 429; add_header Retry-After $pause always;",
		"a limit with 503": "limit_req zone=clients burst=2 nodelay;",
	} {
		t.Run(name, func(t *testing.T) {
			if limit == "" {
				tier.Need(t, tier.Long)
			}
			t.Parallel()
			p := startNginx(t, limit)
			for _, name := range []string{"early.pdf", "report.pdf", "archive/a", "archive/b", "app.log"} {
				p.write(name, name+"\n")
			}
			node := p.nodes[0]
			node.Stop()
			node.Args = append(node.Args, "--mine=false") // so the first commands still wait when it stops
			node.run()
			id := regexp.MustCompile(`[0-9a-f]{64}`).FindString(p.begin("record --text pending --wait=false")())
			ends := []func() string{p.begin("receipt " + id + " --out text.json"), p.begin("record early.pdf --receipt early.json")}
			node.Stop()
			for _, line := range []string{"record report.pdf --receipt report.json", "record archive --receipt archive.jsonl", "record --lines app.log --receipt app.jsonl"} {
				ends = append(ends, p.begin(line))
			}
			node.Args = node.Args[:len(node.Args)-1]
			node.run()
			for _, end := range ends {
				end()
			}
			for _, args := range []string{"text.json", "early.json --file early.pdf", "report.json --file report.pdf", "archive.jsonl --file archive", "app.jsonl --file app.log"} {
				if out := p.begin("verify " + args)(); !strings.HasPrefix(out, "VALID") {
					t.Errorf("verify %s: got %s", args, out)
				}
			}
			if out := p.begin("find report.pdf")(); !strings.Contains(out, "current") {
				t.Errorf("find: got %s", out)
			}
			if txs := p.transactions(); len(txs) != len(ends) {
				t.Errorf("want %d records, got %d", len(ends), len(txs))
			}
			if log := p.log.String(); !strings.Contains(log, "connecting to upstream") || strings.Contains(log, "limiting requests") != (limit != "") {
				t.Errorf("want nginx to miss the node, and to apply its limit, got\n%s", tail(log, 10))
			}
		})
	}
}
