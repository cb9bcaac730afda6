package system_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// nodeTypes stands in for the package @types/node, which Debian's compiler does not find.
const nodeTypes = `declare module "node:fs" { export function readFileSync(path: string): ReturnType<TextEncoder["encode"]>; }
declare const process: { env: Record<string, string | undefined> };
`

// eachKind verifies the receipts of recordAsNorth, and prints their codes.
const eachKind = `import { readFileSync as read } from "node:fs";
import { verify } from "lp2pnode";

for (const [receipt, file] of [["report.json", "report.pdf"], ["report.html", "report.pdf"], ["minutes.jsonl", "march.txt"],
  ["app.jsonl", "app.log.gz"], ["report.json", "app.log"]]) {
  const verdict = await verify(read(receipt), { genesis: read("genesis.json"), file: read(file), from: "north" }).catch((error) => error.verdict);
  console.log(verdict.code, verdict.organisation);
}`

// TestProgramsVerifyReceiptsAsWritten installs the JavaScript package of a release into an empty directory, and runs
// the examples of "Verify in your program" in docs/develop.md on the receipts of a real node.
func TestProgramsVerifyReceiptsAsWritten(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	for _, tool := range []string{"node", "npm", "tsc", python()} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("NOT TESTED: %v", err)
		}
	}
	if !ownNetwork(t) {
		return
	}
	p := &programmer{reader: newReader(t)}
	_, section, _ := strings.Cut(readPage(t, "develop.md"), "\n## Verify in your program\n")
	example := func(language string) string {
		_, rest, _ := strings.Cut(section, "```"+language+"\n")
		code, _, _ := strings.Cut(rest, "```")
		return code
	}
	p.installPackage()
	p.save("example.mjs", example("js"))
	p.save("example.py", example("python"))
	p.checkTypes(example("js"))

	p.recordAsNorth()
	defer p.stop()
	p.output(`cp union.json genesis.json && gzip -k app.log && lp2pnode receipt pack report.json --proof report.html &&
		lp2pnode record --text "order 1043 is paid" --subject order-1043 --receipt receipt.json`)
	p.save("kinds.mjs", eachKind)
	p.expect("node kinds.mjs", `^(valid north\n){4}differs undefined\n$`)

	date := p.field("lp2pnode verify receipt.json --genesis genesis.json --api off", "date")
	p.stop()
	p.start("lp2pnode --genesis union.json --api-auth token")
	p.expect("! node example.mjs 2>&1", "Error: the node answers 401: .*token")
	withToken := "LP2P_TOKEN=" + p.field("lp2pnode token add app", "token")
	p.expect(withToken+" node example.mjs", "^"+date+" north\n$")
	p.output("lp2pnode withdraw order-1043 --wait")
	p.expect("! "+withToken+" node example.mjs 2>&1", "(?s)^"+date+" north\n.*Error: the status of the record is withdrawn")
	p.output(`rm receipt.json && lp2pnode record --text "order 1042 is paid" --receipt receipt.json`)
	p.expect(python()+" example.py", "^valid\n$")
	p.output("cp report.json receipt.json")
	p.expect("! node example.mjs 2>&1", "Error: NOT VALID: ")
	p.expect("! "+python()+" example.py 2>&1", "ValueError: differs")
	p.output("rm genesis.json")
	p.expect("! "+python()+" example.py 2>&1", "ValueError: .*genesis.json")
}

func (p *programmer) save(name, text string) {
	p.t.Helper()
	if err := os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// installPackage installs the tarball of a release. The tier long first tries the repository, which takes a clone.
func (p *programmer) installPackage() {
	root, err := filepath.Abs("../..")
	if err != nil {
		p.t.Fatal(err)
	}
	dist := p.t.TempDir()
	build := exec.CommandContext(p.t.Context(), "sh", "-c", "deploy/release/build.sh javascript >&2 && deploy/release/version.sh")
	build.Dir = root
	build.Env = append(os.Environ(), "OUT="+dist)
	build.Stderr = p.log
	printed, err := build.Output()
	if err != nil {
		p.t.Fatal(err)
	}
	version := strings.TrimSpace(string(printed))
	sources := []string{filepath.Join(dist, "lp2pnode-"+version+".tgz")}
	if tier.Asked(tier.Long) {
		p.output("git config --global safe.directory '*'") // The clone may belong to another user.
		sources = append([]string{"git+file://" + root}, sources...)
	}
	for _, source := range sources {
		p.output(fmt.Sprintf("rm -rf node_modules package*.json && npm install --prefix . --offline --no-audit --no-update-notifier %q", source))
		p.expect("ls node_modules", "^lp2pnode\n$")
		manual := p.expect("cat node_modules/lp2pnode/README.md", `\((\S+)#verify-in-your-program\)`)
		p.expect("cat node_modules/lp2pnode/"+manual, "\n## Verify in your program\n")
		p.expect(`node --input-type=module -e 'console.log(Object.keys(await import("lp2pnode")).join());
			await import("lp2pnode/api/web/page/check.js").catch((error) => console.log(error.code))'`, "^verify\nERR_PACKAGE_PATH_NOT_EXPORTED\n$")
	}
	p.expect("cat node_modules/lp2pnode/package.json", `"version": "`+regexp.QuoteMeta(version)+`"`)
}

// checkTypes requires that TypeScript accepts an example, and has one objection to a copy with a misspelt option.
func (p *programmer) checkTypes(example string) {
	p.save("node.d.ts", nodeTypes)
	p.save("right.mts", example)
	p.save("misspelt.mts", strings.Replace(example, `from: "north"`, `form: "north"`, 1))
	p.expect("! tsc --noEmit --strict --skipDefaultLibCheck --module node16 --target es2022 node.d.ts right.mts misspelt.mts",
		`^misspelt\.mts\(.*\n?.*'form' does not exist in type 'Options'.*\n$`)
}
