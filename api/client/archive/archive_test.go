package archive_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf16"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// notary mines a short chain for each record, in virtual time. The tests of the command use nodes.
type notary struct {
	rules *chain.Rules
	seed  []byte
	away  atomic.Bool

	mu      sync.Mutex
	records []string // guarded by mu
}

func newNotary(name string, key byte) *notary {
	p := chain.Params{Allocations: map[chain.Address]uint64{}, BlockIntervalMS: 2000, ChainID: name, Consensus: "pow", InitialDifficulty: 1, MaxBlockBytes: 100_000, MaxDataBytes: 4096}
	return &notary{rules: must(chain.NewRules(p)), seed: bytes.Repeat([]byte{key}, 32)}
}

func (n *notary) Address() chain.Address { return chain.AddressOf(ed25519.NewKeyFromSeed(n.seed)[32:]) }

func (n *notary) Rules(context.Context) (*chain.Rules, error) { return n.rules, nil }

func (n *notary) RecordOnce(_ context.Context, data string) (*chain.Receipt, error) {
	if n.away.Load() {
		return nil, client.ErrUndecided
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.Contains(n.records, data) {
		n.records = append(n.records, data)
	}
	blocks, state := []*chain.Block{n.rules.Genesis()}, n.rules.GenesisState()
	for i, txs := range [][]*chain.Transaction{{n.rules.Sign(chain.Transaction{Data: data}, n.seed)}, nil} {
		h := state.NextHeader(n.Address(), "", uint64(i+1))
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Hash = h.ComputeHash()
		blocks, state = append(blocks, chain.NewBlock(h, txs)), state.Extend(&h)
	}
	return chain.NewReceipt(blocks[1], 0, blocks[2].Header, must(merkle.EntryProof([][]byte{blocks[0].Hash[:], blocks[1].Hash[:]}, 1)))
}

// verify trusts the last block of the receipt, and returns the result with the differences.
func verify(t *testing.T, receiptFile, path string) string {
	v := must(archive.Verify(t.Context(), receiptFile, path, archive.VerifyOptions{VerifyReceipt: func(raw []byte, o record.Options) (record.Verdict, error) {
		o.Trust = &must(record.ParseReceipt(raw)).Tip.Hash
		return record.Verify(raw, o), nil
	}}))
	text := string(v.Result)
	for d := range v.Differences() {
		text += fmt.Sprintf(", %s %s%.0d", d.Change, d.Path, d.Line)
	}
	return text
}

func want[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("want %v, got %v", want, got)
	}
}

func wantError(t *testing.T, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Errorf("want the error %v, got %v", target, err)
	}
}

func write(t *testing.T, dir string, files map[string]string) string {
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Skipf("this file system cannot have %q: %v", name, err)
		}
	}
	return dir
}

func TestArchiveNamesEachChangeWhateverTheUnicodeForm(t *testing.T) {
	files := map[string]string{"a.b": "", "a/b": "1", "a0": "2", "e\u0301/e\u0301": "3", "f": strings.Repeat("large", 100_000)}
	for i := range 300 {
		files[fmt.Sprint("many/", i)] = ""
	}
	dir := write(t, t.TempDir(), files)
	receipt := filepath.Join(dir, "a", "receipt.jsonl")
	want(t, must(archive.Record(t.Context(), newNotary("a", 1), dir, receipt, archive.Options{})).Items, 305)
	want(t, verify(t, receipt, dir), "VALID")
	wantError(t, os.RemoveAll(filepath.Join(dir, "e\u0301")), nil)
	want(t, verify(t, receipt, write(t, dir, map[string]string{"\u00e9/\u00e9": "3"})), "VALID")
	wantError(t, os.Remove(filepath.Join(dir, "many", "299")), nil)
	write(t, dir, map[string]string{"f": files["f"][1:] + "!", "receipt.jsonl": "", "a/receipt.jsonl.lp2p-partial": ""})
	want(t, verify(t, receipt, dir), "NOT VALID, new a/receipt.jsonl.lp2p-partial, changed f, missing many/299, new receipt.jsonl")
}

func TestCopyOfADirectoryMayHaveOneExactCopyOfTheReceiptFile(t *testing.T) {
	dir, copied := write(t, t.TempDir(), map[string]string{"a": "1"}), t.TempDir()
	receipt, n := filepath.Join(dir, "r"), newNotary("a", 1)
	must(archive.Record(t.Context(), n, dir, receipt, archive.Options{}))
	text := string(must(os.ReadFile(receipt)))
	wantError(t, os.CopyFS(copied, os.DirFS(dir)), nil)
	want(t, verify(t, receipt, copied), "VALID")
	must(archive.Record(t.Context(), n, copied, receipt, archive.Options{}))
	want(t, verify(t, receipt, write(t, dir, map[string]string{"b": text})), "NOT VALID, new b")
	want(t, verify(t, receipt, write(t, copied, map[string]string{"s": text})), "NOT VALID, new s")
	wantError(t, os.Remove(filepath.Join(copied, "s")), nil)
	want(t, verify(t, receipt, write(t, copied, map[string]string{"r": "!" + text[1:]})), "NOT VALID, new r")
	wantError(t, os.Remove(filepath.Join(copied, "r")), nil)
	want(t, verify(t, receipt, write(t, copied, map[string]string{"a": text})), "NOT VALID, missing a")
}

func TestNamesWithOneNormalFormStayApart(t *testing.T) {
	files := map[string]string{"\u00e9/x": "1", "e\u0301/x": "2", "\u00f6": "3", "o\u0308/x": "4"}
	dir, receipt := t.TempDir(), filepath.Join(t.TempDir(), "r")
	if len(must(os.ReadDir(write(t, dir, files)))) != 4 {
		t.Skip("this file system normalizes names")
	}
	must(archive.Record(t.Context(), newNotary("a", 1), dir, receipt, archive.Options{}))
	want(t, verify(t, receipt, dir), "VALID")
	for name := range maps.Keys(files) {
		proof := write(t, t.TempDir(), map[string]string{"p": string(must(archive.Extract(t.Context(), receipt, name)))})
		want(t, verify(t, filepath.Join(proof, "p"), filepath.Join(dir, name)), "VALID")
	}
	want(t, verify(t, receipt, write(t, dir, map[string]string{"e\u0301/x": "1"})), "NOT VALID, changed e\u0301/x")
}

func TestLinksAndBadNamesAreLeftOutAndNamed(t *testing.T) {
	dir, receipt := write(t, t.TempDir(), map[string]string{"a": "1", "bad\xff": "2"}), filepath.Join(t.TempDir(), "r")
	if err := os.Symlink(t.TempDir(), filepath.Join(dir, "link")); err != nil || must(os.ReadDir(dir))[1].Name() != "bad\xff" {
		t.Skipf("this system has no links, or no such names: %v", err)
	}
	var left []string
	result, err := archive.Record(t.Context(), newNotary("a", 1), dir, receipt, archive.Options{LeftOut: func(path string, _ error) { left = append(left, filepath.Base(path)) }})
	wantError(t, err, archive.ErrIncomplete)
	want(t, fmt.Sprint(result.Items, left), "1 [bad\xff link]")
	want(t, verify(t, receipt, dir), "NOT PROVED YET, unreadable bad\xff")
}

func TestRepeatedRecordSendsTheSameRoot(t *testing.T) {
	dir, out, n := write(t, t.TempDir(), map[string]string{"a": "1"}), write(t, t.TempDir(), map[string]string{"r.lp2p-partial": "of a killed call"}), newNotary("a", 1)
	receipt := filepath.Join(out, "r")
	again := func(s archive.Sender) error {
		_, err := archive.Record(t.Context(), s, dir, receipt, archive.Options{})
		return err
	}
	n.away.Store(true)
	wantError(t, again(n), client.ErrUndecided)
	n.away.Store(false)
	wantError(t, again(newNotary("a", 2)), archive.ErrExists)
	write(t, dir, map[string]string{"a": "2"})
	wantError(t, again(n), archive.ErrExists) // but it finishes the first record
	write(t, dir, map[string]string{"a": "1"})
	whole := must(os.ReadFile(receipt))
	wantError(t, again(newNotary("b", 1)), archive.ErrExists)
	for _, size := range []int{len(whole), len(whole) - 1, len(whole) - 100} {
		wantError(t, os.Truncate(receipt, int64(size)), nil)
		wantError(t, again(n), nil)
		want(t, string(must(os.ReadFile(receipt))), string(whole))
	}
	want(t, len(n.records), 1)
	want(t, len(must(os.ReadDir(out))), 1)
}

func TestEraseChangesAllOrNothing(t *testing.T) {
	dir, receipt := write(t, t.TempDir(), map[string]string{"public": "1", "sub/secret": "2", "z": "3"}), filepath.Join(t.TempDir(), "r")
	must(archive.Record(t.Context(), newNotary("a", 1), dir, receipt, archive.Options{}))
	wantError(t, os.Chmod(receipt, 0o600), nil)
	before, mode := must(os.ReadFile(receipt)), must(os.Stat(receipt)).Mode()
	wantError(t, archive.Erase(t.Context(), receipt, "public", "other"), archive.ErrNoItem)
	want(t, string(must(os.ReadFile(receipt))), string(before))
	proof := must(archive.Extract(t.Context(), receipt, "z"))
	wantError(t, errors.Join(archive.Erase(t.Context(), receipt, `.\sub\secret`), os.RemoveAll(filepath.Join(dir, "sub"))), nil)
	want(t, bytes.Contains(append(must(os.ReadFile(receipt)), proof...), []byte("secret")), false)
	want(t, string(must(archive.Extract(t.Context(), receipt, "z"))), string(proof))
	want(t, must(os.Stat(receipt)).Mode(), mode)
	want(t, verify(t, receipt, dir), "VALID")
}

func TestLogMakesABatchABlockAndFewInAnOutage(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n, receipt, log, delays := newNotary("a", 1), filepath.Join(dir, "r"), "", 0
		lines, program := io.Pipe()
		go func() {
			defer program.Close()
			for second := range 50 {
				if n.away.Store(second >= 10); second == 45 {
					wantError(t, archive.Erase(t.Context(), receipt, "1"), archive.ErrBusy)
					want(t, len(n.records), 4)
					want(t, verify(t, receipt, filepath.Join(write(t, dir, map[string]string{"log": log}), "log")), "NOT PROVED YET")
				}
				log += fmt.Sprintln(second)
				fmt.Fprintln(program, second)
				<-time.After(time.Second - time.Microsecond)
			}
		}()
		result, err := archive.RecordLines(t.Context(), n, lines, receipt, archive.Options{Delay: func(error) { delays++ }})
		wantError(t, err, client.ErrUndecided)
		want(t, result.Items == 50 && delays > 0, true)
		n.away.Store(false)
		want(t, must(archive.RecordLines(t.Context(), n, strings.NewReader(""), receipt, archive.Options{})).Items, 50)
		want(t, len(n.records), 4+8+1)
		want(t, verify(t, receipt, filepath.Join(write(t, dir, map[string]string{"log": log}), "log")), "VALID")
	})
}

func TestLogContinuesAFileThatWasCutOrSavedAgain(t *testing.T) {
	const first = "\xff not UTF-8\r\n\n\x00\"\n"
	dir, n := t.TempDir(), newNotary("a", 1)
	receipt, log := filepath.Join(dir, "r"), filepath.Join(write(t, dir, map[string]string{"log": first + "next\n"}), "log")
	must(archive.RecordLines(t.Context(), n, strings.NewReader(first), receipt, archive.Options{}))
	whole := string(must(os.ReadFile(receipt)))
	resaved := "\uFEFF" + strings.ReplaceAll(whole, "\n", "\r\n")
	inUTF16 := must(binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(resaved))))
	for _, text := range []string{whole, whole[:len(whole)-1], whole[:len(whole)-50], whole[:200], whole + "\x00\x00", resaved, string(inUTF16)} {
		write(t, dir, map[string]string{"r": text})
		want(t, must(archive.RecordLog(t.Context(), n, log, receipt, archive.Options{})).Items, 4)
		want(t, verify(t, receipt, log), "VALID")
	}
	damaged := strings.Replace(whole, `"line":""`, `"line":"x"`, 1)
	write(t, dir, map[string]string{"r": damaged})
	_, err := archive.RecordLines(t.Context(), n, strings.NewReader("more\n"), receipt, archive.Options{})
	want(t, strings.Contains(fmt.Sprint(err), "damaged in line 3"), true)
	want(t, string(must(os.ReadFile(receipt))), damaged)
}

func TestReceiptThatIsAppendedToARunningLogDoesNoHarm(t *testing.T) {
	dir := write(t, t.TempDir(), map[string]string{"log": "0\n1\n2\n3\n"})
	synctest.Test(t, func(t *testing.T) {
		n, receipt := newNotary("a", 1), filepath.Join(dir, "r")
		for _, numbers := range [][]int{{0, 1}, {2, 3}} { // it creates the file, and then continues it
			lines, program := io.Pipe()
			go func() {
				defer program.Close()
				for _, number := range numbers {
					fmt.Fprintln(program, number)
					<-time.After(5 * time.Second)
					n.mu.Lock()
					first := n.records[0]
					n.mu.Unlock()
					f := must(os.OpenFile(receipt, os.O_WRONLY|os.O_APPEND, 0))
					must(fmt.Fprintf(f, "%s\n", must(n.RecordOnce(t.Context(), first)).Canonical()))
					wantError(t, f.Close(), nil)
				}
			}()
			_, err := archive.RecordLines(t.Context(), n, lines, receipt, archive.Options{})
			wantError(t, err, nil)
		}
		want(t, verify(t, receipt, filepath.Join(dir, "log")), "VALID")
	})
}

func TestLogInUTF16IsRecordedAsItsText(t *testing.T) {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		const text = "\uFEFFone\r\n\u010a two\r\n"
		encode := func(s string) string { return string(must(binary.Append(nil, order, utf16.Encode([]rune(s))))) }
		// The unfinished line has the bytes of a line end across two characters.
		dir, n := write(t, t.TempDir(), map[string]string{"log": encode(text+"3\n\u0a05\u0100\u0a05") + "x"}), newNotary("a", 1)
		receipt, log := filepath.Join(dir, "r"), filepath.Join(dir, "log")
		want(t, must(archive.RecordLines(t.Context(), n, strings.NewReader(encode(text)), receipt, archive.Options{})).Items, 2)
		want(t, must(archive.RecordLog(t.Context(), n, log, receipt, archive.Options{})).Items, 3)
		write(t, dir, map[string]string{"log": encode(text + "3\n"), "proof": string(must(archive.Extract(t.Context(), receipt, "2")))})
		want(t, verify(t, receipt, log), "VALID")
		want(t, verify(t, filepath.Join(dir, "proof"), log), "VALID")
		wantError(t, archive.Erase(t.Context(), receipt, "1"), nil)
		want(t, verify(t, receipt, log), "VALID")
	}
}

// stalled is a node whose chain decides nothing.
type stalled struct{ *notary }

func (stalled) RecordOnce(ctx context.Context, _ string) (*chain.Receipt, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestLogReportsAChainThatStandsStill(t *testing.T) {
	receipt := filepath.Join(t.TempDir(), "r")
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancelCause(t.Context())
		result, err := archive.RecordLines(ctx, stalled{newNotary("a", 1)}, strings.NewReader("line"), receipt, archive.Options{Delay: stop})
		want(t, result.Items == 1 && strings.Contains(fmt.Sprint(err), "no batch has received its receipt"), true)
	})
}
