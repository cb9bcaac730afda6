package main

import (
	"cmp"
	"context"
	"crypto"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/sshagent"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

func newKeyAdd(k *keyring) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Register an Ed25519 key in ssh-agent under a name, so that commands can sign with it.",
		Long: `Register an Ed25519 key in ssh-agent under a name, so that commands can sign with it. The private
key stays in the agent, which commands find through SSH_AUTH_SOCK.

Choose a key that you do not use for logins, because every machine to which you forward the agent
can sign with it. Give each machine its own key, since two machines that record the same text with
the same key may end up with a single record.`,
		Example: "  lp2pnode key add clerk --ssh-agent SHA256:…",
	}
	id := cmd.Flags().String("ssh-agent", "", "Use the key with this `FINGERPRINT` or comment, as shown by ssh-add -l.")
	return k.withDataDir(k.withJSON(cmd), k.sayingCreated(func(ctx context.Context, args []string) error {
		if *id == "" {
			return usagef("--ssh-agent is missing: pass a fingerprint that ssh-add -l shows; to create a key in a file, use lp2pnode key new")
		}
		if err := k.store().CheckName(args[0]); err != nil {
			return keyError(err)
		}
		key, err := sshagent.Find(ctx, k.env.get(sshagent.Variable), *id)
		if err != nil {
			return err
		}
		return k.show(k.printAddedKey)(k.store().AddAgent(args[0], key.Address()))
	}))
}

// encryption says how the secret of a key is protected.
func encryption(e keys.Entry) string {
	if e.SSHAgent {
		return "in ssh-agent"
	}
	return yesNo(e.Encrypted)
}

// signingKey is a key that is ready to sign, in memory or in ssh-agent.
type signingKey struct {
	signer  crypto.Signer
	address chain.Address
	inAgent bool
	dataDir string // of a key that keyring.open has opened
}

// Address returns the key's address.
func (k signingKey) Address() chain.Address { return k.address }

// inMemory converts the results of a function that unlocks a key.
func inMemory(key keys.Key, err error) (signingKey, error) {
	if err != nil {
		return signingKey{}, err
	}
	return signingKey{signer: key.Private(), address: key.Address()}, nil
}

// open returns a key that can sign. It gets the passphrase, or finds the key in ssh-agent.
func (k *keyring) open(ctx context.Context, entry keys.Entry) (signingKey, error) {
	if !entry.SSHAgent {
		key, err := inMemory(k.unlock(ctx, entry))
		key.dataDir = dataDirOf(entry)
		return key, err
	}
	key, err := sshagent.Find(ctx, k.env.get(sshagent.Variable), string(entry.Address))
	if err != nil {
		return signingKey{}, fmt.Errorf("key %s: %w", entry.Name, err)
	}
	return signingKey{signer: key, address: entry.Address, inAgent: true, dataDir: dataDirOf(entry)}, nil
}

// outboxParent returns the data directory with the outbox of a key. Only the outbox keeps equal
// records of a key in ssh-agent apart, so a user has one for such a key, whatever --data-dir is.
func (k *keyring) outboxParent(key signingKey) string {
	if usual := k.env.dataDir(); key.inAgent && usual != "" && os.MkdirAll(usual, 0o700) == nil {
		return usual
	}
	return cmp.Or(key.dataDir, k.options.node.DataDir)
}
