package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/cmd/lp2pnode/internal/devchain"
	"github.com/lp2pnode/lp2pnode/internal/nodekey"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

const (
	defaultKey = "default" // name of a key, if the user gives none
	// passphraseVariable holds a passphrase for scripts.
	passphraseVariable = envPrefix + "PASSPHRASE"
)

// newKey returns the commands for the user's keys. They need no node.
func newKey(c *cli) *cobra.Command {
	k := &keyring{cli: c, isKeyAnArgument: true}
	return group(&cobra.Command{
		Use:   "key",
		Short: "Create, list, export and import your signing keys.",
		Long: `Create, list, export and import your signing keys.

Each key has a public address, which appears in your records and can receive payments. Keys are
stored as files under keys in the data directory, each encrypted with a passphrase, and are separate
from the node's own key. To use a key that stays in ssh-agent, run lp2pnode key add.

Without --data-dir, commands take a key from the default data directory. If it is missing there, or
the chain does not admit it, they take the key of that name from the directory of your running node.
A new key goes to the chain that the command names.

Commands prompt for the passphrase on the terminal, unless you provide it through --passphrase-file
or LP2P_PASSPHRASE.`,
		Example: "  lp2pnode key new",
	}, newKeyNew(k), newKeyList(k), newKeyShow(k), newKeyExport(k), newKeyImport(k), newKeyAdd(k))
}

func newKeyShow(k *keyring) *cobra.Command {
	return k.withDataDir(k.withJSON(&cobra.Command{
		Use:     "show [KEY]",
		Short:   "Show a key's address and file, without revealing the private key.",
		Example: "  lp2pnode key show alice",
	}), func(ctx context.Context, args []string) error {
		return k.show(printKey)(k.lookUpKey(ctx, first(args)))
	})
}

func printKey(out *printer, e keys.Entry) {
	out.row("name", e.Name)
	out.row("address", e.Address)
	out.row("encrypted", encryption(e))
	out.row("file", whole(e.File))
}

func newKeyNew(k *keyring) *cobra.Command {
	return k.withNewKey(&cobra.Command{
		Use:     "new [NAME]",
		Short:   "Create a key, which is named default if NAME is omitted.",
		Example: "  lp2pnode key new\n  lp2pnode key new alice",
	}, func(ctx context.Context, args []string) error {
		name := cmp.Or(first(args), defaultKey)
		if err := k.store().CheckName(name); err != nil {
			return keyError(err)
		}
		passphrase, err := k.newPassphrase(ctx, name)
		if err != nil {
			return err
		}
		return k.show(func(out *printer, e keys.Entry) {
			k.printNewKey(out, e)
			switch params, err := readGenesis(filepath.Join(k.options.node.DataDir, node.GenesisFile), nil); {
			case err != nil: // the use of a key depends on the chain
			case params.Organisations != nil:
				out.printf("\nTo let this key write, send its organisation's administrator the output of\n\n    lp2pnode writer request ORGANISATION --key %s%s\n", k.reference(e), k.nodeFlags())
			case !out.isTerminal(): // Few people want a key for mining, but scripts may read this line.
				command := "lp2pnode --miner-address " + string(e.Address)
				if dir := k.options.node.DataDir; !userdir.Same(dir, k.env.plainDir()) {
					command += " --data-dir " + shellQuote(dir)
				}
				out.printf("\nTo let this key receive the rewards of a node, start the node with\n\n    %s\n", command)
			}
		})(k.store().Add(name, keys.Generate(), passphrase))
	})
}

// printAddedKey shows a key, and says if it is not in the directory that the command has followed.
func (k *keyring) printAddedKey(out *printer, e keys.Entry) {
	printKey(out, e)
	if devchain.IsTemporary(dataDirOf(e)) {
		out.printf("\nThis key is deleted when the node of the development chain stops.\n")
	}
	if dir := k.options.node.DataDir; !userdir.Same(dir, dataDirOf(e)) {
		out.printf("\nThe key is in the default data directory, and not in that of the running node, which needs --data-dir %s.\n", shellQuote(dir))
	}
}

// printNewKey shows a new key, and how to keep it safe.
func (k *keyring) printNewKey(out *printer, e keys.Entry) {
	k.printAddedKey(out, e)
	advice, flags := "Nobody can restore a forgotten passphrase.", ""
	if !e.Encrypted {
		advice, flags = "Everybody who can read the file can use the key.", " --no-passphrase"
	}
	if k.options.isFlag("data-dir") || k.options.values["data-dir"].source == fromFile || k.options.location.NodeKeys != "" {
		flags += " --data-dir " + shellQuote(dataDirOf(e))
	}
	reference := k.reference(e)
	if reference != e.Name {
		out.printf("\nA key in another data directory is named %s too, so select the new key by its address.\n", e.Name)
	}
	out.printf("\n%s Keep a copy of the key on another machine:\n\n    lp2pnode key export %s%s --out FILE\n", advice, reference, flags)
}

func newKeyExport(k *keyring) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export [KEY]",
		Short: "Print a key, encrypted with its passphrase.",
		Long: `Print a key in age's text format, encrypted with its passphrase. Both lp2pnode key import and the
age program can read this format. With --no-passphrase, the command prints the unencrypted private
key in libp2p's format, encoded as base64.

With --node-key, the command exports the node key in OpenSSH's format, which both ssh-add and
lp2pnode key import read.`,
		Example: "  lp2pnode key export alice --out alice.age\n  lp2pnode key export --node-key --no-passphrase --out validator.key",
	}
	path := cmd.Flags().String("out", "", "Write the key to this new `FILE`, which only you can read, instead of standard output.")
	unencrypted := cmd.Flags().Bool("no-passphrase", false, "Export the private key without encryption.")
	ofNode := cmd.Flags().Bool("node-key", false, "Export the node key for ssh-add, instead of one of your keys.")
	return k.withDataDir(k.withPassphrase(k.withJSON(cmd)), func(ctx context.Context, args []string) (err error) {
		entry, text := keys.Entry{Name: "node.key"}, ""
		switch {
		case !*ofNode:
			entry, text, err = k.export(ctx, first(args), *unencrypted)
		case len(args) > 0:
			err = usagef("--node-key exports the node key: leave out %.60q", args[0])
		case !*unencrypted:
			err = usagef("the node key is stored without a passphrase: add --no-passphrase, and encrypt the export with ssh-keygen -p")
		default:
			entry.Address, text, err = nodeKeyForSSH(k.options.node.DataDir)
		}
		if err != nil {
			return err
		}
		if *path == "" && k.json {
			return printJSON(k.out, fields{"name": entry.Name, "address": entry.Address, "key": text})
		} else if *path == "" {
			_, err = io.WriteString(k.out, text)
			return err
		}
		if *unencrypted {
			err = safefile.Write(*path, []byte(text), 0o600)
		} else {
			err = safefile.WriteEncrypted(*path, []byte(text))
		}
		if err != nil {
			return fmt.Errorf("export key %s: %w", entry.Name, err)
		}
		return k.showf(fields{"name": entry.Name, "address": entry.Address, "file": *path}, "wrote %s: key %s, %s\n", *path, entry.Name, entry.Address)
	})
}

// export returns one of the user's keys as text.
func (k *keyring) export(ctx context.Context, id string, unencrypted bool) (keys.Entry, string, error) {
	entry, err := k.choose(id)
	switch {
	case err != nil:
		return entry, "", err
	case entry.SSHAgent:
		return entry, "", usagef("key %s: %w; keep a copy of the file that you gave to ssh-add", entry.Name, keys.ErrInAgent)
	case !unencrypted && !entry.Encrypted:
		return entry, "", usagef("key %s: it is stored without a passphrase: add --no-passphrase", entry.Name)
	case !unencrypted:
		return entry, entry.Age, nil
	}
	key, err := k.unlock(ctx, entry)
	if err != nil {
		return entry, "", err
	}
	return entry, key.Text() + "\n", nil
}

func newKeyImport(k *keyring) *cobra.Command {
	return k.withNewKey(&cobra.Command{
		Use:   "import NAME FILE",
		Short: "Import a key from a file, or from standard input (-).",
		Long: `Import a key from a file. The command accepts age's text format, a libp2p key in base64, an Ed25519
seed of 64 hex digits, a node.key, an Ed25519 key in OpenSSH's format, or a file from another keys
directory. An encrypted key keeps its passphrase unless you pass --no-passphrase.`,
		Example: "  lp2pnode key import alice alice.age",
	}, func(ctx context.Context, args []string) error {
		name, path := args[0], args[1]
		if err := k.store().CheckName(name); err != nil {
			return keyError(err)
		}
		raw, err := readInput(path, k.in, keys.MaxBytes)
		if err != nil {
			return asUsage(err)
		}
		if nodekey.IsExternal(raw) {
			return usagef("%s only names a key that is kept elsewhere: register that key with lp2pnode key add %s --ssh-agent FINGERPRINT", path, name)
		}
		var passphrase keys.Passphrase
		key, err := keys.Decode(raw, passphrase)
		encrypted := errors.Is(err, keys.ErrLocked)
		if encrypted {
			if passphrase, err = k.passphrase(ctx, "Passphrase of "+path+": "); err != nil {
				return err
			}
			if key, err = keys.Decode(raw, passphrase); err != nil {
				return fmt.Errorf("%s: %w", path, err)
			}
		} else if err != nil {
			return usagef("%s: %w", path, err)
		} else if passphrase, err = k.newPassphrase(ctx, name); err != nil {
			return err
		}
		if k.noPassphrase {
			passphrase = keys.Passphrase{}
		}
		entry, err := k.store().Add(name, key, passphrase)
		if err == nil && path != "-" && !encrypted {
			fmt.Fprintf(k.err, "%s still has the key without encryption\n", path)
		}
		return k.show(k.printNewKey)(entry, err)
	})
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// keyring finds and unlocks the user's keys.
type keyring struct {
	*cli
	passphraseFile string // --passphrase-file
	noPassphrase   bool   // --no-passphrase

	isKeyAnArgument bool // the command has no --key

	named []string // the files of the node's keys that choose has mentioned
}

// withPassphrase adds the flag of commands that unlock a key.
func (k *keyring) withPassphrase(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&k.passphraseFile, "passphrase-file", "", "Read the passphrase from this `FILE`.")
	return cmd
}

// withNewKey adds the flags of commands that store a key.
func (k *keyring) withNewKey(cmd *cobra.Command, run action) *cobra.Command {
	k.withDataDir(k.withJSON(k.withPassphrase(cmd)), k.sayingCreated(run))
	cmd.Flags().BoolVar(&k.noPassphrase, "no-passphrase", false, "Do not encrypt the key.")
	return cmd
}

// sayingCreated makes a command that stores a key report if that begins a new data directory.
func (k *keyring) sayingCreated(run action) action {
	return func(ctx context.Context, args []string) error {
		dir := filepath.Dir(k.store().Dir())
		isNew := !userdir.IsUsed(dir)
		err := run(ctx, args)
		if isNew && userdir.IsUsed(dir) {
			sayCreated(k.err, dir, "")
		}
		return err
	}
}

// noKey returns errNoKey with what to do, which is advice unless that is "".
func (k *keyring) noKey(advice string) error {
	fix := "create one with lp2pnode key new"
	if k.options.given("data-dir") {
		fix += " --data-dir " + shellQuote(k.options.node.DataDir)
	}
	return usagef("%w in %s; %s", errNoKey, k.searched(), cmp.Or(k.keysOfServices(), advice, k.keysElsewhere(), fix))
}

// keysElsewhere says what to do if --data-dir names the directory of a node, but the keys are in the
// default directory. Otherwise it returns "".
func (k *keyring) keysElsewhere() string {
	if !k.options.given("data-dir") {
		return ""
	}
	usual := filepath.Join(k.env.dataDir(), "keys")
	if entries, _ := keys.Open(usual).List(); len(entries) == 0 || k.env.dataDir() == "" || usual == k.store().Dir() {
		return ""
	}
	return fmt.Sprintf("your keys are in %s: leave out %s, and name a node with --api", usual, k.options.values["data-dir"].at("data-dir"))
}

// rewardsHint returns how to spend what the node has mined for its own key, or "" if the user is using that key already.
func (k *keyring) rewardsHint(ctx context.Context, api *client.Client, used chain.Address) string {
	status, err := localStatus(ctx, api)
	if err != nil || status.PeerID == string(used) {
		return ""
	}
	account, err := api.Account(ctx, chain.Address(status.PeerID))
	if err != nil || account.Balance == 0 || hasOrganisations(ctx, api) { // there, the node's key only votes
		return ""
	}
	if entry, found := k.find(chain.Address(status.PeerID)); found {
		return fmt.Sprintf("the node's own key has %d coins: to spend them, add --key %s", account.Balance, k.reference(entry))
	}
	if status.DataDir == "" {
		return "" // its key is on another machine, or in memory
	}
	return fmt.Sprintf("the node's own key has %d coins: to spend them, run %s", account.Balance, k.spendCommand(status.DataDir))
}

// address returns s if it is an address, and else the address of the key with that name.
func (k *keyring) address(s string) (chain.Address, error) {
	if a, err := chain.ParseAddress(s); err == nil {
		return a, nil
	}
	entry, err := k.choose(s)
	if errors.Is(err, keys.ErrName) || errors.Is(err, keys.ErrNotFound) {
		return "", k.withKeysOfServices(usagef("%.60q is neither an address (12D3KooW…) nor the name of a key in %s; lp2pnode key list shows your keys", s, k.searched()))
	}
	return entry.Address, err
}

// unlock returns the secret of a key. It gets the passphrase if the key has one.
func (k *keyring) unlock(ctx context.Context, entry keys.Entry) (key keys.Key, err error) {
	var passphrase keys.Passphrase
	if entry.Encrypted {
		if passphrase, err = k.passphrase(ctx, "Passphrase of key "+entry.Name+": "); err != nil {
			return key, err
		}
	}
	return keysIn(dataDirOf(entry)).Unlock(entry.Name, passphrase)
}

// keyError adds to an error of node/keys what to do.
func keyError(err error) error {
	switch {
	case errors.Is(err, keys.ErrName):
		return asUsage(err)
	case errors.Is(err, keys.ErrNotFound):
		return fmt.Errorf("%w; lp2pnode key list shows all keys", err)
	}
	return err
}

// passphrase returns that of --passphrase-file or LP2P_PASSPHRASE, or asks for one on the terminal.
func (k *keyring) passphrase(ctx context.Context, question string) (p keys.Passphrase, err error) {
	where, text := passphraseVariable, k.env.get(passphraseVariable)
	switch {
	case k.passphraseFile != "":
		where = "--passphrase-file"
		p, err = keys.ReadPassphrase(k.passphraseFile)
	case text != "":
		p, err = keys.NewPassphrase(text)
	default:
		return k.askPassphrase(ctx, question)
	}
	if err != nil {
		return p, usagef("%s: %w", where, err)
	}
	return p, nil
}

// newPassphrase returns the passphrase for a new key. On the terminal it asks twice. With
// --no-passphrase it returns the zero Passphrase.
func (k *keyring) newPassphrase(ctx context.Context, name string) (p keys.Passphrase, err error) {
	switch {
	case k.noPassphrase && k.passphraseFile != "":
		return p, usagef("use either --no-passphrase or --passphrase-file")
	case k.noPassphrase:
		return p, nil
	case k.passphraseFile != "" || k.env.get(passphraseVariable) != "":
		if p, err = k.passphrase(ctx, ""); !p.IsText() {
			fmt.Fprintln(k.err, "warning: the passphrase is not UTF-8, or only a byte order mark, so typed words will not open the key: keep it exactly as it is saved")
		}
		return p, err
	}
	if p, err = k.askPassphrase(ctx, "New passphrase of key "+name+": "); err != nil {
		return p, fmt.Errorf("%w, or pass --no-passphrase", err)
	}
	again, err := k.askPassphrase(ctx, "Repeat it: ")
	if err == nil && !p.Equal(again) {
		err = usagef("the two passphrases differ")
	}
	return p, err
}

// askPassphrase asks on the terminal, and does not show the answer. If ctx ends, it leaves the
// terminal as it was.
func (k *keyring) askPassphrase(ctx context.Context, question string) (p keys.Passphrase, err error) {
	fd, ok := screen.Descriptor(k.in)
	before, err := term.GetState(fd)
	if !ok || err != nil {
		return p, usagef("cannot ask for a passphrase without a terminal: use --passphrase-file or %s", passphraseVariable)
	}
	defer fmt.Fprintln(k.err)
	line, err := k.prompt(ctx, question, func() ([]byte, error) { return term.ReadPassword(fd) })
	if err != nil {
		return p, errors.Join(err, term.Restore(fd, before))
	}
	p, err = keys.NewPassphrase(line)
	return p, asUsage(err)
}
