package system_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const paymentsPage = "docs/payments.md"

func needPython(t *testing.T) {
	t.Helper()
	if out, err := exec.Command("python3", "-c", "import sqlite3").CombinedOutput(); err != nil {
		t.Skipf("no Python with SQLite: %v %s", err, out)
	}
}

func TestShopPassesItsOwnTests(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	needPython(t)
	cmd := exec.CommandContext(t.Context(), "python3", "../../examples/shop_test.py")
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "Ran 2 tests") {
		t.Fatalf("%v\n%s", err, out)
	}
}

func TestTutorialOnPaymentsAsWritten(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	needPython(t)
	if !ownNetwork(t) {
		return
	}
	r := newReader(t)
	// The shop has to have printed these lines after the commands that end with their keys.
	printedAfter := map[string]string{"--blocks 6": "paid 30 for 'order 1'", "--parent 0": "reverted 30 for 'order 1'"}
	var commands string
	for _, c := range documentedCommands(t, paymentsPage) {
		line := strings.NewReplacer("ADDRESS", "$ADDRESS", "VAULT", "$VAULT").Replace(c.line)
		switch {
		case strings.Contains(line, "shop.py"):
			r.set("ADDRESS", r.field("lp2pnode account bob", "address"))
			r.peer = r.launch(line)
		case strings.Contains(line, "key new"):
			r.set("VAULT", r.field(line+" --no-passphrase", "address"))
		default:
			r.do(line)
			commands += r.printed
		}
		for end, printed := range printedAfter {
			if strings.HasSuffix(line, end) {
				nodetest.Await(t, printed, func() bool { return strings.Contains(r.log.String(), printed) })
			}
		}
	}
	nodetest.Await(t, "the payment of the cold key", func() bool { return strings.Contains(r.log.String(), "paid 40 for ''") })
	r.stop()
	if shop := regexp.MustCompile(`(?m)^(paid|reverted) \d+ for .*`).FindAllString(r.log.String(), -1); len(shop) != 3 {
		t.Errorf("the shop has printed %q", shop)
	}
	if !strings.Contains(commands, "2 payments: 2 settled") {
		t.Errorf("the commands have printed\n%s", commands)
	}
}
