package system_test

import (
	"path/filepath"
	"regexp"
	"strings"
)

// admitClerk follows the tutorial from the exported administration key until a clerk has recorded over TLS. The other
// two machines reach north at host, which the certificate lists as a name of the kind DNS or IP.
func (u *tutorial) admitClerk(host, kind string, administrator, anna *party) {
	north := u.all[0]
	administrator.set("LP2P_PASSPHRASE", "correct horse")
	u.values["admin admin.age"] = "admin " + filepath.Join(north.dir, "admin.age")
	u.types(administrator, "key import admin", "")
	u.types(north, "^rm DIR/keys/admin.json", "")

	u.values["DNS:north.example.org"] = kind + ":" + host
	u.values["north.example.org"] = host
	defer delete(u.values, "north.example.org")
	u.types(north, "^openssl ", "")
	dir := u.findDirectory(north)
	u.types(north, "^mv fullchain.pem", "")
	settings := regexp.MustCompile("(?s)```toml\n(.*?)```").FindStringSubmatch(readPage(u.t, "consortium.md"))[1]
	north.output("cat >>" + dir + "/lp2pnode-settings.toml <<'END'\n" + settings + "END")
	north.says("lp2pnode doctor", 1, "tls +problem +the settings name a certificate, but the running node does not")
	north.killCommand()
	north.begin(u.line("consortium", "^lp2pnode --data-dir DIR$"), false)
	north.sees(`(?s)settings +\S+/lp2pnode-settings.toml\n.*To see the chain`)
	north.says("lp2pnode doctor || true", 0, "tls +ok") // It may report a problem of this machine.

	for _, p := range []*party{anna, administrator} {
		printed := north.output(north.prefix + u.line("consortium", "token add "+strings.ToLower(p.name)))
		link := regexp.MustCompile(`https://` + regexp.QuoteMeta(host) + `:9471/#\S*[=/](\S+)`).FindStringSubmatch(printed)
		if link == nil {
			u.t.Fatalf("%s gets no sign-in link:\n%s", p.name, printed)
		}
		p.set("SSL_CERT_FILE", filepath.Join(dir, "fullchain.pem"))
		p.says("curl -fsS --cacert $SSL_CERT_FILE '"+link[0]+"'", 0, "<title>lp2pnode</title>")
		p.says("lp2pnode status --api https://"+host+":9471", 1, "token")
		u.values["=TOKEN"] = "=" + link[1]
		p.env = append(p.env, strings.Fields(u.line("consortium", "^export LP2P_API"))[1:]...)
	}

	anna.says(u.line("consortium", "key new anna")+" --no-passphrase", 0, "")
	u.values["LINE"] = strings.TrimSpace(anna.output(anna.prefix + u.line("consortium", "writer request north")))
	anna.output("echo the minutes > minutes.pdf")
	anna.says(u.line("consortium", "record minutes.pdf"), 1, "belongs to no organisation")
	u.types(administrator, "writer add LINE", "a writer of north")
	u.types(anna, "record minutes.pdf", "wrote minutes.json")
	anna.says("lp2pnode verify minutes.json --file minutes.pdf --from north", 0, "(?m)^VALID: minutes.pdf .*, from north\n")
}
