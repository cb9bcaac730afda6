package node

import (
	"bytes"
	"cmp"
	"crypto"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"
	"github.com/multiformats/go-multiaddr"
	"github.com/oasisprotocol/curve25519-voi/primitives/ed25519"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/lru"
	"github.com/lp2pnode/lp2pnode/internal/payee"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/p2p"
)

const (
	// DefaultPort is the TCP and UDP port of a node whose configuration names no address.
	DefaultPort = 9470

	// DefaultMinFree is the free space, in bytes, below which a node stops writing. The store
	// merges its tables into new ones before it removes the old, which can take more than 64 MiB.
	DefaultMinFree = 256 << 20

	// cachedKeys is how many senders' keys are kept expanded, in about 7 MB.
	cachedKeys = 4096
)

// Config configures a node. Start with ConfigFor.
type Config struct {
	DataDir   string       // "" keeps everything in memory and listens on free ports
	Params    chain.Params // the chain; LANParams if zero
	Listen    []string     // multiaddrs; DefaultPort on IPv4 and IPv6 if empty
	Announce  []string     // multiaddrs to announce instead of the observed ones
	Bootstrap []string     // multiaddrs of peers, see bootstrap.ParseEntries
	MDNS      bool         // find peers of the same chain on the LAN
	Reach     bool         // traverse NATs, and relay for peers that cannot be reached

	// NodeSigner, if not nil, has the node's Ed25519 key, for example in a hardware module or a key service.
	// node.key then only names that key, and Open fails if it names another or holds a private key. The node asks
	// for about ten signatures a second, and waits two seconds for each. It drops some that it has asked for, so
	// the signer must not publish them. If NodeSigner is nil and node.key only names a key, ssh-agent signs.
	NodeSigner crypto.Signer

	// MembersOnly gets the member list from a Bootstrap peer if the data directory has none.
	// Without Bootstrap, it creates a group that this node owns.
	MembersOnly bool

	// ShareGenesis hands out the genesis file to new nodes, so that they need only this node's address. A node
	// declines anyway if it admits only members, its API needs a token for reading, or its chain has organisations.
	ShareGenesis bool

	// Provisional says that a node without DataDir has the built-in chain only because no bootstrap peer has handed out its
	// own. It then refuses transactions until one of those peers turns out to be on that chain. A data directory has a mark instead.
	Provisional bool

	// MaxGuests is how many libp2p programs may read and publish blocks without being nodes, and
	// 0 admits none. A node has no such guests without ShareGenesis, or if it has members, organisations or a token for reading.
	MaxGuests int

	// JoinCommand returns the command that the node suggests if a peer at an address hands out another chain.
	// If it is nil, the command is lp2pnode join with that address.
	JoinCommand func(address string, genesis chain.Hash) string

	// Trust is the hash of a final block, or zero. The node follows only a chain that has this
	// block, so that keys of former validators cannot mislead it (protocol §12.7). On a chain without validators, it
	// may be any block, and the node refuses each branch that lacks it, however much work that has. The data
	// directory keeps such a pin once the node has reached it, and zero then stands for that block.
	Trust chain.Hash
	// Unpin removes the pin that the data directory has kept. It needs a chain without validators, and a zero Trust.
	Unpin bool

	// CheckHeader, CheckLink and CheckTransaction add your own rules to the validator, on a mined chain of your own that
	// has no validators. An error refuses the block or transaction under the rule "own". height is that of the
	// transaction's block, or the next one for the mempool. Open checks the newest stored blocks again, and Run the older
	// ones. If one of them fails, the node goes on, and Node.Warnings has the code "rule_broken".
	//
	// CheckLink also gets the header of the block's parent, which need not be the tip. The parent of block 1 is the
	// genesis block, whose Data is not yours.
	//
	// The rules are a soft fork that every node should run, so a node that has any withholds its genesis file. The functions must
	// be quick and safe for concurrent use, depend only on their arguments, and not call the node. See docs/own-chain.md.
	CheckHeader      func(chain.Header) error
	CheckLink        func(parent, header chain.Header) error
	CheckTransaction func(t chain.Transaction, height uint64) error

	Mine         bool
	MineEmpty    bool          // also mine blocks without transactions
	MineAlone    bool          // also mine before a configured peer has connected
	MinerAddress chain.Address // gets the rewards; "" is the address of the node's own key
	MinerThreads int           // at least 1
	MaxHashrate  float64       // hashes per second of all threads; 0 is no limit
	BlockData    string        // the miner's note in each block, at most chain.MaxNoteBytes

	// NextBlockData, if not nil, replaces BlockData. It needs Mine, and a chain with proof of work. The miner's goroutine
	// calls it with the parent of the next block, at each new tip and about once a second. While ok is false, the miner
	// rests, and waiting transactions stay in the mempool. Without MineEmpty, the data also waits for a transaction.
	//
	// A call does not mean that a block follows, so return the same data until a parent shows that it is in the chain. The
	// function may read from the node, but has to return quickly, because Run cannot end before it does.
	NextBlockData func(parent chain.Header) (data string, ok bool)

	// MatchHashrate applies while MaxHashrate is 0. When the node first mines in its data directory, and the other
	// miners have less than a tenth of its hash rate, it limits itself to their rate from then on. Otherwise it
	// would raise the difficulty so far that they stall when it leaves.
	MatchHashrate bool

	// MineHeartbeat lets a validator without MineEmpty make a block without transactions if it has not
	// voted since its start, or for five minutes. So an idle chain shows which validators work.
	MineHeartbeat bool

	MaxPeers int    // above it, the least useful connections are closed; 0 is 128
	MinFee   uint64 // units per started 1,000 bytes that a transaction must pay to wait here
	FreeRate uint64 // bytes per second for transactions without a fee in this node's blocks; 0 is 1,600
	MinFree  uint64 // free bytes on disk below which writes pause; 0 is DefaultMinFree

	// RecordRate is the bytes per second for all transactions except orders in this node's blocks, on a
	// chain with organisations. The blocks of all validators count against it. 0 is no limit.
	RecordRate uint64

	// BlocksPerSlot is by how many blocks with transactions this validator lets the chain grow in each slot in the
	// long run, under chain.PairRules, whatever their size. The blocks of all validators count against it. 0 allows
	// one full block or up to five smaller ones.
	BlocksPerSlot uint64

	// Pace is the time between two small pairs of blocks that this validator keeps in the long run, under
	// chain.PairRules. Bursts, backlogs and orders do not wait for it. It is at most five slots, and 0 sets none. If
	// BlocksPerSlot is slower, that decides.
	Pace time.Duration

	Agent     string // name and version, which peers see
	APIURL    string // where you serve package api, so that commands find it through the data directory; "" is no API
	CacheSize int64  // bytes of the store's cache; at least 12 MiB are used, except that 1 turns the cache off
	SyncAhead int    // bytes of blocks downloaded ahead while syncing; 0 is 32 MiB
	Metrics   bool   // include libp2p's metrics; they count per process, not per node
	Logger    *slog.Logger

	// Simulations replace these. Zero values are the real ones.
	FS     vfs.FS           // the disk; if nil, the real one, or memory if DataDir is ""
	Libp2p []libp2p.Option  // added to those of the host
	Sealer miner.Sealer     // finds proofs of work; if nil, the CPU, or the node's key where validators take turns
	Now    func() time.Time // time.Now if nil

	// AnyFork makes the node keep side blocks at any depth, and any number of them, so that a test can cause any reorg.
	// It is only for a development chain, because peers could fill the disk. A chain with validators ignores it.
	AnyFork bool
}

// DefaultConfig returns the configuration of `lp2pnode` without flags, except for MatchHashrate, for
// DataDir, which is empty, and for what depends on the chain or the machine. ConfigFor adds that.
func DefaultConfig() Config {
	return Config{
		MDNS:         true,
		Reach:        true,
		ShareGenesis: true,
		MaxGuests:    defaults.Laptop.Guests,
		Mine:         true,
		MineEmpty:    true,
		MinerThreads: 1,
		Agent:        "lp2pnode",
		Logger:       slog.New(slog.DiscardHandler),
	}
}

// LANParams returns the built-in chain `lan`, which is for trials: any heavier chain
// of it replaces yours. A group that keeps records creates its own chain.
func LANParams() chain.Params {
	return chain.Params{
		Allocations:       map[chain.Address]uint64{},
		BlockIntervalMS:   10_000,
		ChainID:           "lan",
		Consensus:         "pow",
		InitialDifficulty: 1 << 24,
		MaxBlockBytes:     1_000_000,
		MaxDataBytes:      32 << 10,
		RetargetWindow:    45,
		Reward:            50,
		Timestamp:         1_793_491_200_000, // 2026-11-01T00:00:00Z
	}
}

// settings is a valid Config with its defaults set and its addresses parsed.
type settings struct {
	Config
	dir       string // DataDir, or a directory in memory
	rules     *chain.Rules
	listen    []p2p.Address
	announce  []multiaddr.Multiaddr
	bootstrap []bootstrap.Entry
}

// validate sets the defaults of a Config and checks it. It uses neither disk nor network.
func validate(cfg Config) (settings, error) {
	s := settings{Config: cfg}
	s.setDefaults()
	var err error
	if s.rules, err = chain.NewRules(s.Params); err != nil {
		return s, fmt.Errorf("genesis: %w", err)
	}
	if s.rules.KeyCache, err = lru.New[chain.Address, *ed25519.ExpandedPublicKey](cachedKeys); err != nil {
		return s, err
	}
	if s.bootstrap, err = bootstrap.ParseEntries(s.Bootstrap); err != nil {
		return s, err
	}
	if s.announce, err = parseAddrs("announce", s.Announce); err != nil {
		return s, err
	}
	listen, err := parseAddrs("listen", s.Listen)
	if err != nil {
		return s, err
	}
	for _, a := range listen {
		s.listen = append(s.listen, p2p.Address{Addr: a, Named: true})
	}
	if len(listen) == 0 {
		s.listen = defaultListen(s.DataDir == "")
	}
	if s.RecordRate != 0 && s.Params.Organisations == nil {
		return s, fmt.Errorf("record-rate: chain %q has no organisations: remove the setting, and limit its growth with free-rate and min-fee", s.Params.ChainID)
	}
	if s.MaxGuests < 0 {
		return s, fmt.Errorf("max-guests: want 0 or more, got %d", s.MaxGuests)
	}
	if most := ledger.MaxPace(&s.Params); s.Pace < 0 || s.Pace > most {
		return s, fmt.Errorf("pace: want at most %s, which is five slots of chain %q, got %s: validators would take a longer wait for censorship", most, s.Params.ChainID, s.Pace)
	}
	return s, cmp.Or(s.checkOwnRules(), s.checkMining())
}

func (s *settings) hasOwnRules() bool {
	return s.CheckHeader != nil || s.CheckLink != nil || s.CheckTransaction != nil
}

func (s *settings) checkOwnRules() error {
	const advice = "create a mined chain with lp2pnode genesis new, or put the rules into an application (package node/app) on a chain with validators"
	switch {
	case !s.hasOwnRules():
		return nil
	case s.Params.Validators != nil:
		return fmt.Errorf("own rules: chain %q has validators, whose final blocks no node may refuse: %s", s.Params.ChainID, advice)
	case bytes.Equal(s.Params.Canonical(), LANParams().Canonical()):
		return fmt.Errorf("own rules: every plain node on the LAN joins the built-in chain %q: %s", s.Params.ChainID, advice)
	}
	return nil
}

func (s *settings) setDefaults() {
	if s.Params.Consensus == "" {
		s.Params = LANParams()
	}
	if s.Now == nil {
		s.Now = time.Now
	}
	s.Logger = cmp.Or(s.Logger, slog.New(slog.DiscardHandler))
	s.MinFree = cmp.Or(s.MinFree, DefaultMinFree)
	s.Agent = cmp.Or(s.Agent, "lp2pnode")
	s.dir = cmp.Or(s.DataDir, "/lp2pnode")
	if s.FS == nil {
		s.FS = vfs.Default
		if s.DataDir == "" {
			s.FS = vfs.NewMem()
		}
	}
}

// path returns the path of a file in the data directory.
func (s *settings) path(file string) string { return s.FS.PathJoin(s.dir, file) }

// defaultListen returns the addresses of a node whose configuration names none.
func defaultListen(freePort bool) []p2p.Address {
	port := DefaultPort
	if freePort {
		port = 0
	}
	var addrs []p2p.Address
	for _, form := range []string{"/ip4/0.0.0.0/tcp/%d", "/ip4/0.0.0.0/udp/%d/quic-v1", "/ip6/::/tcp/%d", "/ip6/::/udp/%d/quic-v1"} {
		addrs = append(addrs, p2p.Address{Addr: multiaddr.StringCast(fmt.Sprintf(form, port))})
	}
	return addrs
}

func parseAddrs(setting string, texts []string) ([]multiaddr.Multiaddr, error) {
	var addrs []multiaddr.Multiaddr
	for _, text := range texts {
		a, err := multiaddr.NewMultiaddr(text)
		if err != nil {
			return nil, fmt.Errorf("%s %q: %w; write it like /ip4/0.0.0.0/tcp/%d", setting, text, err, DefaultPort)
		}
		addrs = append(addrs, a)
	}
	return addrs, nil
}

// maxAhead is F of protocol §7: how far a block's timestamp may be ahead of the clock.
func (s *settings) maxAhead() time.Duration {
	return time.Duration(s.Params.MaxAheadMS()) * time.Millisecond
}

func (s *settings) checkMining() error {
	if s.MinerAddress != "" {
		if err := payee.Check(s.MinerAddress); err != nil {
			return fmt.Errorf("miner address: %w", err)
		}
	}
	switch {
	case len(s.BlockData) > chain.MaxNoteBytes:
		return fmt.Errorf("block data: want at most %d bytes, got %d", chain.MaxNoteBytes, len(s.BlockData))
	case s.NextBlockData != nil && s.Params.HasSchedule():
		return fmt.Errorf("NextBlockData needs proof of work, but chain %q has the consensus %s: submit your data in transactions", s.Params.ChainID, s.Params.Consensus)
	case s.NextBlockData != nil && !s.Mine:
		return errors.New("NextBlockData is set, but Mine is false: turn on Mine, or leave NextBlockData nil")
	case s.Mine && s.MinerThreads < 1:
		return fmt.Errorf("miner threads: want at least 1, got %d", s.MinerThreads)
	case s.MaxHashrate < 0:
		return fmt.Errorf("max hashrate: want 0 (no limit) or more, got %g", s.MaxHashrate)
	case s.Mine && !s.MineEmpty && s.Params.RetargetWindow != 0:
		return fmt.Errorf("mine-empty=false needs a chain with a fixed difficulty (retarget_window 0): chain %q would lower its difficulty while it is idle", s.Params.ChainID)
	}
	return nil
}
