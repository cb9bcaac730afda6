package client_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

func encode(t *testing.T, r record.Record) string {
	t.Helper()
	data, err := r.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestOnceReusesOnlyTheLastRecordOfASubject(t *testing.T) {
	a, b := encode(t, record.Record{Subject: "s", Text: "a"}), encode(t, record.Record{Subject: "s", Text: "b"})
	gone, other := encode(t, record.Record{Subject: "s", Withdrawn: true}), encode(t, record.Record{Subject: "t", Text: "a"})
	steps, want := []string{a, a, b, a, other, a, gone, gone, a}, []string{a, b, a, other, gone, a}
	for name, blocks := range map[string]int{"in the pool": 0, "in the chain": 1} {
		t.Run(name, func(t *testing.T) {
			n := newTestNode(t)
			for _, data := range steps {
				send(t, n.sender(client.SenderConfig{}), once, data)
				n.mine(blocks)
			}
			n.want(want...)
		})
	}
	t.Run("in one call", func(t *testing.T) {
		n := newTestNode(t)
		send(t, n.sender(client.SenderConfig{}), once, steps...)
		n.want(want...)
	})
	t.Run("in the outbox", func(t *testing.T) {
		n, away, cfg := newTestNode(t), newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
		send(t, n.sender(cfg), once, a)
		n.mine(1, away)
		send(t, away.sender(cfg), once, b)
		send(t, n.sender(cfg), once, a)
		n.want(a, b, a)
	})
}

func TestOnceTakesBothUnicodeFormsOfANameForOne(t *testing.T) {
	for _, subject := range []string{"", "menu"} {
		for _, names := range [][2]string{{"caf\u00e9", "cafe\u0301"}, {"cafe\u0301", "caf\u00e9"}} {
			n := newTestNode(t)
			form := func(name string) string {
				return encode(t, record.Record{Subject: subject, File: &record.File{Name: name}})
			}
			send(t, n.sender(client.SenderConfig{}), client.SendOptions{NoWait: true}, form(names[0]))
			for _, blocks := range []int{0, 6} {
				n.mine(blocks)
				if sent := send(t, n.sender(client.SenderConfig{}), client.SendOptions{NoWait: true, Once: true}, form(names[1])); !sent[0].Reused {
					t.Errorf("%+q about %q, after %d blocks: it was sent again", names, subject, blocks)
				}
			}
		}
	}
}
