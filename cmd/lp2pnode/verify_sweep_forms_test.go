package main

import (
	"bytes"
	"compress/gzip"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
)

// sweepCase is one form of record in one state. It has its own directory, key and name.
type sweepCase struct {
	*verifyTrial
	form  sweepForm
	state sweepState

	dir, key, name string
	receipt        string // the path of the receipt, in dir
	path, text     string // what the user compares with it
	whole          string // the receipt file from which an item is extracted
	earlier        string // the text of a log's receipt file after its first batch
}

func (c *sweepCase) at(name string) string { return filepath.Join(c.dir, name) }

func (c *sweepCase) do(stdin string, args ...string) []byte {
	c.t.Helper()
	return c.run(stdin, append(args, "--key", c.key)...)
}

func (c *sweepCase) check(err error) {
	if c.t.Helper(); err != nil {
		c.t.Fatal(err)
	}
}

// sweepForm is a way to record something, and what the verdict on it always has to say.
type sweepForm struct {
	name   string
	family string // "file", "text", "archive", "item", "log", "line" or "stamp"
	kinds  string // the constants of recordkind and receiptfile that it covers
	record func(*sweepCase)
	always []record.Code
}

const firstLines, lastLine = "start\npay 50\n", "pay 100"

const longerLine = "proof of a line that was recorded twice"

var sweepForms = []sweepForm{
	{"file", "file", "File Single", func(c *sweepCase) { c.recordFile("", c.at("report.txt")) }, nil},
	{"piped file", "file", "Stream", func(c *sweepCase) { c.recordFile("the report", "-"); c.rename("stdin") }, nil},
	{"text", "text", "Text", func(c *sweepCase) {
		c.text = "agreed " + c.name
		c.do("", "record", "--text", c.text, "--subject", c.name, "--receipt", c.receipt)
	}, nil},
	{"archive", "archive", "Archive", func(c *sweepCase) { c.recordTree("--receipt", c.receipt) }, nil},
	{"versions", "archive", "Versions", func(c *sweepCase) {
		c.recordTree("--receipts", c.at("versions"))
		files, err := filepath.Glob(c.at("versions/*.jsonl"))
		c.check(err)
		c.receipt = files[0]
	}, nil},
	{"proof of a file", "item", "Item", func(c *sweepCase) {
		c.recordTree("--receipt", c.receipt)
		c.extract("a.txt")
		c.path = filepath.Join(c.path, "a.txt")
	}, nil},
	{"log", "log", "Log", func(c *sweepCase) { c.recordLog(lastLine + "\n") }, nil},
	{"torn log", "log", "", func(c *sweepCase) { c.recordLog(lastLine) }, nil},
	{"compressed log", "log", "", func(c *sweepCase) { c.recordLog(lastLine + "\n") }, nil},
	{"restarted log", "log", "", (*sweepCase).recordRestarted, []record.Code{record.CodeLogRestarted}},
	{"proof of a line", "line", "", func(c *sweepCase) { c.recordLog(lastLine + "\n"); c.extract("3") }, nil},
	{longerLine, "line", "", func(c *sweepCase) {
		c.recordLog(lastLine[:5])
		c.do(lastLine[5:]+"\n", "record", "--lines", "--receipt", c.receipt)
		write(c.t, c.path, firstLines+lastLine+"\n")
		c.extract("3")
	}, nil},
	{"followed log", "log", "", func(c *sweepCase) { c.followLog(false) }, nil},
	{"followed log after a rotation", "log", "", func(c *sweepCase) { c.followLog(true) }, nil},
	{"time-stamp", "stamp", "TimeStamp", func(c *sweepCase) { c.stamp(0, bytes.Clone) }, nil},
	{"time-stamp in PEM", "stamp", "", func(c *sweepCase) {
		c.stamp(0, func(der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: "TIME STAMP", Bytes: der}) })
	}, nil},
	{"time-stamp in base64", "stamp", "", func(c *sweepCase) {
		c.stamp(0, func(der []byte) []byte { return base64.StdEncoding.AppendEncode(nil, der) })
	}, nil},
	{"padded time-stamp", "stamp", "", func(c *sweepCase) {
		c.stamp(0, func(der []byte) []byte { return append(der, make([]byte, 999)...) })
	}, nil},
	{"time-stamp that is dated back", "stamp", "", func(c *sweepCase) { c.stamp(-time.Hour, bytes.Clone) }, []record.Code{record.CodeDatedBack}},
}

func (c *sweepCase) recordFile(stdin, argument string) {
	c.path = c.at("report.txt")
	write(c.t, c.path, "the report")
	c.do(stdin, "record", argument, "--subject", c.name, "--receipt", c.receipt)
}

func (c *sweepCase) rename(name string) {
	c.check(os.Rename(c.path, c.at(name)))
	c.path = c.at(name)
}

func (c *sweepCase) recordTree(args ...string) {
	c.path = c.at("papers")
	c.check(os.Mkdir(c.path, 0o700))
	write(c.t, c.at("papers/a.txt"), "a")
	write(c.t, c.at("papers/b.txt"), "b")
	c.do("", append([]string{"record", c.path, "--subject", c.name}, args...)...)
}

func (c *sweepCase) extract(item string) {
	c.whole, c.receipt = c.receipt, c.at("item.json")
	var out, stderr strings.Builder
	status := run(c.t.Context(), []string{"receipt", "extract", c.whole, item}, c.env, nil, &out, &stderr)
	if status != exitSuccess || strings.Contains(stderr.String(), "warning: line 3 was recorded again") != strings.Contains(c.read(c.whole), `"again"`) {
		c.t.Fatalf("extract exits with %d, and says %q", status, &stderr)
	}
	write(c.t, c.receipt, out.String())
}

// recordLog records a log in two batches.
func (c *sweepCase) recordLog(end string) {
	c.path = c.at("app.log")
	c.do(firstLines, "record", "--lines", "--subject", c.name, "--receipt", c.receipt)
	c.earlier = c.read(c.receipt)
	write(c.t, c.path, firstLines+end) // a stream without any line end would count as a whole line
	c.do("", "record", c.path, "--lines", "--finished", "--subject", c.name, "--receipt", c.receipt)
}

// appendBatch records lines as the next batch of a receipt file, as the holder of the key always can.
func (c *sweepCase) appendBatch(file, mark, lines string) (grown string, _ record.Batch) {
	r, err := record.NewBatchReader(strings.NewReader(file))
	for err == nil {
		_, err = r.Next()
	}
	out := bytes.NewBufferString(file)
	w := r.Continue(out)
	for line := range strings.Lines(lines) {
		l := record.Leaf{Line: []byte(strings.TrimSuffix(line, "\n"))}
		copy(l.Salt[:], mark+rand.Text())
		c.check(w.Add(&l))
	}
	batch, err := w.Seal()
	c.check(err)
	saved := c.at(rand.Text())
	c.do("", "record", "--text", batch.String(), "--receipt", saved)
	receipt, err := record.ParseReceipt([]byte(c.read(saved)))
	c.check(errors.Join(err, w.AddReceipt(receipt), w.Flush()))
	return out.String(), batch
}

func (c *sweepCase) recordRestarted() {
	header := fmt.Sprintf(`{"format":%q,"from":%q}`+"\n", record.Log, c.key)
	var first record.Batch
	c.earlier, first = c.appendBatch(header, loglink.LostMark, firstLines)
	c.do("", "record", "--text", first.String(), "--subject", c.name, "--wait")
	file, _ := c.appendBatch(c.earlier, loglink.LostMark, lastLine)
	c.path = c.at("app.log")
	write(c.t, c.receipt, file)
	write(c.t, c.path, firstLines+lastLine+"\n")
}

// stamp makes a time-stamp as the authority does, with a clock that is off by some time.
func (c *sweepCase) stamp(off time.Duration, wrap func([]byte) []byte) {
	c.path = c.at("report.txt")
	write(c.t, c.path, "the report")
	sum := sha256.Sum256([]byte("the report"))
	request, refusal := timestamp.ParseRequest(append([]byte("\x30\x34\x02\x01\x01\x30\x2f\x30\x0b\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x01\x04\x20"), sum[:]...))
	if refusal != nil {
		c.t.Fatal(refusal)
	}
	info := request.Info(time.Now().Add(off+10*time.Minute), [16]byte([]byte(rand.Text()))) // ahead, for a busy machine
	c.whole = c.at("info.json")
	c.do(string(info), "record", "-", "--subject", c.name, "--receipt", c.whole)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	c.check(err)
	signer := timestamp.Signer{Key: key, Chain: [][]byte{{0x30, 0}}, Issuer: []byte{0x30, 0}, Serial: big.NewInt(1)}
	reply, err := signer.Reply(rand.Reader, info, false, []byte(c.read(c.whole)))
	c.check(err)
	write(c.t, c.receipt, string(wrap(reply)))
}

// lastReceipt returns the receipt that decides.
func (c *sweepCase) lastReceipt() *chain.Receipt {
	path := c.receipt
	if c.whole != "" {
		path = c.whole
	}
	lines := strings.Split(strings.TrimSpace(c.read(path)), "\n")
	r, err := record.ParseReceipt([]byte(lines[len(lines)-1]))
	c.check(err)
	return r
}

func gzipped(t *testing.T, text string) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if _, err := io.WriteString(w, text); errors.Join(err, w.Close()) != nil {
		t.Fatal("cannot compress")
	}
	return out.String()
}

// sweepState is what has become of a record, and the finding by which a node has to report that.
type sweepState struct {
	name     string
	families string
	reach    func(*sweepCase)
	code     record.Code // or ""
}

const allFamilies = "file text archive item log line stamp"

var sweepStates = []sweepState{
	{"current", allFamilies, func(*sweepCase) {}, ""},
	{"withdrawn by name", allFamilies, func(c *sweepCase) { c.do("", "withdraw", c.name, "--wait") }, record.CodeWithdrawn},
	{"withdrawn by id", allFamilies, func(c *sweepCase) {
		c.do("", "withdraw", chain.NewTransaction(c.lastReceipt().Transaction).ID().String(), "--wait")
	}, record.CodeWithdrawn},
	{"replaced", "file text archive item stamp", (*sweepCase).recordSuccessor, record.CodeReplaced},
	{"followed by another log", "log line", (*sweepCase).recordSuccessor, ""},
	{"second name withdrawn", "archive item", func(c *sweepCase) {
		c.do("", "record", "--text", c.lastReceipt().Transaction.Data, "--subject", c.name+"-2", "--wait")
		c.do("", "withdraw", c.name+"-2", "--wait")
	}, record.CodeWithdrawn},
	{"forked", "log line", func(c *sweepCase) {
		mark := map[bool]string{true: loglink.LostMark}[len(c.form.always) > 0]
		file, _ := c.appendBatch(c.earlier, mark, lastLine)
		if write(c.t, c.receipt, file); c.form.family == "line" {
			c.receipt = c.at("branch.jsonl")
			write(c.t, c.receipt, file)
			c.extract("3")
		}
	}, record.CodeLogForked},
	{"recorded after edits", "log", func(*sweepCase) {}, ""},
	{"followed after an edit", "log", func(*sweepCase) {}, ""},
	{"revoked", allFamilies, func(c *sweepCase) { c.administer("writer", "revoke", c.key) }, ""},
	{"stolen", allFamilies, func(c *sweepCase) { c.administer("writer", "revoke", c.key, "--stolen-since", "0") }, record.CodeStolen},
}

func (c *sweepCase) recordSuccessor() {
	c.do("", "record", "--text", record.Batch{Lines: 1, Root: chain.Hash{1}}.String(), "--subject", c.name, "--wait")
}
