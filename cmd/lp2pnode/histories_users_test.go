package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/cmd/internal/serve"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// userPatience is how long a user waits for a command or a request.
const userPatience = 30 * time.Second

// command runs a line with the flags that name the nodes, and reports whether it has succeeded.
func (h *histories) command(ctx context.Context, line string) bool {
	succeeded, _ := h.runCommand(ctx, line)
	return succeeded
}

func (h *histories) runCommand(ctx context.Context, line string) (succeeded bool, messages string) {
	line += " --api " + h.address + recoveryFlags(h.named)
	var out lockedText
	code := run(ctx, strings.Fields(strings.ReplaceAll(line, "@", h.dir+string(filepath.Separator))), h.env, strings.NewReader(""), io.Discard, &out)
	h.note("%s: exit %d %s", line, code, out.text.String())
	return code == exitSuccess && ctx.Err() == nil, out.text.String()
}

type lockedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// recordFile records the file with a name. Every other one gets a receipt file.
func (h *histories) recordFile(ctx context.Context, name string) bool {
	h.check(os.WriteFile(filepath.Join(h.dir, name), []byte(name), 0o600))
	if name[len(name)-2]%2 == 0 {
		return h.command(ctx, fmt.Sprintf("record @%s --key files --receipt @%[1]s.json", name))
	}
	return h.command(ctx, fmt.Sprintf("record @%s --key files --wait", name))
}

// resumeFirst matches the advice with which send refuses a payment that could revive an earlier one.
var resumeFirst = regexp.MustCompile(`could be paid as well.*? run lp2pnode (record --(?:resume \w+ --wait|text nonce-\d+) --key \w+)`)

func (h *histories) pay(ctx context.Context, name string) bool {
	line := "send files 1 --key payer --wait --text " + name
	succeeded, messages := h.runCommand(ctx, line)
	if advice := resumeFirst.FindStringSubmatch(messages); advice != nil {
		return h.command(ctx, advice[1]) && h.pay(ctx, name)
	}
	return succeeded
}

// request sends the gateway the request with an idempotency key.
func (h *histories) request(ctx context.Context, name string) bool {
	r, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://127.0.0.1/v1/records", strings.NewReader(`{"text":"`+name+`"}`))
	r.Header = http.Header{"Authorization": {"Bearer token"}, "Idempotency-Key": {name}}
	if h.gateway == nil {
		return false
	}
	response, err := h.gateway.RoundTrip(r)
	if err != nil {
		h.note("%s: %v", name, err)
		return false
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	if response.StatusCode == http.StatusOK {
		body = nil
	}
	h.note("%s: status %d %s", name, response.StatusCode, body)
	return response.StatusCode == http.StatusOK
}

// startServices starts the gateway, if its nodes let it, and the log follower.
func (h *histories) startServices() {
	ctx, cancel := context.WithCancel(context.Background())
	var following sync.WaitGroup
	following.Go(func() { h.command(ctx, "record @app.log --lines --follow --key log --receipt @app.receipts") })
	h.stopServices = func() {
		cancel()
		following.Wait()
	}
	node := client.New(h.address)
	node.HTTP.Transport = h.virtualNetwork
	node.OnWarning(func(d client.Diagnosis) { h.note("gateway: %s", d.Detail) })
	node.TrustRecoveries(h.named...)
	dir := filepath.Join(h.dir, "gateway")
	sender := client.NewSender(node, h.gatewayKey.Private(), client.SenderConfig{Dir: dir})
	server, err := serve.Open(ctx, serve.Config{Disk: datadir.OSFiles(), Node: node, Sender: sender, Dir: dir, Token: "token", Timeout: userPatience - time.Second, MaxFileBytes: 1})
	if err != nil {
		h.note("gateway: %v", err)
		return
	}
	h.gateway = startPipeService(server.Serve)
	h.stopServices = func() {
		cancel()
		following.Wait()
		h.gateway.stop()
		h.gateway = nil
		h.check(server.Close())
	}
}

func (h *histories) appendLine() {
	h.lines++
	f, err := os.OpenFile(filepath.Join(h.dir, "app.log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	h.check(err)
	defer f.Close()
	_, err = fmt.Fprintln(f, "line", h.lines)
	h.check(err)
}
