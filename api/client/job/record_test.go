package job

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// noter is a Sender that only notes its transactions. The jobs that get it have no node, so a request
// of their own would panic.
type noter struct {
	Sender
	data []string
	once bool
}

func (*noter) Rules(context.Context) (*chain.Rules, error) {
	return &chain.Rules{Params: chain.Params{MaxDataBytes: 200}}, nil
}

func (n *noter) Send(_ context.Context, o client.SendOptions, txs ...chain.Transaction) (all []client.Sent, _ error) {
	for _, t := range txs {
		n.data, n.once = append(n.data, t.Data), o.Once
		all = append(all, client.Sent{State: client.SendPending, Transaction: chain.NewTransaction(t)})
	}
	return all, nil
}

func writeFiles(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	for name, content := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestEachKindOfContentHasItsData(t *testing.T) {
	writeFiles(t, map[string]string{"d/hi.txt": "hi\n", "bytes": "\xff\x00", "nothing": "", "cafe\u0301": "hi\n"})
	const hi = `"sha256":"98ea6e4f216f2fb4b69fff9b3a44842c38686ca685f3f55dc48c5d3fb1107be4","size":3`
	for _, row := range []struct {
		RecordOptions
		once bool
		want string
	}{
		{RecordOptions{Text: "hi"}, false, "hi"},
		{RecordOptions{Text: "hi", Subject: " s "}, false, `{"subject":"s","text":"hi","type":"lp2p.subject"}`},
		{RecordOptions{Path: "d/hi.txt"}, true, `{"name":"hi.txt",` + hi + `}`},
		{RecordOptions{Path: "d"}, true, `{"name":"hi.txt",` + hi + `}`},
		{RecordOptions{Path: "d/hi.txt", Embed: true}, true, `{"name":"hi.txt",` + hi + `,"text":"hi\n"}`},
		{RecordOptions{Path: "cafe\u0301", Again: true}, false, "{\"name\":\"caf\u00e9\"," + hi + `}`},
		{RecordOptions{Stream: strings.NewReader("hi\n")}, false, `{"name":"stdin",` + hi + `}`},
		{RecordOptions{Stream: strings.NewReader("hi\n"), Path: "named"}, false, `{"name":"named",` + hi + `}`},
		{RecordOptions{Path: "bytes", Embed: true}, true, `{"base64":"/wA=","name":"bytes","sha256":"ea5dbf9596d187e9500f23e9a680109475341cf4e81f7e043f7d97152c10772f","size":2}`},
		{RecordOptions{Path: "nothing", Embed: true}, true, `{"name":"nothing","sha256":"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855","size":0}`},
	} {
		s := &noter{}
		if _, err := Record(t.Context(), nil, s, row.RecordOptions); err != nil || len(s.data) != 1 || s.data[0] != row.want || s.once != row.once {
			t.Errorf("%+v: got %+v, %v", row, s, err)
		}
	}
}

func TestFailuresHaveCodesAndSendNothing(t *testing.T) {
	writeFiles(t, map[string]string{"a": "1", "huge": "", "hidden/.a": "1", "large/a": strings.Repeat("x", 200)})
	if err := errors.Join(os.Truncate("huge", record.MaxEmbedBytes+1), os.Mkdir("empty", 0o700)); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		RecordOptions
		code, leftOut Code
	}{
		{RecordOptions{}, CodeOptions, ""},
		{RecordOptions{Text: "a", Path: "a"}, CodeOptions, ""},
		{RecordOptions{Text: "\xff"}, CodeOptions, ""},
		{RecordOptions{Text: "a", Subject: "\x01"}, CodeOptions, ""},
		{RecordOptions{Path: "empty", Subject: "s"}, CodeOptions, ""},
		{RecordOptions{Path: "a", Receipts: "r"}, CodeOptions, ""},
		{RecordOptions{Paths: []string{"a", "huge"}, Receipt: "r"}, CodeOptions, ""},
		{RecordOptions{Paths: []string{"a", "none"}}, CodeUnreadable, ""},
		{RecordOptions{Path: "a", Lines: true}, CodeOptions, ""},
		{RecordOptions{Path: "none"}, CodeUnreadable, ""},
		{RecordOptions{Path: "huge", Embed: true}, CodeCannotEmbed, ""},
		{RecordOptions{Path: "a", Receipt: "a"}, CodeReceiptFile, ""},
		{RecordOptions{Path: "a", Receipt: "none/r"}, CodeReceiptFile, ""},
		{RecordOptions{Path: "empty"}, CodeEmpty, ""},
		{RecordOptions{Path: "hidden", Embed: true}, CodeEmpty, CodeHidden},
		{RecordOptions{Path: "large", Embed: true}, CodeIncomplete, CodeTooLarge},
	} {
		s, leftOut := &noter{}, Code("")
		row.LeftOut = func(_ string, why error) { leftOut += codeOf(why) }
		_, err := Record(t.Context(), nil, s, row.RecordOptions)
		if codeOf(err) != row.code || leftOut != row.leftOut || len(s.data) > 0 || strings.Contains(err.Error(), "--") {
			t.Errorf("%+v: got code %q of %v, left out %q, sent %q", row, codeOf(err), err, leftOut, s.data)
		}
	}
}

// touching is a context that changes a file whenever a reader asks whether to go on.
type touching struct {
	context.Context
	path    string
	touches atomic.Int64
}

func (c *touching) Err() error {
	return os.Chtimes(c.path, time.Time{}, time.Unix(10*c.touches.Add(1), 0))
}

func TestFileThatChangesWhileItIsReadIsNotRecorded(t *testing.T) {
	writeFiles(t, map[string]string{"d/f": "1"})
	open, err := os.Open("d/f")
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	for _, o := range []RecordOptions{{Path: "d/f"}, {Path: "d/f", Embed: true}, {Stream: open}, {Path: "d"}, {Path: "d", Embed: true}} {
		s, leftOut := &noter{}, error(nil)
		o.LeftOut = func(_ string, why error) { leftOut = why }
		_, err := Record(&touching{Context: t.Context(), path: "d/f"}, nil, s, o)
		if err == nil || codeOf(cmp.Or(leftOut, err)) != CodeChanged || len(s.data) > 0 {
			t.Errorf("%+v: got %v, left out %v, sent %q", o, err, leftOut, s.data)
		}
	}
}

func TestOutboxIsInTheDataDirectoryOfTheCommand(t *testing.T) {
	given, variable, home := t.TempDir(), t.TempDir(), t.TempDir()
	t.Setenv("XDG_DATA_HOME", home)
	for _, row := range [][3]string{{given, variable, given}, {"", variable, variable}, {"", "", filepath.Join(home, "lp2pnode")}} {
		t.Setenv("LP2P_DATA_DIR", row[1])
		if dir, err := OutboxDir(row[0]); err != nil || filepath.Dir(dir) != row[2] {
			t.Errorf("%q: got %s, %v", row, dir, err)
		}
	}
}
