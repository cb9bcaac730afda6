package system_test

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

const (
	softHSM    = "/usr/lib/softhsm/libsofthsm2.so"
	pkcs11Tool = "pkcs11-tool --module " + softHSM + " --token-label ledger --login --pin 1234 "
)

// hsmAgent stands in for ssh-agent, which supports Ed25519 through PKCS#11 only from OpenSSH 10.1 on. It never
// has the private key.
type hsmAgent struct {
	agent.Agent // an empty keyring, for the other requests
	party       *party
	public      ssh.PublicKey
	mu          sync.Mutex // like ssh-agent, it makes one signature at a time
}

func (a *hsmAgent) List() ([]*agent.Key, error) {
	return []*agent.Key{{Format: a.public.Type(), Blob: a.public.Marshal(), Comment: "hsm"}}, nil
}

func (a *hsmAgent) Sign(_ ssh.PublicKey, message []byte) (*ssh.Signature, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	cmd := a.party.shell(a.party.t.Context(), pkcs11Tool+"--sign --mechanism EDDSA --id 01")
	cmd.Stdin = bytes.NewReader(message)
	signature, err := cmd.Output()
	return &ssh.Signature{Format: a.public.Type(), Blob: signature}, err
}

// startHSM generates a key in SoftHSM, checks that it cannot be extracted, and offers it as an agent.
func (p *party) startHSM() {
	t := p.t
	_, noTool := exec.LookPath("pkcs11-tool")
	if _, noModule := os.Stat(softHSM); noModule != nil || noTool != nil {
		t.Skip("SoftHSM is missing: apt-get install softhsm2 opensc")
	}
	p.env = append(p.env, "SOFTHSM2_CONF="+p.home+"/softhsm2.conf")
	p.output(`mkdir ~/tokens && echo "directories.tokendir = $HOME/tokens" >$SOFTHSM2_CONF`)
	p.output("softhsm2-util --init-token --free --label ledger --pin 1234 --so-pin 5678")
	made := p.output(pkcs11Tool + "--keypairgen --key-type EC:edwards25519 --id 01 --label hsm")
	point := regexp.MustCompile(`EC_POINT: +(?:0420)?([0-9a-f]{64})\n`).FindStringSubmatch(made)
	if point == nil || !strings.Contains(made, "always sensitive, never extractable") {
		t.Fatalf("want a key that cannot be extracted, got\n%s", made)
	}
	var raw []byte
	_, _ = fmt.Sscanf(point[1], "%x", &raw) // the pattern has only hex digits
	public, err := ssh.NewPublicKey(ed25519.PublicKey(raw))
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("unix", p.agentSocket())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	hsm := &hsmAgent{Agent: agent.NewKeyring(), party: p, public: public}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() {
				_ = agent.ServeAgent(hsm, conn) // until the node has its answer
				_ = conn.Close()
			}()
		}
	}()
}

func TestValidatorSignsInSoftHSM(t *testing.T) {
	tier.Need(t, tier.Long)
	t.Parallel() // it mostly waits
	dir := t.TempDir()
	north, east := loopbackParty(t, "north", dir), loopbackParty(t, "east", dir)
	north.startHSM()
	address := strings.TrimSpace(north.output("lp2pnode validator address --node-key-agent hsm"))
	all := []*party{north, east}
	for _, p := range all {
		p.begin(foundingCommand(p, all), false)
		north.sees(invitationOnScreen)
	}
	confirmAll(all)
	east.output("echo a report > report.pdf && lp2pnode record report.pdf --receipt report.json")
	east.says("grep -c "+address+" report.json", 0, "")
	verify := "lp2pnode verify report.json --file report.pdf --genesis " + east.home + "/.local/share/lp2pnode/genesis.json"
	newParty(t, "outsider", dir, "LP2P_API=off").says(verify, 0, "^VALID: report.pdf")
}
