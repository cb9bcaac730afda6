package system_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// toolPages are the pages that need outside programs. The tests of this file follow them.
var toolPages = []string{"docs/timestamps.md", "docs/keys.md"}

// codeToSign makes what docs/timestamps.md assumes.
const codeToSign = `echo agreed > report.pdf && echo 'Write-Output 1' > setup.ps1 && jar cf app.jar setup.ps1 &&
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=code -addext extendedKeyUsage=codeSigning -addext keyUsage=digitalSignature \
	-addext basicConstraints=CA:FALSE -keyout code.key -out code.pem &&
openssl pkcs12 -export -name code -inkey code.key -in code.pem -passout pass:secret -out code.p12`

// ownChain makes an authority with a P-256 key below a root.
const ownChain = `new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes' && $new -subj /CN=root -keyout root.key -out root.pem &&
$new -subj /CN=own -CA root.pem -CAkey root.key -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=critical,timeStamping -keyout own.key -out own.pem &&
cat root.pem >> own.pem`

// serveStamps starts a command line of serve at a free port, and returns its address and a function that stops it.
func (p *party) serveStamps(line string) (address string, log *lockedBuffer, stop func()) {
	cmd := p.shell(p.t.Context(), "exec "+line+" --address 127.0.0.1:0 --log-level debug")
	log = inBackground(p.t, cmd)
	return awaitMatch(p.t, log, `time-stamps at http://(\S+)/tsa`), log, func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
}

// stamps runs a command that asks for a time-stamp. A busy machine may miss the authority's time limit.
func (p *party) stamps(line string) {
	p.t.Helper()
	if strings.HasPrefix(line, "curl ") {
		line += " && openssl ts -reply -in report.tsr -text | grep 'Status: Granted'"
	}
	for range 5 {
		if p.shell(p.t.Context(), line).Run() == nil {
			return
		}
	}
	p.says(line, 0, "")
}

// followStamps runs the recipes of docs/timestamps.md that begin with a pattern. With cosign in the PATH, it runs that too.
func (p *party) followStamps(address, programs string) {
	p.t.Helper()
	wanted := map[string]string{
		"openssl ts -verify":  "Verification: OK",
		"lp2pnode verify":     `^VALID: report.pdf was on record by .* UTC, from north\n`,
		"osslsigncode verify": "(?s)Timestamp Server Signature verification: ok.*Succeeded",
		"jarsigner -verify":   `(?s)Timestamped by "CN=Time-stamps of north".*jar verified`,
		"cosign verify-blob":  "Verified OK",
	}
	for _, c := range documentedCommands(p.t, toolPages[0])[1:] {
		line, words := strings.ReplaceAll(c.line, "127.0.0.1:9474", address), strings.Fields(c.line)
		if value, is := strings.CutPrefix(line, "URL="); is {
			p.set("URL", p.output("printf %s "+value))
			continue
		}
		if _, err := exec.LookPath(words[0]); err != nil || !regexp.MustCompile(programs).MatchString(line) {
			p.t.Logf("left out: %s", line)
			continue
		}
		if strings.Contains(line, `"$URL"`) {
			p.stamps(line)
			continue
		}
		pattern := ""
		for start, want := range wanted {
			if strings.HasPrefix(line, start) {
				pattern = want
			}
		}
		p.says(line, 0, pattern)
	}
}

func TestSigningToolsSignAndVerifyWithOurTimeStamps(t *testing.T) {
	tier.Need(t, tier.Long)
	needPrograms(t, "openssl", "curl", "osslsigncode", "jarsigner", "keytool", "jar")
	t.Parallel()
	p, start := foundLedger(t, "north", "east")[0], documentedCommands(t, toolPages[0])[0].line
	p.output(codeToSign + " && cp " + defaultData + "/genesis.json union.json")
	if _, err := exec.LookPath("cosign"); err == nil {
		p.set("COSIGN_PASSWORD", "")
		p.output("cosign generate-key-pair")
	} else {
		t.Log("NOT TESTED: there is no cosign")
	}
	p.says("lp2pnode serve --token-file same --tsa-token-file same", 2, "a token in a URL must not record")
	address, log, stop := p.serveStamps(start)
	p.followStamps(address, "^(curl|openssl|lp2pnode|osslsigncode|jarsigner|keytool|cosign) ") // LibreOffice has its own test
	if out := p.output("jarsigner -verify -verbose -keystore trust.p12 -storepass secret signed.jar"); strings.Contains(out, "TSA certificate chain is invalid") {
		t.Error(out)
	}
	p.says("openssl ts -verify -in report.tsr -data setup.ps1 -CAfile tsa.pem", 1, "FAILED")
	p.says("lp2pnode verify report.tsr --file setup.ps1 --genesis union.json --api off", 1, "^NOT VALID: the time-stamp is not for setup.ps1")
	p.says("openssl ts -reply -in report.tsr -token_out -out token.der && lp2pnode verify - --file report.pdf --genesis union.json --api off < token.der", 0, "VALID: report.pdf")
	p.says(`openssl ts -query -data report.pdf -sha1 | curl -sS --data-binary @- "$URL" -o old.tsr && openssl ts -reply -in old.tsr -text`, 0, "unsupported algorithm")
	if stop(); strings.Contains(log.String(), strings.TrimSpace(p.output("cat tsa.token"))) {
		t.Errorf("the log has the token:\n%s", log)
	}

	address, _, stop = p.serveStamps(start) // with the same certificate
	p.output("openssl ts -query -data report.pdf -sha384 -no_nonce -out report.tsq")
	p.stamps(fmt.Sprintf(`curl -sS --data-binary @report.tsq "http://%s/tsa?token=$(cat tsa.token)" -o report.tsr`, address))
	p.says("openssl ts -verify -in report.tsr -data report.pdf -CAfile tsa.pem -untrusted tsa.pem", 0, "Verification: OK")
	p.says("lp2pnode verify report.tsr --file report.pdf --from north --json", 0, `(?s)"code": "valid".*"stamped"`)
	p.says("lp2pnode verify report.tsr --file report.pdf --genesis union.json --api off", 2, "^NOT PROVED YET")
	stop()

	p.output(ownChain + " && rm signed.ps1")
	address, _, _ = p.serveStamps(start + " --tsa-cert own.pem --tsa-key own.key")
	p.followStamps(address, "^(curl|openssl|lp2pnode|osslsigncode) ")
	p.says("openssl ts -verify -in report.tsr -data report.pdf -CAfile root.pem", 0, "Verification: OK")
}

func TestSSHAgentSignsRecordsAndOrders(t *testing.T) {
	tier.Need(t, tier.Long)
	needPrograms(t, "ssh-agent", "ssh-add", "ssh-keygen")
	t.Parallel()
	dir := t.TempDir()
	all := []*party{loopbackParty(t, "north", dir), loopbackParty(t, "east", dir)}
	p, socket := all[0], filepath.Join(dir, "agent")
	p.says("lp2pnode key add admin --ssh-agent admin", 1, "SSH_AUTH_SOCK is not set")
	p.set("SSH_AUTH_SOCK", socket)
	awaitMatch(t, inBackground(t, p.shell(t.Context(), "exec ssh-agent -D -a "+socket)), "(Agent pid)")
	p.output("ssh-keygen -t ed25519 -N '' -C admin -f admin.key && ssh-keygen -t ecdsa -N '' -C other -f other.key && ssh-add admin.key other.key")
	p.says("lp2pnode key add admin --ssh-agent other", 1, "ssh-keygen -t ed25519")
	p.says("lp2pnode key add admin --ssh-agent $(ssh-keygen -lf admin.key | cut -d ' ' -f 2)", 0, "in ssh-agent")
	p.says("lp2pnode key export admin --no-passphrase", 2, "does not give it out")

	p.begin(foundingCommand(p, all), false) // the agent signs the order for the first writer
	p.sees(invitationOnScreen)
	all[1].begin(foundingCommand(all[1], all), false)
	confirmAll(all)
	p.output("lp2pnode record --text first --wait")
	for _, c := range documentedCommands(t, toolPages[1]) {
		if strings.Contains(c.line, "clerk") { // TestDocumentedCommands has the others
			p.output(strings.Replace(c.line, "ssh-keygen ", "ssh-keygen -N '' ", 1))
		}
	}
	p.says("lp2pnode verify hello.json --text hello --from north --api off --genesis "+defaultData+"/genesis.json", 0, "^VALID")
	p.says("lp2pnode writer request north --key clerk", 0, "north:12D3KooW")
	p.says("seq 3 | lp2pnode record --lines --key clerk --receipt lines.jsonl && lp2pnode verify lines.jsonl", 0, "VALID")

	const equalJobs = `for i in 1 2 3 4; do lp2pnode record --text same --key clerk --wait --json > same$i.json & done; wait; grep -h '^  "id"' same?.json | sort -u | wc -l`
	p.says(equalJobs, 0, `(?m)^4$`)
	p.output("ssh-add -d clerk.key")
	p.says("lp2pnode record --text later --key clerk", 1, "key clerk: ssh-agent does not have the key")
}
