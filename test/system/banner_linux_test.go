package system_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// announced gives a node on loopback an address for other machines. Nobody dials it.
const announced = " --announce /ip4/192.0.2.7/tcp/9470"

// banner starts a node that produces no blocks, and returns its banner.
func (p *party) banner(flags string, terminal bool) string {
	p.t.Helper()
	p.begin("lp2pnode --mine=false --log-level error"+flags, terminal)
	return p.sees(`(?s)^.*To see the chain.*\n`)
}

func TestStartIsShorterOnlyOnATerminal(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	const further = "/ip4/192.0.2.7/udp/9470/quic-v1"
	for _, terminal := range []bool{true, false} {
		p := loopbackParty(t, "anna", t.TempDir())
		banner := p.banner(announced+" --announce "+further+" --api-auth token", terminal)
		for text, want := range map[string]bool{
			further: !terminal, "For a second node": !terminal,
			"lp2pnode --bootstrap /ip4/192.0.2.7/tcp/9470/p2p/": true, "needs a token": true,
		} {
			if strings.Contains(banner, text) != want {
				t.Errorf("terminal %t: want %q to be shown: %t, got\n%s", terminal, text, want, banner)
			}
		}
		p.says("lp2pnode status", 0, further)
	}
}

func TestBannerAndWebUIShowTheSameCommandForJoining(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	tab := openBrowser(t)
	const validator = "12D3KooWNBhMyXN2PGQiAinisRQUoPSyA5MsyKgYKBbcCzdCwqq9"
	mined := " --genesis " + fastGenesis(t, nil)
	ledger := map[string]any{"consensus": "authority", "initial_difficulty": 1, "retarget_window": 0, "validators": map[string]int{validator: 1}}
	byTurns := " --genesis " + fastGenesis(t, ledger)
	ledger["organisations"] = map[string]string{"north": validator}
	joining := regexp.MustCompile(`lp2pnode (invite|(join|--).*/p2p/\w+)`)
	for _, test := range []struct{ name, flags, want string }{
		{"the trial", announced, "lp2pnode --bootstrap /"},
		{"a namesake of the trial", announced + " --genesis " + fastGenesis(t, map[string]any{"chain_id": "lan"}), "lp2pnode join /"},
		{"miners", announced + mined, "lp2pnode join /"},
		{"validators", announced + byTurns, "lp2pnode join /"},
		{"loopback", mined, "lp2pnode --ephemeral --bootstrap /"},
		{"a withheld genesis file", announced + mined + " --share-genesis=false", "lp2pnode invite"},
		{"organisations", announced + " --genesis " + fastGenesis(t, ledger), "lp2pnode invite"},
		{"members", announced + mined + " --members-only --api-auth open", "lp2pnode invite"},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := loopbackParty(t, "anna", t.TempDir())
			printed := joining.FindString(p.banner(test.flags, true))
			if err := chromedp.Do(tab, chromedp.Navigate(p.sees(`in a browser: (\S+)\s`))); err != nil {
				t.Fatal(err)
			}
			shown := ""
			nodetest.Await(t, "the command on the page", func() bool {
				shown, _ = chromedp.Run(tab, chromedp.Evaluate[string](`document.querySelector(".join code")?.textContent ?? ""`)) // It fails while the page loads.
				return shown != ""
			})
			if shown != printed || !strings.HasPrefix(printed, test.want) {
				t.Errorf("want %s… twice, got %q in the banner and %q on the page", test.want, printed, shown)
			}
		})
	}
}
