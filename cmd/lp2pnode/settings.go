package main

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"unicode"
	"unicode/utf8"

	"github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// defaultAPI is where a node's API listens, and where commands look for it.
const defaultAPI = "127.0.0.1:9471"

// ephemeralAPI takes its place with --ephemeral.
const ephemeralAPI = "127.0.0.1:0"

// options are the settings of a node, read and checked.
type options struct {
	node        node.Config
	api         string // host:port, or "" for no API
	apiHosts    []string
	access      accessOptions
	name        string // of the node
	ephemeral   bool
	genesisFile string // "" is the built-in chain, or one that a peer has handed out
	debug       bool
	memory      uint64 // bytes that this process may use
	heap        int64  // bytes, see defaults.Profile
	logLevel    slog.Level
	logFormat   string // "auto", "human", "text" or "json"

	predecessors []chain.Params

	configFile       string // --config
	configDir        string // of the configuration file, or ""
	directoryFile    string // the settings file of the data directory, or "" if none was read
	applicantName    string // see settings
	writtenDir       string // the data directory as the user has written it
	hasEditedGenesis bool   // the data directory's genesis file is wrong, and --genesis has the original

	env      environment
	values   map[string]value // of all settings, by name
	warnings *nodeWarnings
	location location
	earlyAPI *apiAddress // that found or join has opened before the start of the node, or nil

	limitRecoveries func(*client.Client) error // see settings.limitRecoveries
}

// given reports whether the user has given a setting in any way.
func (o *options) given(name string) bool { return o.values[name].source != fromDefault }

// isFlag reports whether a setting is on the command line.
func (o *options) isFlag(name string) bool { return o.values[name].source == fromFlag }

// setting is a flag, a variable and a key of the configuration file.
type setting struct {
	name string // LP2P_NAME is the variable
	arg  string // name of the value in the help
	def  string
	help string
	field
}

// settings returns all settings. Their set functions write to o.
func (o *options) settings() []setting {
	n := &o.node
	return []setting{
		{"bootstrap", "ADDRESS", "", "Join through the node at this multiaddr or host name. Give two if one may be offline. Without --genesis, a new data directory takes the open chain that is there.", list(&n.Bootstrap, checkBootstrap)},
		{"listen", "MULTIADDR", "", "Listen for peers on this address. The default is TCP and UDP port 9470.", list(&n.Listen, checkOwnAddress)},
		{"announce", "MULTIADDR", "", "Tell peers to reach this node at this address, if it is not one of the machine's own.", list(&n.Announce, checkOwnAddress)},
		{"data-dir", "DIR", o.env.dataDir(), "Use the node key and chain in this directory.", text(o.setDataDir)},
		{"node-key-agent", "KEY", "", "Keep the node key in ssh-agent instead of the data directory. Give its fingerprint, comment or address. The node remembers the key, and finds the agent through SSH_AUTH_SOCK.", text(o.setNodeKeyAgent)},
		{"ephemeral", "", "false", "Keep everything in memory, and listen on free ports.", boolean(&o.ephemeral)},
		{"genesis", "FILE", "", "Initialize a new data directory with this genesis file instead of the built-in chain lan.", text(o.setGenesis)},
		{"predecessor", "GENESIS", "", "Name the genesis file of an earlier ledger, so that the web UI can check the receipts of that ledger. Repeat the flag for each earlier ledger.", field{kindFiles, o.setPredecessors}},
		{"share-genesis", "", "true", "Hand out the genesis file, so that a new node needs only this node's address. A node never does so if it admits only members, requires a token for reading, or has a chain with organisations.", boolean(&n.ShareGenesis)},
		{"trust", "HASH", "", "Follow only a chain that contains the block with this hash. With validators, get the hash of a recently finalized block from a source that you trust. On a mined chain, it pins any block, and the node refuses every chain without it, however much work that has. The node keeps a pin that it has reached, until it reaches another one or you pass --trust none.", text(o.setTrust)},
		{"name", "NAME", "", "Give the node a name of up to 32 bytes. It is shown to peers, and appears in the node's blocks unless --block-data is set.", text(o.setName)},
		{"mdns", "", "true", "Discover nodes of the same chain on the local network with mDNS.", boolean(&n.MDNS)},
		{"reach", "", "true", "Use NAT traversal to reach nodes on other networks, and act as a relay for nodes that need one.", boolean(&n.Reach)},
		{"members-only", "", "false", "Admit only members. The node creates a permissioned network as its owner or, with --bootstrap, fetches the member list from that peer. Once the node has the list, you can omit this setting.", boolean(&n.MembersOnly)},
		{"mine", "", "true", "Produce blocks, either by mining or as a validator.", boolean(&n.Mine)},
		{"mine-empty", "", "true", "Produce blocks even when there are no transactions.", boolean(&n.MineEmpty)},
		{"mine-heartbeat", "", "false", "Under proof of authority, suppress empty blocks except for a heartbeat after five idle minutes. This is the default on a chain with organisations, and --mine-empty overrides it.", boolean(&n.MineHeartbeat)},
		{"mine-alone", "", "false", "Produce blocks without first waiting for a connection to a known peer.", boolean(&n.MineAlone)},
		{"miner-address", "ADDRESS", "", "Pay block rewards to this address, or to your key with this name, instead of the node's own key.", text(o.setMinerAddress)},
		{"miner-threads", "N", "1", "Mine with this number of threads.", integer(1, 1024, func(count uint64) { n.MinerThreads = int(count) })},
		{"max-hashrate", "N", "0", "Limit mining to this many hashes per second across all threads. Use 0 for no limit. Without this setting, a new miner that is over ten times as fast as the others limits itself to their rate.", field{kindNumber, o.setMaxHashrate}},
		{"block-data", "TEXT", "", "Include this text, of up to 256 bytes, in each block that the node produces.", text(o.setBlockData)},
		{"min-fee", "AMOUNT", "0", "Accept only transactions that pay at least this fee per 1,000 bytes. This setting is ignored on a chain with organisations.", integer(0, canonical.MaxInteger, func(fee uint64) { n.MinFee = fee })},
		{"free-rate", "BYTES", "1600", "Allow records without a fee this many bytes per second in the node's blocks. On a chain with organisations, use --record-rate instead.", integer(1, 1<<30, func(rate uint64) { n.FreeRate = rate })},
		{"record-rate", "BYTES", "0", "On a chain with organisations, limit records to this many bytes per second, shared equally among the organisations. All validators have to set it. Use 0 for no limit.", integer(0, 1<<30, func(rate uint64) { n.RecordRate = rate })},
		{"blocks-per-slot", "N", "0", "Under rules 2, let the chain grow by this many blocks with records in each slot, once a burst of 1,000 blocks is used up. Use 0 for one full block or up to five smaller ones. All validators have to set it. To spare disks, prefer --pace.", integer(0, 1000, func(count uint64) { n.BlocksPerSlot = count })},
		{"pace", "DURATION", "0s", "Under rules 2, keep this time between small pairs of blocks, once a burst of 1,000 is used up. It can be up to five slots, and makes a busy ledger smaller and its receipts slower. Backlogs and governance do not wait. All validators have to set it.", text(o.setPace)},
		{"api", "HOST:PORT", defaultAPI, "Serve the API and web UI at this address, or pass off.", field{kindAddresses, o.setAPI}},
		{"hosts", "NAME", "", "Accept API requests for this host name, such as a proxy's. IP addresses and localhost are always accepted.", list(&o.apiHosts, checkHostName)},
		{"cors-origins", "ORIGIN", "", "Let web pages of this origin, such as https://app.example.org, call the API. They have at most the rights of a reading token.", list(&o.access.origins, checkOrigin)},
		{"api-auth", "MODE", "auto", "Choose whether reading from the API requires a token: token, open or auto. With auto, a node that admits only members requires one.", oneOf(o.access.setAuth, "auto", "token", "open")},
		{"tls-cert", "FILE", "", "Require TLS for API requests from other machines, using this PEM certificate chain. The file is reloaded when it changes.", pathField(&o.access.certFile)},
		{"tls-key", "FILE", "", "Read the TLS private key from this PEM file, if it is not in the certificate file.", pathField(&o.access.keyFile)},
		{"profile", "NAME", defaults.Laptop.Name, "Choose resource limits that suit the machine: pi, laptop or server.", text(o.setProfile)},
		{"cache-mib", "MIB", "0", "Cache this many MiB of data read from disk. The node uses at least 12, because new data takes 8 of them. With 0, the profile decides.", integer(1, maxMiB, func(size uint64) { n.CacheSize = int64(size * mib) })},
		{"min-free-mib", "MIB", strconv.Itoa(node.DefaultMinFree / mib), "Stop writing when free disk space falls below this many MiB.", integer(1, maxMiB, func(size uint64) { n.MinFree = size * mib })},
		{"max-peers", "N", "0", "Close the least useful connections when there are more than this number, which is at least 48. With 0, the profile decides.", integer(defaults.MinPeers, 10_000, func(count uint64) { n.MaxPeers = int(count) })},
		{"max-guests", "N", strconv.Itoa(defaults.Laptop.Guests), "Let this many libp2p programs read and publish blocks without being nodes. Use 0 for none. Without this setting, the profile decides. A node has such guests only if it hands out its genesis file.", integer(0, 10_000, func(count uint64) { n.MaxGuests = int(count) })},
		{"debug", "", "false", "Serve Go profiles under /debug/pprof/ to requests that carry the API token.", boolean(&o.debug)},
		{"log-level", "LEVEL", "info", "Log messages at this level and above: debug, info, warn or error.", oneOf(func(s string) { _ = o.logLevel.UnmarshalText([]byte(s)) }, "debug", "info", "warn", "error")},
		{"log-format", "FORMAT", "auto", "Write the log in this format: human, text or json. With auto, the node uses human on a terminal and text elsewhere.", oneOf(func(s string) { o.logFormat = s }, "auto", "human", "text", "json")},
	}
}

// reloadable names the settings that SIGHUP applies to a running node.
var reloadable = []string{"bootstrap", "max-hashrate", "min-fee", "record-rate", "min-free-mib", "log-level"}

// kind is the type of a setting in a TOML file.
type kind string

const (
	kindString    kind = `a text in quotes`
	kindList      kind = `a list like ["…", "…"]`
	kindAddresses kind = `an address in quotes, or a list of them`
	kindBool      kind = `true or false`
	kindNumber    kind = `a number`
)

// field checks the text of a value and stores it.
type field struct {
	kind kind
	set  func(string) error
}

func text(set func(string) error) field { return field{kindString, set} }

func boolean(to *bool) field {
	return field{kindBool, func(s string) (err error) {
		*to, err = input.Bool(s)
		return err
	}}
}

func integer(low, high uint64, set func(uint64)) field {
	return field{kindNumber, func(s string) error {
		n, err := input.Uint(s, low, high)
		if err != nil {
			return err
		}
		set(n)
		return nil
	}}
}

func oneOf(set func(string), choices ...string) field {
	return text(func(s string) error {
		if !slices.Contains(choices, s) {
			return fmt.Errorf("want %s, got %.60q", strings.Join(choices, ", "), s)
		}
		set(s)
		return nil
	})
}

// list takes texts with commas between them.
func list(to *[]string, check func(string) error) field {
	return field{kindList, func(s string) error {
		*to = input.List(s)
		for _, entry := range *to {
			if err := check(entry); err != nil {
				return err
			}
		}
		return nil
	}}
}

func checkBootstrap(s string) error {
	if _, err := bootstrap.ParseEntries([]string{s}); err != nil {
		return cmp.Or(errors.Unwrap(err), err) // the caller names the setting
	}
	return nil
}

// checkOwnAddress checks an address of this node, which has no peer id.
func checkOwnAddress(s string) error {
	const example = "want an address like /ip4/0.0.0.0/tcp/9470 or /dns4/node.example.org/tcp/9470"
	addr, err := multiaddr.NewMultiaddr(s)
	if err != nil {
		return fmt.Errorf("%s, got %.120q", example, s)
	}
	for _, part := range addr {
		if code := part.Protocol().Code; code == multiaddr.P_P2P || code == multiaddr.P_CIRCUIT {
			return fmt.Errorf("%s, without /%s, got %.120q", example, part.Protocol().Name, s)
		}
	}
	return nil
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9_.-]*[A-Za-z0-9])?$`)

const maxHostNameBytes = 253

func checkHostName(s string) error {
	if len(s) > maxHostNameBytes || !hostName.MatchString(s) {
		return fmt.Errorf("want a name like node.example.org, without scheme and port, got %.120q", s)
	}
	return nil
}

func (o *options) setDataDir(dir string) (err error) {
	if dir == "" {
		return nil
	}
	if o.node.DataDir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if info, err := os.Stat(o.node.DataDir); err == nil && !info.IsDir() || errors.Is(err, syscall.ENOTDIR) && !errors.Is(err, os.ErrNotExist) { // Windows has one number for both
		return fmt.Errorf("%s is not a directory", o.node.DataDir)
	}
	return nil
}

func (o *options) setGenesis(path string) (err error) {
	if o.genesisFile = path; path != "" {
		o.node.Params, err = readGenesis(path, nil)
	}
	return err
}

// maxNameBytes leaves half of the agent string to the version.
const maxNameBytes = 32

func (o *options) setTrust(text string) (err error) {
	o.node.Trust = chain.Hash{}
	o.node.Unpin = strings.EqualFold(text, "none")
	switch {
	case text == "" && o.values["trust"].source == fromFlag: // An unset variable in a script must not start a node without its pin.
		return errors.New("it is empty: pass the hash of a block, or none to remove the pin of a mined chain")
	case text == "" || o.node.Unpin:
		return nil
	}
	o.node.Trust, err = input.Hash(text)
	if err == nil && o.node.Trust == (chain.Hash{}) {
		return errors.New("no block has a hash of zeros: pass the hash of a block, or none to remove the pin of a mined chain")
	}
	return err
}

func (o *options) setName(s string) error {
	odd := strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
	if len(s) > maxNameBytes || odd || !utf8.ValidString(s) || strings.TrimSpace(s) != s {
		return fmt.Errorf("want at most %d bytes of printable text, such as desk-7, got %.60q", maxNameBytes, s)
	}
	o.name, o.node.Agent = s, agent(persistentAgent, s)
	return nil
}

func (o *options) setMaxHashrate(s string) error {
	rate, err := input.Number(s)
	if err != nil {
		return fmt.Errorf("want a number of hashes per second, or 0 for no limit, got %.60q", s)
	}
	o.node.MaxHashrate = rate
	return nil
}

func (o *options) setPace(s string) (err error) {
	o.node.Pace, err = input.Duration(s)
	return err
}

func (o *options) setBlockData(s string) error {
	if len(s) > chain.MaxNoteBytes || !utf8.ValidString(s) {
		return fmt.Errorf("want at most %d bytes of UTF-8, got %d: %.60q", chain.MaxNoteBytes, len(s), s)
	}
	o.node.BlockData = s
	return nil
}

func (o *options) setAPI(s string) error {
	if s == "off" {
		return nil
	}
	if isList(s) {
		return fmt.Errorf("want the one address at which the node listens, got a list: pass one, such as --api %s", defaultAPI)
	}
	_, port, err := net.SplitHostPort(s)
	if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil {
		return fmt.Errorf("want HOST:PORT like %s, or off, got %.120q", defaultAPI, withoutPassword(s))
	}
	o.api = s
	return nil
}

// chooseEmptyBlocks applies the defaults of the chain where the user has chosen nothing.
func (o *options) chooseEmptyBlocks() {
	n := &o.node
	if node.ConfigFor(n.Params).MineHeartbeat && !o.given("mine-heartbeat") {
		n.MineHeartbeat, o.values["mine-heartbeat"] = true, value{"true", fromDefault, "default with organisations"}
	}
	if n.MineHeartbeat && defaults.MayRest(n.Params) && !o.given("mine-empty") {
		n.MineEmpty, o.values["mine-empty"] = false, value{"false", fromDefault, "default with mine-heartbeat"}
	}
}

// combine checks and applies settings that depend on others.
func (o *options) combine() error {
	o.nameAfterOrganisation()
	o.node.BlockData = cmp.Or(o.node.BlockData, o.name)
	if o.ephemeral {
		ephemeral, dir := o.values["ephemeral"], o.values["data-dir"]
		if dir.source >= ephemeral.source {
			return fmt.Errorf("%s keeps everything in memory, %s on disk: use only one of them", ephemeral.at("ephemeral"), dir.at("data-dir"))
		}
		o.node.DataDir = ""
		o.node.Agent = agent(p2p.EphemeralAgent, o.name)
		o.values["data-dir"] = value{"", ephemeral.source, ephemeral.where}
		if !o.given("api") {
			o.api = ephemeralAPI
			o.values["api"] = value{o.api, ephemeral.source, ephemeral.where}
		}
	} else if o.node.DataDir == "" {
		return errors.New("there is no home directory for the data: pass --data-dir or --ephemeral")
	} else if err := cmp.Or(o.checkNewDirectory(), o.chooseChain()); err != nil {
		return err
	}
	o.chooseEmptyBlocks()
	o.node.ShareGenesis = o.node.ShareGenesis && o.reading() != client.ReadingToken
	o.node.MatchHashrate = !o.given("max-hashrate")
	o.node.JoinCommand = o.switchCommand()
	needsEmptyBlocks := o.node.Params.RetargetWindow != 0 && !o.adoptsChain()
	if needsEmptyBlocks && !o.node.MineEmpty {
		return fmt.Errorf("%s=false does not work with chain %s, which adjusts its difficulty to the time between blocks: leave it out, or make a chain with lp2pnode genesis new --window 0",
			o.values["mine-empty"].at("mine-empty"), o.node.Params.ChainID)
	}
	return nil
}

const (
	mib    = 1 << 20
	maxMiB = 1 << 20 // largest size that a setting takes
)

// setProfile applies a profile. It replaces sizes of 0, which come later in the list of settings.
func (o *options) setProfile(name string) error {
	p, err := defaults.FindProfile(name) // the sizes are set anyway, so that an unknown name is the only error
	where := fmt.Sprintf("profile %s, %d MiB of memory", name, o.memory/mib)
	for setting, size := range map[string]defaults.Share{"cache-mib": p.Cache, "max-peers": p.Peers} {
		if v := o.values[setting]; v.text == "0" {
			o.values[setting] = value{fmt.Sprint(size.Of(o.memory)), v.source, where}
		}
	}
	if v := o.values["max-guests"]; v.text != "" && !o.given("max-guests") && p.Guests != defaults.Laptop.Guests {
		o.values["max-guests"] = value{strconv.Itoa(p.Guests), v.source, "profile " + name}
	}
	o.heap, o.node.SyncAhead = p.Heap(o.memory), p.SyncAhead(o.memory)
	return err
}

var availableMemory = defaults.Memory
