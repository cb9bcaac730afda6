package system_test

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// BenchmarkPaymentList signs lists of payments to as many new receivers, and settles them on a development chain, with the
// command and with the Go client. It also submits the settled file again through the HTTP API alone. The time for each
// payment must not grow with the list.
func BenchmarkPaymentList(b *testing.B) {
	for _, count := range []int{1000, 10_000, 100_000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			payments := make([]chain.Transaction, count)
			list := []byte("address,amount,text\n")
			for i := range payments {
				payments[i] = chain.Transaction{To: keys.Generate().Address(), Amount: 1, Data: fmt.Sprint("wages ", i)}
				list = fmt.Appendf(list, "%s,1,%s\n", payments[i].To, payments[i].Data)
			}
			took := map[string]time.Duration{}
			timed := func(name string, step func() error) {
				began := time.Now()
				if err := step(); err != nil {
					b.Fatalf("%s: %v", name, err)
				}
				took[name] += time.Since(began)
			}
			for b.Loop() {
				payListByCommand(b, list, timed)
				payListByClient(b, payments, timed)
			}
			for name, sum := range took {
				b.ReportMetric(float64(sum.Microseconds())/float64(b.N*count), name+"-µs")
			}
		})
	}
}

func payListByCommand(b *testing.B, list []byte, timed func(string, func() error)) {
	n := newDevMachine(b).start("")
	defer n.stop(os.Interrupt)
	if err := os.WriteFile(filepath.Join(n.root, "list.csv"), list, 0o600); err != nil {
		b.Fatal(err)
	}
	timed("sign", n.command("send --list list.csv --key alice --out list.jsonl", "LP2P_DATA_DIR="+n.dir).Run)
	timed("settle", n.command("chain submit list.jsonl --wait", "LP2P_DATA_DIR="+n.dir).Run)
}

func payListByClient(b *testing.B, payments []chain.Transaction, timed func(string, func() error)) {
	n := newDevMachine(b).start("")
	defer n.stop(os.Interrupt)
	key, err := keys.Open(filepath.Join(n.dir, "keys")).Unlock("alice", keys.Passphrase{})
	if err != nil {
		b.Fatal(err)
	}
	node := client.New(regexp.MustCompile(`http://\S+`).FindString(n.banner))
	sender := client.NewSender(node, key.Private(), client.SenderConfig{Dir: b.TempDir()})
	path := filepath.Join(n.root, "list.jsonl")
	var content []byte
	timed("go-sign", func() error {
		if _, err = sender.SignFile(b.Context(), path, client.SignFileOptions{}, payments...); err == nil {
			content, err = os.ReadFile(path)
		}
		return err
	})
	timed("go-settle", func() error {
		states, err := node.SubmitFile(b.Context(), content, client.SubmitFileOptions{Wait: true})
		if err == nil && states[len(states)-1].State != client.PaymentSettled {
			err = fmt.Errorf("got %+v", states[len(states)-1])
		}
		return err
	})
	timed("http-again", func() error {
		for lines := range slices.Chunk(slices.Collect(bytes.Lines(content)), 1000) {
			answer, err := http.Post(node.URL()+"/v1/transactions/batch", "application/x-ndjson", bytes.NewReader(bytes.Join(lines, nil)))
			if err != nil {
				return err
			}
			if err := answer.Body.Close(); err != nil || answer.StatusCode != http.StatusOK {
				return fmt.Errorf("status %d, %v", answer.StatusCode, err)
			}
		}
		return nil
	})
}
