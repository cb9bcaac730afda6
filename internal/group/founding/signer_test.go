package founding_test

import (
	"bytes"
	"crypto"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/group/founding"
	"github.com/lp2pnode/lp2pnode/internal/nodekey"
)

// noHandshakes is a signer that stops working once the host has started.
type noHandshakes struct{ crypto.Signer }

func (s noHandshakes) Sign(random io.Reader, message []byte, opts crypto.SignerOpts) ([]byte, error) {
	if bytes.HasPrefix(message, []byte("noise-libp2p")) {
		return nil, errors.New("it is unplugged")
	}
	return s.Signer.Sign(random, message, opts)
}

func TestJoinerBlamesItsSignerAndNotTheFounder(t *testing.T) {
	_, invitation := newOrganisation("north").invite(t, "east")
	east := newOrganisation("east")
	east.Key = must(nodekey.New(noHandshakes{east.Key.Signer()}))
	_, err := founding.Join(t.Context(), east.Config, invitation)
	if err == nil || !strings.Contains(err.Error(), "it is unplugged") || strings.Contains(err.Error(), "port") {
		t.Errorf("want only the signer's error, got %v", err)
	}
}
