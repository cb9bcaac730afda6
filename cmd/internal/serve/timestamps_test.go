package serve_test

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/serve"
	"github.com/lp2pnode/lp2pnode/cmd/internal/tsa"
	"github.com/lp2pnode/lp2pnode/cmd/internal/tsa/tsatest"
	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

const recordToken, stampToken = "for-records", "for-time-stamps"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// world is a sole validator, and a server with an authority.
type world struct {
	t      *testing.T
	node   *client.Client
	sender *client.Sender
	server *serve.Server
	signer timestamp.Signer // has the key of the authority
	url    string
}

func newWorld(t *testing.T, rate int) *world {
	t.Parallel()
	cfg := nodetest.Config()
	cfg.FS, cfg.DataDir, cfg.Mine, cfg.MineAlone = vfs.NewMem(), "/data", true, true
	p := &cfg.Params
	p.Consensus, p.Validators, p.InitialDifficulty, p.BlockIntervalMS = "authority", chain.Validators{must(node.Address(cfg)): 1}, 1, 100
	p.Timestamp -= p.Timestamp % p.BlockIntervalMS
	w := &world{t: t, node: api.New(nodetest.Start(t, cfg).Node, api.Config{}).Client()}
	w.sender = client.NewSender(w.node, keys.Generate().Private(), client.SenderConfig{})
	w.server = must(serve.Open(t.Context(), serve.Config{Disk: datadir.OSFiles(), Node: w.node, Sender: w.sender, Dir: t.TempDir(), Token: recordToken, Rate: rate, Timeout: time.Minute}))
	identity := filepath.Join(t.TempDir(), "tsa.pem")
	must(tsa.Create(identity, "test"))
	tsa.Mount(w.server, must(tsa.Load(identity, identity)), stampToken)
	pair := must(tls.LoadX509KeyPair(identity, identity))
	w.signer = timestamp.Signer{Key: pair.PrivateKey.(crypto.Signer), Chain: pair.Certificate, Issuer: pair.Leaf.RawIssuer, Serial: pair.Leaf.SerialNumber}
	l, ended := must(net.Listen("tcp", "127.0.0.1:0")), make(chan error, 1)
	go func() { ended <- w.server.Serve(t.Context(), l) }()
	t.Cleanup(func() {
		if err := errors.Join(<-ended, w.server.Close()); err != nil {
			t.Error(err)
		}
	})
	w.url = "http://" + l.Addr().String()
	return w
}

// call sends a request with headers, which are names and values.
func (w *world) call(method, path string, body []byte, headers ...string) (*http.Response, []byte) {
	r := must(http.NewRequestWithContext(w.t.Context(), method, w.url+path, bytes.NewReader(body)))
	for r.Close = true; len(headers) > 0; headers = headers[2:] {
		r.Header.Set(headers[0], headers[1])
	}
	response := must(http.DefaultClient.Do(r))
	defer response.Body.Close()
	return response, must(io.ReadAll(response.Body))
}

// stamp repeats the request, because a busy machine may miss the time limit.
func (w *world) stamp(path string, hash crypto.Hash) (reply []byte) {
	nodetest.Await(w.t, "a time-stamp", func() bool {
		var response *http.Response
		response, reply = w.call(http.MethodPost, path+"?token="+stampToken, tsatest.Query(hash, "agreed"))
		if response.StatusCode != http.StatusOK || response.Header.Get("Content-Type") != "application/timestamp-reply" {
			w.t.Fatalf("got %v: %q", response, reply)
		}
		_, err := timestamp.Parse(reply)
		return err == nil
	})
	return reply
}

func (w *world) want(reply []byte, content string, o job.VerifyOptions, result record.Result, code record.Code) record.Verdict {
	w.t.Helper()
	if o.Receipt, o.Genesis = bytes.NewReader(reply), w.server.Rules(); content != "" {
		o.Path, o.Content = "minutes.txt", strings.NewReader(content)
	}
	v := must(job.Verify(w.t.Context(), "minutes.tsr", o))
	if v.Result != result || v.Code != code {
		w.t.Errorf("want %s, %s; got %s: %s\n%s", result, code, v.Code, v.Verdict, v.Basis)
	}
	return v.Verdict
}

// forge does what the holder of the certificate's key can do.
func (w *world) forge(claimed time.Time) (info []byte, sign func(receipt []byte) []byte) {
	q, _ := timestamp.ParseRequest(tsatest.Query(crypto.SHA256, "agreed"))
	info = q.Info(claimed, [16]byte{1})
	return info, func(receipt []byte) []byte { return must(w.signer.Reply(rand.Reader, info, true, receipt)) }
}

func (w *world) record(info []byte) *chain.Receipt {
	file := must(record.HashFile(timestamp.InfoName, bytes.NewReader(info)))
	return must(w.server.Record(w.t.Context(), must(file.Encode())))
}

func TestEmbeddedReceiptNeedsOnlyTheGenesisFile(t *testing.T) {
	w, none := newWorld(t, 0), job.VerifyOptions{}
	reply := w.stamp("/tsa/receipt", crypto.SHA256)
	v := w.want(reply, "agreed", none, record.Valid, record.CodeValid)
	if !v.Final || !strings.HasPrefix(v.Summary, "minutes.txt was on record by ") || v.Date.Sub(v.Stamped).Abs() > timestamp.Tolerance {
		t.Errorf("got %+v", v)
	}
	w.want(reply, "", none, record.Valid, record.CodeNotCompared)
	w.want(reply, "", job.VerifyOptions{Text: "agreed"}, record.Valid, record.CodeValid)
	w.want(reply, "denied", none, record.NotValid, record.CodeDiffers)
	w.want(reply, "agreed", job.VerifyOptions{From: keys.Generate().Address()}, record.NotValid, record.CodeWrongSender)
	w.want(reply[:len(reply)-1], "agreed", none, record.NotValid, record.CodeDamaged)

	agreed, denied := sha256.Sum256([]byte("agreed")), sha256.Sum256([]byte("denied"))
	w.want(bytes.Replace(reply, agreed[:], denied[:], 1), "denied", none, record.NotValid, record.CodeDiffers)
	info := must(timestamp.Parse(reply)).Info
	for i := range info {
		changed := bytes.Clone(reply)
		changed[bytes.Index(reply, info)+i] ^= 1
		if v := record.Verify(nil, record.Options{Genesis: w.server.Rules(), TimeStamp: &record.TimeStamp{DER: changed}}); v.Result != record.NotValid {
			t.Errorf("byte %d of the TSTInfo was changed: %s", i, v)
		}
	}
}

func TestPlainTimeStampGetsItsReceiptFromANode(t *testing.T) {
	w := newWorld(t, 0)
	reply := w.stamp("/tsa", crypto.SHA512)
	w.want(reply, "agreed", job.VerifyOptions{Client: w.node}, record.Valid, record.CodeValid)
	w.want(reply, "denied", job.VerifyOptions{Client: w.node}, record.NotValid, record.CodeDiffers)
	w.want(reply, "agreed", job.VerifyOptions{}, record.NotProved, record.CodeTimeStampUnrecorded)
}

func TestEarlierRecordWithAWrongSizeDoesNotHideATimeStamp(t *testing.T) {
	w := newWorld(t, 0)
	info, sign := w.forge(time.Now().Add(time.Hour)) // so that no delay of this machine dates it back
	must(w.server.Record(t.Context(), must(record.File{Name: timestamp.InfoName, SHA256: sha256.Sum256(info), Size: 1}.Encode())))
	w.record(info)
	w.want(sign(nil), "agreed", job.VerifyOptions{Client: w.node}, record.Valid, record.CodeValid)
}

func TestTimeStampThatIsDatedBackIsExposed(t *testing.T) {
	w := newWorld(t, 0)
	info, sign := w.forge(time.Now().Add(-time.Minute))
	w.want(sign(nil), "agreed", job.VerifyOptions{Client: w.node}, record.NotProved, record.CodeTimeStampUnrecorded)
	receipt := w.record(info)
	w.want(sign(nil), "agreed", job.VerifyOptions{Client: w.node}, record.NotValid, record.CodeDatedBack)
	if v := w.want(sign(receipt.Canonical()), "agreed", job.VerifyOptions{}, record.NotValid, record.CodeDatedBack); v.Date.Sub(v.Stamped) < time.Minute {
		t.Errorf("want the true date, got %s", v)
	}
	_, other := w.forge(time.Now())
	w.want(other(receipt.Canonical()), "agreed", job.VerifyOptions{}, record.NotValid, record.CodeDiffers)
}

func TestReceiptWithoutADateDoesNotConfirmTheTime(t *testing.T) {
	w := newWorld(t, 0)
	info, sign := w.forge(time.Now().Add(time.Hour)) // so that no delay of this machine dates it back
	receipt := w.record(info)
	receipt.Finality = nil
	w.want(sign(receipt.Canonical()), "agreed", job.VerifyOptions{Trust: &receipt.Tip.Hash}, record.Valid, record.CodeTimeUnconfirmed)
}

func TestRequestsWithoutTheTokenRecordNothing(t *testing.T) {
	w, der := newWorld(t, 1), tsatest.Query(crypto.SHA256, "agreed")
	for _, c := range []struct {
		status  int
		path    string
		headers []string
	}{
		{401, "/tsa", nil},
		{401, "/tsa/receipt?token=", nil},
		{401, "/tsa?token=" + recordToken, nil},
		{403, "/tsa", []string{"Origin", "https://other.example", "Sec-Fetch-Site", "cross-site"}},
		{403, "/tsa?token=" + stampToken, []string{"Origin", "https://other.example"}},
		{401, "/v1/records?token=" + stampToken, []string{"Authorization", "Bearer " + stampToken, "Idempotency-Key", "k"}},
	} {
		if response, body := w.call(http.MethodPost, c.path, der, c.headers...); response.StatusCode != c.status {
			t.Errorf("%+v: got %s: %q", c, response.Status, body)
		}
	}
	nodetest.Await(t, "a refusal for the rate", func() bool {
		_, body := w.call(http.MethodPost, "/tsa?token="+stampToken, make([]byte, 5000))
		_, err := timestamp.Parse(body)
		return err != nil && strings.Contains(err.Error(), "--rate")
	})
	if a := must(w.node.Account(t.Context(), w.sender.Address())); a.NextNonce != 0 {
		t.Errorf("got %d records", a.NextNonce)
	}
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: w.signer.Chain[0]})
	if _, body := w.call(http.MethodGet, "/tsa/certificates", nil); !bytes.Equal(body, certificate) {
		t.Errorf("want the certificate alone, got %s", body)
	}
	for path, want := range map[string]string{"/readyz": `"certificate","ok":true`, "/metrics": "lp2pnode_serve_tsa_certificate_valid 1"} {
		if _, body := w.call(http.MethodGet, path, nil); !bytes.Contains(body, []byte(want)) {
			t.Errorf("%s: want %s, got %s", path, want, body)
		}
	}
	if _, body := w.call(http.MethodGet, "/openapi.json", nil); !bytes.Contains(body, []byte(`"/tsa/receipt"`)) {
		t.Errorf("got %s", body)
	}
}

// signatureWith returns a CMS signature with the value "agreed", which has a token several times.
func signatureWith(token []byte, times int) []byte {
	element := func(class, tag int) func(...[]byte) []byte {
		return func(fields ...[]byte) []byte {
			return must(asn1.Marshal(asn1.RawValue{Class: class, Tag: tag, IsCompound: true, Bytes: bytes.Join(fields, nil)}))
		}
	}
	sequence, set := element(asn1.ClassUniversal, asn1.TagSequence), element(asn1.ClassUniversal, asn1.TagSet)
	field0, field1 := element(asn1.ClassContextSpecific, 0), element(asn1.ClassContextSpecific, 1)
	der := func(value any) []byte { return must(asn1.Marshal(value)) }
	pkcs := func(arcs ...int) []byte { return der(append(asn1.ObjectIdentifier{1, 2, 840, 113549, 1}, arcs...)) }
	stamps := bytes.Repeat(sequence(pkcs(9, 16, 2, 14), set(token)), times)
	signer := sequence(der(1), sequence(), sequence(), sequence(), der([]byte("agreed")), field1(stamps))
	return sequence(pkcs(7, 2), field0(sequence(der(1), set(), sequence(pkcs(7, 1)), set(signer))))
}

func TestFurtherTimeStampsOfASignatureAreNamed(t *testing.T) {
	w, none := newWorld(t, 0), job.VerifyOptions{}
	var reply struct{ Status, Token asn1.RawValue }
	must(asn1.Unmarshal(w.stamp("/tsa/receipt", crypto.SHA256), &reply))
	w.want(signatureWith(reply.Token.FullBytes, 1), "agreed", none, record.Valid, record.CodeValid)
	three, says := signatureWith(reply.Token.FullBytes, 3), "only one of the 3 time-stamps"
	for _, content := range []string{"agreed", ""} {
		v := w.want(three, content, none, record.Valid, record.CodeNotCompared)
		if !strings.Contains(v.Summary, says) || strings.Contains(v.Summary, "no file") != (content == "") {
			t.Errorf("%q: got %s", content, v.Summary)
		}
	}
	other := job.VerifyOptions{From: keys.Generate().Address()}
	if v := w.want(three, "", other, record.NotValid, record.CodeWrongSender); !strings.Contains(v.Summary+v.Basis, says) {
		t.Errorf("got %s\n%s", v, v.Basis)
	}
}
