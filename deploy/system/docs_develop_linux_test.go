package system_test

import (
	"encoding/json"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

// TestGoProgramsRunAsThePageSays runs the programs of docs/develop.md with the page's arguments, beside
// the page's node on the default ports. It also opens the page's WebSocket.
func TestGoProgramsRunAsThePageSays(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	if !ownNetwork(t) {
		return
	}
	r := newReader(t)
	build := exec.CommandContext(t.Context(), "go", "build", "-o", r.dir, "../../examples/client", "../../examples/embedded")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	setUp := regexp.MustCompile(`^lp2pnode (genesis|--genesis|key) `)
	program := regexp.MustCompile(`^go run (\./(?:client|embedded) .*)`)
	quickChain := strings.NewReplacer("--interval 1s --difficulty 100000", "--interval 200ms --difficulty 2000")
	printed := ""
	for _, c := range documentedCommands(t, "docs/develop.md") {
		if setUp.MatchString(c.line) {
			r.do(quickChain.Replace(c.line))
		}
		if found := program.FindStringSubmatch(c.line); found != nil {
			printed += r.output(found[1])
		}
	}
	want := regexp.MustCompile(`^VALID: report.pdf was on record by .* UTC\nblock \d+ has the record\n$`)
	if !want.MatchString(printed) {
		t.Errorf("want output like %q, got %q", want, printed)
	}
	requireEventsOverWebSocket(t, regexp.MustCompile(`ws://[^"]+`).FindString(readPage(t, "develop.md")))
	r.stop()
}

// requireEventsOverWebSocket requires that a stream begins with its position and a block.
func requireEventsOverWebSocket(t *testing.T, url string) {
	t.Helper()
	conn, _, err := websocket.Dial(t.Context(), url, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.CloseNow() }()
	for _, want := range []string{"start", "block"} {
		_, raw, err := conn.Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var message struct{ Event, ID string }
		if err := json.Unmarshal(raw, &message); err != nil || message.Event != want || message.ID == "" {
			t.Fatalf("want the event %s with an id, got %s, %v", want, raw, err)
		}
	}
}
