package system_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// offlineProfile switches off LibreOffice's search for updates and its crash reports.
const offlineProfile = `<?xml version="1.0" encoding="UTF-8"?>
<oor:items xmlns:oor="http://openoffice.org/2001/registry">
<item oor:path="/org.openoffice.Office.Jobs/Jobs/org.openoffice.Office.Jobs:Job['UpdateCheck']/Arguments"><prop oor:name="AutoCheckEnabled" oor:op="fuse"><value>false</value></prop></item>
<item oor:path="/org.openoffice.Office.Common/Misc"><prop oor:name="CrashReport" oor:op="fuse"><value>false</value></prop></item>
</oor:items>
`

// The test has a network of its own, its certificates name no server, and pdfsig asks for no revocation.
func TestLibreOfficeSignsAPDFWithOurTimeStamp(t *testing.T) {
	tier.Need(t, tier.Long)
	needPrograms(t, "soffice", "pdfsig", "certutil", "pk12util", "openssl", "curl")
	t.Parallel()
	if !ownNetwork(t) {
		return
	}
	p, commands := foundLedger(t, "north", "east")[0], documentedCommands(t, toolPages[0])
	profile := filepath.Join(p.home, ".config/libreoffice/4/user")
	if err := os.MkdirAll(profile, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(profile, "registrymodifications.xcu"), []byte(offlineProfile), 0o600); err != nil {
		t.Fatal(err)
	}
	p.output(`echo agreed > contract.txt && cp ` + defaultData + `/genesis.json union.json &&
new='openssl req -x509 -newkey rsa:2048 -nodes' && $new -subj /CN=issuer -keyout issuer.key -out issuer.pem &&
$new -subj /CN=clerk -CA issuer.pem -CAkey issuer.key -addext keyUsage=digitalSignature,nonRepudiation -addext basicConstraints=CA:FALSE -keyout clerk.key -out clerk.pem &&
openssl pkcs12 -export -name clerk -inkey clerk.key -in clerk.pem -passout pass:secret -out clerk.p12`)
	address, _, _ := p.serveStamps(commands[0].line)
	p.followStamps(address, "^curl .*/tsa/certificates")
	for _, c := range commands {
		switch {
		case strings.Contains(c.line, " soffice "): // which exits with 0 after a failure too
			p.stamps(c.line + " && test -s contract.pdf")
		case strings.HasPrefix(c.line, "pdfsig -nssdir"):
			p.says(c.line, 0, `(?s)Total document signed.*Signature is Valid`)
		case regexp.MustCompile(`\b(certutil|pk12util|pdfsig) `).MatchString(c.line):
			p.output(c.line)
		}
	}
	p.says("lp2pnode verify contract.pdf.sig0 --genesis union.json --from north --api off", 0, `^VALID: data with SHA-256 .*, from north;`)
}
