package system_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestValidatorNamesAnOwnerAndKeepsItsQuorum(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	run := func(want string, args ...string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), "lp2pnode", args...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("%v: want %q, got %v: %s", args, want, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	dir, genesis := t.TempDir(), filepath.Join(t.TempDir(), "genesis.json")
	id := validatorAddress(t, dir)
	run(genesis, "genesis", "new", genesis, "--chain-id", "group", "--consensus", "authority", "--validator", id)
	flags := []string{"--genesis", genesis, "--members-only"}
	owner := nodetest.StartProcess(t, "lp2pnode", flags...)
	lost := owner.Status().PeerID
	validator := &nodetest.Process{Program: owner.Program, Dir: dir, Args: append(flags, "--bootstrap", owner.Addr())}
	validator.Start(t)
	nodetest.Await(t, "the list", func() bool { return strings.Contains(validator.Log(), "has become a member") })
	owner.Kill()
	nodetest.Await(t, "the loss of the owner", func() bool { return validator.State().Peers == 0 })

	run(id+" owns the network", "validator", "nominate", id, "--data-dir", dir)
	run(id+"  owner", "member", "remove", lost, "--data-dir", dir)
	out, err := exec.CommandContext(t.Context(), "lp2pnode", "validator", "propose", lost, "--data-dir", dir).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "nothing was sent, because this change would lose the quorum") {
		t.Errorf("want a refusal of the lost node as a validator, got %v: %s", err, out)
	}
}
