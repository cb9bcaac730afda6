package main

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/ssh"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/nodekey"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/sshagent"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// setNodeKeyAgent does not ask the agent, because many commands read the settings without needing the key.
func (o *options) setNodeKeyAgent(id string) error {
	if id != "" {
		o.node.NodeSigner = sshagent.Named(o.env.get(sshagent.Variable), id)
	}
	return nil
}

// withNodeKey is withDataDir for a command that gives a node its identity.
func (c *cli) withNodeKey(cmd *cobra.Command, run action) *cobra.Command {
	return c.withDataDir(cmd, run, "node-key-agent")
}

// withKeyAgent returns cfg with the agent that the settings of its data directory name, if that has no node key yet.
// Afterwards, node.key itself names the agent's key.
func (s *settings) withKeyAgent(stderr io.Writer, cfg node.Config) node.Config {
	path := filepath.Join(cfg.DataDir, datadir.NodeKeyName)
	if !exists(path) {
		return s.applyDirectorySettings(stderr, cfg, "node-key-agent")
	}
	onlyFileNamesAgent := cfg.NodeSigner == nil && s.applyDirectorySettings(io.Discard, cfg, "node-key-agent").NodeSigner != nil
	if onlyFileNamesAgent && hasSecret(path) {
		fmt.Fprintf(stderr, "warning: the settings name a key in ssh-agent, but this command uses the secret in %s: "+
			"if that is another key, and no chain knows its address yet, remove the file and repeat the command\n", printable(path))
	}
	return cfg
}

// hasSecret reports whether the file of a node key has the key itself, and not only the name of an agent's key.
func hasSecret(path string) bool {
	raw, err := readInput(path, nil, keys.MaxBytes)
	if err != nil {
		return false
	}
	key, err := nodekey.Decode(raw, nil)
	return err == nil && !key.IsExternal()
}

// nodeKey returns the key of the node, which runs on this machine.
func nodeKey(ctx context.Context, node *client.Client) (signingKey, error) {
	if err := requireOneNode(node); err != nil {
		return signingKey{}, err
	}
	status, err := localStatus(ctx, node)
	if err != nil {
		return signingKey{}, err
	}
	if status.DataDir == "" {
		return signingKey{}, fmt.Errorf("the node at %s runs on another machine or in memory: run the command on its machine, or pass --key", node.Redacted())
	}
	raw, err := os.ReadFile(filepath.Join(status.DataDir, "node.key"))
	if err != nil {
		return signingKey{}, fmt.Errorf("read the key of the node at %s: %w (run the command as the node's user)", node.Redacted(), err)
	}
	key, err := nodekey.Decode(raw, nil)
	if err != nil {
		return signingKey{}, fmt.Errorf("node key: %w", err)
	}
	if string(key.Address()) != status.PeerID { // A node behind a tunnel or in a container can have the same path.
		return signingKey{}, fmt.Errorf("%s has another key than the node at %s: run the command on that node's machine", status.DataDir, node.Redacted())
	}
	if err := key.Check(ctx); err != nil {
		return signingKey{}, fmt.Errorf("node key: %w", err)
	}
	return signingKey{signer: key.Signer(), address: key.Address(), inAgent: key.IsExternal(), dataDir: status.DataDir}, nil
}

// isLocalNode reports whether a text is the address of the node, and that node has its data directory on this machine.
func isLocalNode(ctx context.Context, node *client.Client, text string) bool {
	if _, err := chain.ParseAddress(text); err != nil {
		return false
	}
	status, err := localStatus(ctx, node)
	return err == nil && status.PeerID == text && status.DataDir != ""
}

// nodeKeyForSSH returns the node key of a data directory in OpenSSH's format, without encryption. Its
// comment is its address.
func nodeKeyForSSH(dir string) (chain.Address, string, error) {
	path := filepath.Join(dir, "node.key")
	raw, err := readInput(path, nil, keys.MaxBytes)
	if err != nil {
		return "", "", asUsage(err)
	}
	if nodekey.IsExternal(raw) {
		return "", "", usagef("%s only names a key that is kept elsewhere: keep a copy of the file that you gave to ssh-add", path)
	}
	key, err := nodekey.Decode(raw, nil)
	if err != nil {
		return "", "", fmt.Errorf("node key %s is damaged: %w; restore the file from a copy", path, err)
	}
	block, err := ssh.MarshalPrivateKey(key.Signer(), string(key.Address()))
	if err != nil {
		return "", "", err
	}
	return key.Address(), string(pem.EncodeToMemory(block)), nil
}

// namesOtherDirectory reports whether the user may mean the node key of another directory than dir. A variable or a
// configuration file that names no node's directory only says where the user's own keys are.
func (o *options) namesOtherDirectory(dir string) bool {
	namesNode := o.isFlag("data-dir") || o.given("data-dir") && isOfNode(o.node.DataDir)
	return namesNode && !userdir.Same(o.node.DataDir, dir)
}

// nodeKeyFlags is nodeFlags for a suggested command that signs with the node key in dir.
func (c *cli) nodeKeyFlags(dir string) string {
	flags := " --node-key" + c.givenFlags("api")
	if c.options.given("data-dir") {
		flags += " --data-dir " + shellQuote(dir)
	}
	return flags
}

// spendCommand returns the command that spends the coins of the node that has a directory on this machine.
func (c *cli) spendCommand(dir string) string { return "lp2pnode send TO AMOUNT" + c.nodeKeyFlags(dir) }
