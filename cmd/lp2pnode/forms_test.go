package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/lab"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func asUTF16(text string, order binary.AppendByteOrder) string {
	var raw []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		raw = order.AppendUint16(raw, unit)
	}
	return string(raw)
}

func withCRLF(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") }

// forms are the ways in which a text that ends in a line feed gets saved.
var forms = map[string]func(string) string{
	"CRLF":             withCRLF,
	"mark":             func(s string) string { return "\uFEFF" + withCRLF(s) },
	"PowerShell":       func(s string) string { return asUTF16("\uFEFF"+withCRLF(s), binary.LittleEndian) },
	"UTF-16BE":         func(s string) string { return asUTF16("\uFEFF"+s, binary.BigEndian) },
	"blank lines":      func(s string) string { return "\n" + strings.ReplaceAll(s, "\n", "\n \n") },
	"no last line end": func(s string) string { return strings.TrimSuffix(s, "\n") },
	"indented":         func(s string) string { return layOut(s, "\n\t") },
	"reordered":        func(s string) string { return layOut(s, " ") },
}

// layOut writes each JSON value of a text with its fields in reverse and with more white space.
// Other texts stay.
func layOut(text, space string) string {
	var write func(v any) string
	write = func(v any) string {
		var parts []string
		switch v := v.(type) {
		case map[string]any:
			for _, name := range slices.Backward(slices.Sorted(maps.Keys(v))) {
				parts = append(parts, write(name)+": "+write(v[name]))
			}
			return "{" + space + strings.Join(parts, ","+space) + space + "}"
		case []any:
			for _, entry := range v {
				parts = append(parts, write(entry))
			}
			return "[" + strings.Join(parts, ","+space) + "]"
		}
		raw, _ := json.Marshal(v)
		return string(raw)
	}
	dec, out := json.NewDecoder(strings.NewReader(text)), ""
	for dec.UseNumber(); dec.More(); {
		var v map[string]any
		if dec.Decode(&v) != nil {
			return text
		}
		out += write(v) + "\n"
	}
	return out
}

// outcome runs a command, and returns its status and all that it printed.
func outcome(t *testing.T, env []string, args ...string) string {
	t.Helper()
	code, out, errs := execute(t, env, args...)
	return fmt.Sprint("status ", code, "\n", out, errs)
}

func post(t *testing.T, url, kind, path string) string {
	t.Helper()
	body, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.Post(url, kind, body)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	answer, _ := io.ReadAll(response.Body)
	return response.Status + string(answer)
}

func save(t *testing.T, path, content string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// fileKind is a kind of file that people give to the program.
type fileKind struct {
	name, clean string
	want        string // is in the result of the clean file
	signed      string // is in the file, and changing its first character changes the result
	result      func(path string) string
}

func fileKinds(t *testing.T) []fileKind {
	c, dir := serveVerdictChains(t)[0], t.TempDir()
	receipt := c.Vectors[0].Receipt + "\n"
	r, err := chain.DecodeReceipt([]byte(c.Vectors[0].Receipt))
	if err != nil {
		t.Fatal(err)
	}
	tx, signature := string(chain.NewTransaction(r.Transaction).Raw())+"\n", r.Transaction.Signature.String()
	genesis, export := save(t, filepath.Join(dir, "genesis"), string(c.Genesis.Canonical())), filepath.Join(dir, "export")
	exported := outcome(t, nil, "chain", "export", export, "--api", c.url)
	blocks, err := os.ReadFile(export)
	finality, finalityErr := os.ReadFile(export + finalitySuffix)
	recovery, _ := canonical.Marshal(chain.Recovery{Block: r.Tip.Hash, Height: 3, Seq: 2, Validators: c.Genesis.Validators})
	store, key := keys.Open(filepath.Join(dir, "keys")), keys.Generate()
	store.WorkFactor = 1
	words, _ := keys.NewPassphrase("correct hörse")
	stored, storeErr := store.Add("default", key, words)
	keyFile, fileErr := os.ReadFile(stored.File)
	block, blockErr := client.New(c.url).Block(t.Context(), r.Header.Hash.String())
	if err := errors.Join(err, finalityErr, storeErr, fileErr, blockErr); err != nil {
		t.Fatal(exported, err)
	}
	command := func(args ...string) func(string) string {
		return func(path string) string {
			fresh := t.TempDir()
			line := strings.Split(strings.NewReplacer("FILE", path, "FRESH", fresh).Replace(strings.Join(args, "\n")), "\n")
			return strings.ReplaceAll(outcome(t, []string{passphraseVariable + "=correct hörse"}, line...), fresh, "")
		}
	}
	request := func(route, kind string) func(string) string {
		return func(path string) string { return post(t, c.url+route, "application/"+kind, path) }
	}
	importKey, address := command("key", "import", "new", "FILE", "--no-passphrase", "--data-dir", "FRESH"), string(key.Address())
	return []fileKind{
		{"genesis", string(c.Genesis.Canonical()) + "\n", genesisHash(c.Genesis).String(), "768478400500", command("genesis", "hash", "FILE")},
		{"receipt", receipt, "status 0\nVALID", signature, command("verify", "FILE", "--genesis", genesis)},
		{"recovery", string(recovery) + "\n", "after block", r.Tip.Hash.String(), command("validator", "recover", "FILE", "--check")},
		{"settings", "mine = false\nname = \"bücher\"\n", "bücher", "", func(path string) string {
			o, err := parse(t, nil, "--config", path).options("mine", "name")
			if err != nil {
				return err.Error()
			}
			return fmt.Sprint(o.node.Mine, o.name)
		}},
		{"scenario", "nodes = 3\n[[step]]\nwait = \"1d\"\ndo = \"split\"\n", "24h0m0s split", "", func(path string) string {
			raw, _ := os.ReadFile(path)
			return fmt.Sprint(lab.ParseScenario(raw, lab.Config{}))
		}},
		{"export", string(blocks), "5 blocks added", signature, command("chain", "import", "FILE", "--genesis", genesis, "--data-dir", "FRESH", "--min-free-mib=1")},
		{"finality", string(finality), fmt.Sprintf("block %d is final", c.Final[0].Block().Height), c.Final[0].Block().Hash.String(), command("chain", "import", export, "--finality", "FILE", "--genesis", genesis, "--data-dir", "FRESH", "--min-free-mib=1")},
		{"plain key", key.Text() + "\n", address, "", importKey},
		{"age key", stored.Age, address, "", importKey},
		{"key file", string(keyFile), address, "", importKey},
		{"passphrase", "correct hörse\n", key.Text(), "", command("key", "export", "--no-passphrase", "--passphrase-file", "FILE", "--data-dir", dir)},
		{"transaction", tx, "status 0", signature, command("chain", "explain", "FILE", "--api", c.url)},
		{"block", string(block.Raw()) + "\n", "status 0", signature, command("chain", "explain", "FILE", "--api", c.url)},
		{"posted block", string(block.Raw()) + "\n", `"rule":"history_root","ok":true`, signature, request("/v1/explain", "json")},
		{"posted transaction", tx, "200 OK", signature, request("/v1/transactions", "json")},
		{"posted receipt", receipt, `"result":"VALID"`, signature, request("/v1/receipts/verify", "json")},
		{"posted batch", tx + tx, "200 OK", signature, request("/v1/transactions/batch", "x-ndjson")},
	}
}

func TestEveryFormOfAFileGivesTheResultOfTheCleanOne(t *testing.T) {
	tier.Need(t, tier.Slow)
	path := filepath.Join(t.TempDir(), "file")
	for _, kind := range fileKinds(t) {
		want := kind.result(save(t, path, kind.clean))
		if !strings.Contains(want, kind.want) {
			t.Fatalf("%s: want %q in %s", kind.name, kind.want, want)
		}
		for name, form := range forms {
			if kind.name == "posted batch" && name == "indented" {
				continue // each line has an outcome of its own
			}
			if got := kind.result(save(t, path, form(kind.clean))); got != want {
				t.Errorf("%s, %s: want %s\ngot %s", kind.name, name, want, got)
			}
		}
		if got := kind.result(save(t, path, forms["PowerShell"](kind.clean)+"\n")); got == want {
			t.Errorf("%s in two encodings passes for the clean file: got %s", kind.name, got)
		}
		if kind.signed != "" {
			other := map[bool]string{false: "1", true: "2"}[kind.signed[0] == '1'] + kind.signed[1:]
			changed := forms["PowerShell"](forms["reordered"](strings.ReplaceAll(kind.clean, kind.signed, other)))
			if got := kind.result(save(t, path, changed)); got == want {
				t.Errorf("%s with a changed value: got %s", kind.name, got)
			}
		}
	}
}

func TestEveryFormOfADataDirectoryOpens(t *testing.T) {
	tier.Need(t, tier.Slow)
	cfg := nodetest.Config()
	cfg.DataDir, cfg.MembersOnly = t.TempDir(), true
	describe := func() string {
		n, err := node.Open(cfg)
		if err != nil {
			return err.Error()
		}
		defer n.Close()
		return fmt.Sprintf("%s %s %s", n.ID(), n.APIToken(), n.Admission().Members().Document().Line())
	}
	describe()
	want, clean := describe(), map[string]string{}
	for _, name := range []string{"genesis.json", "node.key", "api.token", "members.json", "group.json"} {
		raw, err := os.ReadFile(filepath.Join(cfg.DataDir, name))
		if err != nil {
			t.Fatal(want, err)
		}
		clean[filepath.Join(cfg.DataDir, name)] = string(raw)
	}
	for name, form := range forms {
		for path, text := range clean {
			save(t, path, form(text))
		}
		if got := describe(); got != want {
			t.Errorf("%s: want %s, got %s", name, want, got)
		}
	}
	members := filepath.Join(cfg.DataDir, "members.json")
	save(t, members, forms["PowerShell"](strings.Replace(clean[members], `"version":`, `"version":1`, 1)))
	if got := describe(); !strings.Contains(got, "not signed") {
		t.Errorf("a changed list: got %s", got)
	}
}

// endless repeats a byte for 2 GiB, and counts what is read.
type endless struct {
	of   byte
	read int64
}

func (e *endless) Read(p []byte) (int, error) {
	if e.read += int64(len(p)); e.read > 2<<30 {
		return 0, io.EOF
	}
	return copy(p, bytes.Repeat([]byte{e.of}, len(p))), nil
}

func TestHugeInputIsRefusedWithItsLimit(t *testing.T) {
	tier.Need(t, tier.Faults)
	env := []string{"HOME=" + t.TempDir(), "LP2P_MIN_FREE_MIB=1"}
	for _, line := range []string{"genesis hash -", "verify -", "key import a -", "lab run -", "validator recover - --check", "chain import -"} {
		for _, of := range []byte("\n ") {
			in, out := &endless{of: of}, &strings.Builder{}
			code := run(t.Context(), strings.Fields(line), env, in, out, out)
			if code == exitSuccess || !strings.Contains(out.String(), "at most ") || in.read > 20<<20 {
				t.Errorf("%s: status %d after %d bytes: %s", line, code, in.read, out)
			}
		}
	}
}

func TestHugeRequestGetsItsStatus(t *testing.T) {
	response, err := http.Post(serveVerdictChains(t)[0].url+"/v1/receipts/verify", "application/json", io.LimitReader(&endless{of: ' '}, 30<<20))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	// A server that does not read the rest has to close the connection, which can destroy the response.
	if answer, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusRequestEntityTooLarge || response.Close || !bytes.Contains(answer, fmt.Append(nil, chain.MaxReceiptBytes)) {
		t.Errorf("got %s, closed: %t, %s", response.Status, response.Close, answer)
	}
}
