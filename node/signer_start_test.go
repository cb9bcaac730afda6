package node_test

import (
	"context"
	"crypto"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/node"
)

// tiringSigner refuses after some signatures, like a person who confirms only so often.
type tiringSigner struct {
	crypto.Signer
	left atomic.Int32
}

func (s *tiringSigner) Sign(random io.Reader, message []byte, opts crypto.SignerOpts) ([]byte, error) {
	if s.left.Add(-1) < 0 {
		return nil, errors.New("the person has\ncancelled")
	}
	return s.Signer.Sign(random, message, opts)
}

// startAndStop returns the error that keeps a node from becoming ready.
func startAndStop(cfg node.Config) error {
	n, err := node.Open(cfg)
	if err != nil {
		return err
	}
	defer n.Close()
	ended := make(chan error, 1)
	go func() { ended <- n.Run(context.Background()) }()
	select {
	case <-n.Ready():
		return nil
	case err := <-ended:
		return err
	}
}

func TestSignerThatFailsAtAnyPointOfTheStartGivesOneLine(t *testing.T) {
	cfg := newKeyDirectory(t, signerOf(1))
	for signatures := range int32(20) {
		s := &tiringSigner{Signer: signerOf(1)}
		s.left.Store(signatures)
		cfg.NodeSigner = s
		err := startAndStop(cfg)
		if err == nil {
			return
		}
		text := err.Error()
		if !strings.HasPrefix(text, "node key: cannot sign with key ") || !strings.HasSuffix(text, ": the person has cancelled") {
			t.Errorf("after %d signatures: want only the signer's error, got %q", signatures, text)
		}
		if refusals := -s.left.Load(); refusals != 1 {
			t.Errorf("after %d signatures: want one refusal to end the start, got %d", signatures, refusals)
		}
	}
	t.Error("the node does not start with 20 signatures")
}
