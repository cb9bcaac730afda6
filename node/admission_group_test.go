package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestDamagedOrMissingListAdmitsNoStranger(t *testing.T) {
	cfg := nodetest.Config()
	cfg.DataDir, cfg.MembersOnly = t.TempDir(), true
	owner := nodetest.Start(t, cfg)
	line := string(owner.Admission().Members().Document().Line())
	owner.Stop()
	cfg.MembersOnly = false
	path := filepath.Join(cfg.DataDir, "members.json")
	check := func(prepared error, want string) {
		t.Helper()
		n, err := node.Open(cfg)
		if err == nil {
			defer n.Close()
			if n.Admission().Members().Admits("a stranger") {
				t.Error("the node admits a stranger")
			}
		}
		if prepared != nil || (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("want the error %q, got %v, %v", want, err, prepared)
		}
	}
	check(os.WriteFile(path, []byte("\n"), 0o600), "is empty")
	check(os.WriteFile(path, []byte("\ufeff"+strings.ReplaceAll(strings.TrimSpace(line), ",", ",\r\n  ")), 0o600), "")
	check(os.Remove(path), "is missing")
	cfg.Bootstrap = []string{"/ip4/127.0.0.1/tcp/1"}
	check(nil, "")
}

// validatorConfig returns the settings of the only validator of a chain.
func validatorConfig(t *testing.T) (node.Config, chain.Address) {
	t.Helper()
	cfg := nodetest.Config()
	cfg.FS, cfg.DataDir = vfs.NewMem(), "/data"
	id, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Params.Validators = chain.Validators{id: 1}
	return cfg, id
}

func TestValidatorGetsTheListAndNamesAnOwner(t *testing.T) {
	cfg, id := validatorConfig(t)
	cfg.MembersOnly = true
	first := cfg
	first.FS = vfs.NewMem()
	owner := nodetest.Start(t, first)
	withoutID, _, _ := strings.Cut(owner.Addrs()[0], "/p2p/")
	cfg.Bootstrap = []string{withoutID}
	waiting := nodetest.Open(t, cfg)
	if _, _, _, err := waiting.Admission().Invite(time.Hour, 1); !errors.Is(err, members.ErrWaiting) {
		t.Errorf("a node without its list invites: %v", err)
	}
	validator := nodetest.Run(t, waiting).Admission()
	nodetest.Await(t, "the list", func() bool { return !validator.Members().Waiting() })
	if err := validator.NominateOwner(id); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "the new owner", func() bool { return owner.Admission().Members().Document().Owner == id })
}

func TestInvitationCarriesAFinalHashThatTheNewNodeKeeps(t *testing.T) {
	trustOf := func(n *nodetest.Node) chain.Hash {
		t.Helper()
		text, _, _, err := n.Admission().Invite(time.Hour, 1)
		token, invalid := invite.Parse(text)
		if err != nil || invalid != nil || len(token.Addrs) != 1 {
			t.Fatalf("got %+v, %v, %v", token, err, invalid)
		}
		return token.Trust
	}
	cfg, _ := validatorConfig(t)
	cfg.Announce, cfg.Reach, cfg.Mine, cfg.MineAlone = []string{"/ip4/203.0.113.5/tcp/9470"}, false, true, true
	inviter := nodetest.Start(t, cfg)
	nodetest.Await(t, "a final block", func() bool { return inviter.Ledger().Final().Height > 0 })
	hash := trustOf(inviter)
	if info, err := inviter.Store().BlockInfo(hash); err != nil || info.Header.Height == 0 || info.Header.Height > inviter.Ledger().Final().Height {
		t.Fatalf("%s is not a final block: %v", hash, err)
	}
	inviter.Stop()
	cfg.FS, cfg.Mine, cfg.MineAlone = vfs.NewMem(), false, false
	_, err := node.Address(cfg)
	if err := errors.Join(err, node.SaveTrust(cfg.FS, cfg.DataDir, hash), node.Join(cfg.FS, cfg.DataDir, cfg.Params, nil)); err != nil {
		t.Fatal(err)
	}
	for _, step := range [][2]chain.Hash{{{}, hash}, {{1}, {1}}, {{}, {1}}} {
		given, want := step[0], step[1]
		cfg.Trust = given
		n := nodetest.Start(t, cfg)
		if got := trustOf(n); got != want {
			t.Errorf("with the setting %s, the node trusts %s, want %s", given, got, want)
		}
		n.Stop()
	}
}
