package archive_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf16"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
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

func TestArchiveNamesEachChangeWhateverTheUnicodeForm(t *testing.T) {
	files := map[string]string{"a.b": "", "a/b": "1", "a0": "2", "e\u0301/e\u0301": "3", "f": strings.Repeat("large", 100_000)}
	for i := range 300 {
		files[fmt.Sprint("many/", i)] = ""
	}
	dir := logtest.Write(t, t.TempDir(), files)
	receipt := filepath.Join(dir, "a", "receipt.jsonl")
	want(t, must(archive.Record(t.Context(), logtest.NewNotary("a", 1), dir, receipt, archive.Options{})).Items, 305)
	want(t, logtest.Verify(t, receipt, dir), "VALID")
	wantError(t, os.RemoveAll(filepath.Join(dir, "e\u0301")), nil)
	want(t, logtest.Verify(t, receipt, logtest.Write(t, dir, map[string]string{"\u00e9/\u00e9": "3"})), "VALID")
	wantError(t, os.Remove(filepath.Join(dir, "many", "299")), nil)
	logtest.Write(t, dir, map[string]string{"f": files["f"][1:] + "!", "receipt.jsonl": "", "a/receipt.jsonl.lp2p-partial": ""})
	want(t, logtest.Verify(t, receipt, dir), "NOT VALID, new a/receipt.jsonl.lp2p-partial, changed f, missing many/299, new receipt.jsonl")
}

func TestCopyOfADirectoryMayHaveOneExactCopyOfTheReceiptFile(t *testing.T) {
	dir, copied := logtest.Write(t, t.TempDir(), map[string]string{"a": "1"}), t.TempDir()
	receipt, n := filepath.Join(dir, "r"), logtest.NewNotary("a", 1)
	must(archive.Record(t.Context(), n, dir, receipt, archive.Options{}))
	text := string(must(os.ReadFile(receipt)))
	wantError(t, os.CopyFS(copied, os.DirFS(dir)), nil)
	want(t, logtest.Verify(t, receipt, copied), "VALID")
	must(archive.Record(t.Context(), n, copied, receipt, archive.Options{}))
	want(t, logtest.Verify(t, receipt, logtest.Write(t, dir, map[string]string{"b": text})), "NOT VALID, new b")
	want(t, logtest.Verify(t, receipt, logtest.Write(t, copied, map[string]string{"s": text})), "NOT VALID, new s")
	wantError(t, os.Remove(filepath.Join(copied, "s")), nil)
	want(t, logtest.Verify(t, receipt, logtest.Write(t, copied, map[string]string{"r": "!" + text[1:]})), "NOT VALID, new r")
	wantError(t, os.Remove(filepath.Join(copied, "r")), nil)
	want(t, logtest.Verify(t, receipt, logtest.Write(t, copied, map[string]string{"a": text})), "NOT VALID, missing a")
}

func TestNamesWithOneNormalFormStayApart(t *testing.T) {
	files := map[string]string{"\u00e9/x": "1", "e\u0301/x": "2", "\u00f6": "3", "o\u0308/x": "4"}
	dir, receipt := t.TempDir(), filepath.Join(t.TempDir(), "r")
	if len(must(os.ReadDir(logtest.Write(t, dir, files)))) != 4 {
		t.Skip("this file system normalizes names")
	}
	must(archive.Record(t.Context(), logtest.NewNotary("a", 1), dir, receipt, archive.Options{}))
	want(t, logtest.Verify(t, receipt, dir), "VALID")
	for name := range maps.Keys(files) {
		proof := logtest.Write(t, t.TempDir(), map[string]string{"p": string(must(archive.Extract(t.Context(), receipt, name)))})
		want(t, logtest.Verify(t, filepath.Join(proof, "p"), filepath.Join(dir, name)), "VALID")
	}
	want(t, logtest.Verify(t, receipt, logtest.Write(t, dir, map[string]string{"e\u0301/x": "1"})), "NOT VALID, changed e\u0301/x")
}

func TestLinksAndBadNamesAreLeftOutAndNamed(t *testing.T) {
	dir, receipt := logtest.Write(t, t.TempDir(), map[string]string{"a": "1", "bad\xff": "2"}), filepath.Join(t.TempDir(), "r")
	if err := os.Symlink(t.TempDir(), filepath.Join(dir, "link")); err != nil || must(os.ReadDir(dir))[1].Name() != "bad\xff" {
		t.Skipf("this system has no links, or no such names: %v", err)
	}
	var left []string
	result, err := archive.Record(t.Context(), logtest.NewNotary("a", 1), dir, receipt, archive.Options{LeftOut: func(path string, _ error) { left = append(left, filepath.Base(path)) }})
	wantError(t, err, archive.ErrIncomplete)
	want(t, fmt.Sprint(result.Items, left), "1 [bad\xff link]")
	want(t, logtest.Verify(t, receipt, dir), "NOT PROVED YET, unreadable bad\xff")
}

func TestRepeatedRecordSendsTheSameRoot(t *testing.T) {
	dir, out, n := logtest.Write(t, t.TempDir(), map[string]string{"a": "1"}), logtest.Write(t, t.TempDir(), map[string]string{"r.lp2p-partial": "of a killed call"}), logtest.NewNotary("a", 1)
	receipt := filepath.Join(out, "r")
	again := func(s archive.Sender) error {
		_, err := archive.Record(t.Context(), s, dir, receipt, archive.Options{})
		return err
	}
	n.Away.Store(true)
	wantError(t, again(n), client.ErrUndecided)
	n.Away.Store(false)
	wantError(t, again(logtest.NewNotary("a", 2)), archive.ErrExists)
	logtest.Write(t, dir, map[string]string{"a": "2"})
	wantError(t, again(n), archive.ErrExists) // but it finishes the first record
	logtest.Write(t, dir, map[string]string{"a": "1"})
	whole := must(os.ReadFile(receipt))
	wantError(t, again(logtest.NewNotary("b", 1)), archive.ErrExists)
	for _, size := range []int{len(whole), len(whole) - 1, len(whole) - 100} {
		wantError(t, os.Truncate(receipt, int64(size)), nil)
		wantError(t, again(n), nil)
		want(t, string(must(os.ReadFile(receipt))), string(whole))
	}
	want(t, len(n.Records), 1)
	want(t, len(must(os.ReadDir(out))), 1)
}

func TestEraseChangesAllOrNothing(t *testing.T) {
	dir, receipt := logtest.Write(t, t.TempDir(), map[string]string{"public": "1", "sub/secret": "2", "z": "3"}), filepath.Join(t.TempDir(), "r")
	must(archive.Record(t.Context(), logtest.NewNotary("a", 1), dir, receipt, archive.Options{}))
	wantError(t, os.Chmod(receipt, 0o600), nil)
	before, mode := must(os.ReadFile(receipt)), must(os.Stat(receipt)).Mode()
	wantError(t, archive.Erase(t.Context(), receipt, "public", "other"), archive.ErrNoItem)
	want(t, string(must(os.ReadFile(receipt))), string(before))
	proof := must(archive.Extract(t.Context(), receipt, "z"))
	wantError(t, errors.Join(archive.Erase(t.Context(), receipt, `.\sub\secret`), os.RemoveAll(filepath.Join(dir, "sub"))), nil)
	want(t, bytes.Contains(append(must(os.ReadFile(receipt)), proof...), []byte("secret")), false)
	want(t, string(must(archive.Extract(t.Context(), receipt, "z"))), string(proof))
	want(t, must(os.Stat(receipt)).Mode(), mode)
	want(t, logtest.Verify(t, receipt, dir, record.CodeErased), "VALID")
}

func TestLogMakesABatchABlockAndFewInAnOutage(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n, receipt, log, delays := logtest.NewNotary("a", 1), filepath.Join(dir, "r"), "", 0
		lines, program := io.Pipe()
		go func() {
			defer program.Close()
			for second := range 50 {
				if n.Away.Store(second >= 10); second == 45 {
					wantError(t, archive.Erase(t.Context(), receipt, "1"), archive.ErrBusy)
					want(t, len(n.Records), 4)
					want(t, logtest.Verify(t, receipt, filepath.Join(logtest.Write(t, dir, map[string]string{"log": log}), "log")), "NOT PROVED YET")
				}
				log += fmt.Sprintln(second)
				fmt.Fprintln(program, second)
				<-time.After(time.Second - time.Microsecond)
			}
		}()
		result, err := archive.RecordLines(t.Context(), n, lines, receipt, archive.Options{Delay: func(error) { delays++ }})
		wantError(t, err, client.ErrUndecided)
		want(t, result.Items == 50 && delays > 0, true)
		n.Away.Store(false)
		want(t, must(archive.RecordLines(t.Context(), n, strings.NewReader(""), receipt, archive.Options{})).Items, 50)
		want(t, len(n.Records), 4+8+1)
		want(t, logtest.Verify(t, receipt, filepath.Join(logtest.Write(t, dir, map[string]string{"log": log}), "log")), "VALID")
	})
}

func TestLogContinuesAFileThatWasCutOrSavedAgain(t *testing.T) {
	const first = "\xff not UTF-8\r\n\n\x00\"\n"
	dir, n := t.TempDir(), logtest.NewNotary("a", 1)
	receipt, log := filepath.Join(dir, "r"), filepath.Join(logtest.Write(t, dir, map[string]string{"log": first + "next\n"}), "log")
	must(archive.RecordLines(t.Context(), n, strings.NewReader(first), receipt, archive.Options{}))
	whole := string(must(os.ReadFile(receipt)))
	resaved := "\uFEFF" + strings.ReplaceAll(whole, "\n", "\r\n")
	inUTF16 := must(binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(resaved))))
	for _, text := range []string{whole, whole[:len(whole)-1], whole[:len(whole)-50], whole[:200], whole + "\x00\x00", resaved, string(inUTF16)} {
		logtest.Write(t, dir, map[string]string{"r": text})
		want(t, must(archive.RecordLog(t.Context(), n, log, receipt, archive.Options{})).Items, 4)
		want(t, logtest.Verify(t, receipt, log), "VALID")
	}
	damaged := strings.Replace(whole, `"line":""`, `"line":"x"`, 1)
	logtest.Write(t, dir, map[string]string{"r": damaged})
	_, err := archive.RecordLines(t.Context(), n, strings.NewReader("more\n"), receipt, archive.Options{})
	want(t, strings.Contains(fmt.Sprint(err), "damaged in line 3"), true)
	want(t, string(must(os.ReadFile(receipt))), damaged)
}

func TestReceiptThatIsAppendedToARunningLogDoesNoHarm(t *testing.T) {
	dir := logtest.Write(t, t.TempDir(), map[string]string{"log": "0\n1\n2\n3\n"})
	synctest.Test(t, func(t *testing.T) {
		n, receipt := logtest.NewNotary("a", 1), filepath.Join(dir, "r")
		for _, numbers := range [][]int{{0, 1}, {2, 3}} { // it creates the file, and then continues it
			lines, program := io.Pipe()
			go func() {
				defer program.Close()
				for _, number := range numbers {
					fmt.Fprintln(program, number)
					<-time.After(5 * time.Second)
					n.Mu.Lock()
					first := n.Records[0]
					n.Mu.Unlock()
					f := must(os.OpenFile(receipt, os.O_WRONLY|os.O_APPEND, 0))
					must(fmt.Fprintf(f, "%s\n", must(n.RecordOnce(t.Context(), first)).Canonical()))
					wantError(t, f.Close(), nil)
				}
			}()
			_, err := archive.RecordLines(t.Context(), n, lines, receipt, archive.Options{})
			wantError(t, err, nil)
		}
		want(t, logtest.Verify(t, receipt, filepath.Join(dir, "log")), "VALID")
	})
}

func TestLogInUTF16IsRecordedAsItsText(t *testing.T) {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		const text = "\uFEFFone\r\n\u010a two\r\n"
		encode := func(s string) string { return string(must(binary.Append(nil, order, utf16.Encode([]rune(s))))) }
		// The unfinished line has the bytes of a line end across two characters.
		dir, n := logtest.Write(t, t.TempDir(), map[string]string{"log": encode(text+"3\n\u0a05\u0100\u0a05") + "x"}), logtest.NewNotary("a", 1)
		receipt, log := filepath.Join(dir, "r"), filepath.Join(dir, "log")
		want(t, must(archive.RecordLines(t.Context(), n, strings.NewReader(encode(text)), receipt, archive.Options{})).Items, 2)
		want(t, must(archive.RecordLog(t.Context(), n, log, receipt, archive.Options{})).Items, 3)
		logtest.Write(t, dir, map[string]string{"log": encode(text + "3\n"), "proof": string(must(archive.Extract(t.Context(), receipt, "2")))})
		want(t, logtest.Verify(t, receipt, log), "VALID")
		want(t, logtest.Verify(t, filepath.Join(dir, "proof"), log), "VALID")
		wantError(t, archive.Erase(t.Context(), receipt, "1"), nil)
		want(t, logtest.Verify(t, receipt, log, record.CodeErased), "VALID")
	}
}

// stalled is a node whose chain decides nothing.
type stalled struct{ *logtest.Notary }

func (stalled) RecordOnce(ctx context.Context, _ string) (*chain.Receipt, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestLogReportsAChainThatStandsStill(t *testing.T) {
	receipt := filepath.Join(t.TempDir(), "r")
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancelCause(t.Context())
		result, err := archive.RecordLines(ctx, stalled{logtest.NewNotary("a", 1)}, strings.NewReader("line"), receipt, archive.Options{Delay: stop})
		want(t, result.Items == 1 && strings.Contains(fmt.Sprint(err), "no batch has received its receipt"), true)
	})
}
