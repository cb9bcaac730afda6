package system_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// tutorial is docs/consortium.md on four machines.
type tutorial struct {
	*manual
	net *internet
	all []*party
}

func (u *tutorial) party(m *machine, name string) *party {
	p := newParty(u.t, name, u.dir)
	p.prefix = strings.Join(m.wrap, " ") + " "
	return p
}

// found types one command on each machine, and answers its questions.
func (u *tutorial) found() {
	north := u.all[0]
	keyboards := []io.Writer{north.begin(u.line("consortium", "^lp2pnode found union "), true)}
	for _, question := range []string{"New passphrase", "Repeat it"} {
		north.sees(question)
		fmt.Fprintln(keyboards[0], "correct horse")
	}
	north.set("LP2P_PASSPHRASE", "correct horse")
	u.values["lp2pf1…"] = strings.TrimSpace(north.sees(invitationOnScreen))
	for _, p := range u.all[1:] {
		line := strings.Replace(u.line("consortium", "^lp2pnode join"), "--organisation east", "--organisation "+p.name, 1)
		keyboards = append(keyboards, p.begin(line+" --no-passphrase", true))
	}
	for _, p := range u.all {
		if p.sees(`each told you this hash themselves\? \[y/N\]`); p.sees(listOnScreen) != north.sees(listOnScreen) {
			u.t.Fatalf("%s sees another list", p.name)
		}
	}
	north.sees(`(?s)This is permanent.*--record-rate`)
	for _, keyboard := range keyboards {
		fmt.Fprintln(keyboard, "y")
	}
}

// requireClosed lets a stranger with the genesis file try to read. It sits on the member's own
// machine, where no router protects the node.
func (u *tutorial) requireClosed(member *party) {
	stranger := newParty(u.t, "a stranger at "+member.name, u.t.TempDir(), "LP2P_REACH=false", "LP2P_LISTEN=/ip4/127.0.0.1/tcp/9570", "LP2P_API=127.0.0.1:9571", "LP2P_LOG_LEVEL=debug")
	stranger.prefix = member.prefix
	stranger.begin("lp2pnode --api-auth open --bootstrap 127.0.0.1 --genesis "+u.dir+"/union.json", false)
	stranger.sees(`To see the chain`)
	stranger.sees(`msg="peer (disconnected|not reached)"`)
	stranger.says("lp2pnode status --json", 0, `(?s)"height": 0,.*"peers": 0,`)
	stranger.killCommand()

	config := `daemon off; master_process off; pid nginx.pid; events {}
		http { access_log off; client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
		server { listen 127.0.0.1:8080; location / { proxy_pass http://127.0.0.1:9471; } } }`
	if err := os.WriteFile(filepath.Join(stranger.dir, "nginx.conf"), []byte(config), 0o600); err != nil {
		u.t.Fatal(err)
	}
	stranger.begin("nginx -p . -c nginx.conf -e stderr", false)
	nodetest.Await(u.t, "nginx", func() bool {
		return stranger.shell(u.t.Context(), stranger.prefix+"curl -fs http://127.0.0.1:8080/livez").Run() == nil
	})
	for _, port := range []string{"9471", "8080"} {
		urls := " http://127.0.0.1:" + port + "/{v1/status,v1/genesis,v1/blocks,v1/blocks/1,v1/records,v1/peers,v1/events,metrics}"
		stranger.says("curl -s -m 60 -w '%{stderr}%{http_code} '"+urls+" >/dev/null", 0, `^(401 ){8}$`)
	}
	stranger.says("lp2pnode blocks --api 127.0.0.1:8080", 1, "token") // at 9471, it would use api.token, which root may read
	member.says(`curl -fs -H "Authorization: Bearer $(cat `+defaultData+`/api.token)" http://127.0.0.1:8080/v1/blocks/1`, 0, `"height":1,`)
	stranger.killCommand()
}

// TestTutorialFoundsAClosedLedger founds the ledger of docs/consortium.md on four machines with terminals,
// and lets strangers try to read it. South and west are behind routers. TestFirstHourInOneHome has the page's other steps.
func TestTutorialFoundsAClosedLedger(t *testing.T) {
	u := &tutorial{manual: &manual{t: t, dir: t.TempDir(), values: map[string]string{}, typed: map[string]bool{}}, net: newInternet(t)}
	if _, err := exec.LookPath("nginx"); err != nil {
		t.Skip("nginx is not installed")
	}
	t.Parallel() // it mostly waits
	public := func() *machine { return u.net.machine(u.net.plug(), "") }
	machines := []*machine{public(), public(), u.net.home(false), u.net.home(true)}
	for i, name := range []string{"north", "east", "south", "west"} {
		u.all = append(u.all, u.party(machines[i], name))
	}
	east, south, outsider := u.all[1], u.all[2], u.party(public(), "outsider")
	u.found()

	south.sees("To see the chain")
	south.output("echo a report > report.pdf && cp " + defaultData + "/genesis.json union.json") // it sends these to the outsider
	u.types(south, "record report.pdf", "wrote union-report.json")
	u.values["--from north"] = "--from south"
	u.types(outsider, "verify ", "^VALID: report.pdf .*, from south\n")

	for _, p := range u.all {
		p.sees(writerOnScreen)
		u.requireClosed(p)
	}
	outsider.says("lp2pnode --genesis union.json", 1, "admits only members")

	u.types(south, "validator list", `(?s)north.*Block \d+ is final`)

	t.Log("east loses its disk")
	u.values["DIR"], u.values["~/union"] = defaultData, defaultData
	u.types(east, "node.key.copy", "")
	east.killCommand()
	east.output("rm -r " + defaultData + " && mkdir " + defaultData + " && cp -p node.key.copy " + defaultData + "/node.key")
	east.says("lp2pnode --genesis union.json", 1, "this node has no member list")
	u.values["north.example.org"] = u.net.address(machines[0].name)
	east.begin(u.line("consortium", "--bootstrap"), false)
	east.sees("has become a member")
	u.requireClosed(east)

	t.Log("a clerk of north records from a machine behind a router")
	u.types(u.all[0], "key export admin", "wrote admin.age")
	u.admitClerk(u.net.address(machines[0].name), "IP", u.party(public(), "administrator"), u.party(u.net.home(false), "Anna"))
}
