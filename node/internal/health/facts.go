package health

import (
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/blockwatch"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/node/internal/usage"
)

// Facts is what a node knows of itself at one moment.
type Facts struct {
	Params  chain.Params
	Self    chain.Address
	Running bool          // false in a dry run, which has no network
	Uptime  time.Duration // since the node was opened

	Ended string // names the last block if the validators have ended the ledger, or is ""

	// Found has the sentence of each reported cause whose probe has found it.
	Found map[condition.Cause]string

	Peers    Peers
	Tip      Tip
	Sync     Sync
	Mining   Mining
	Disk     Disk
	Clock    Clock
	Store    Store
	Identity Identity
	Limits   []Limit
	Finality *Finality // nil on a chain without validators

	BrokenRule *BrokenRule // nil unless a block of the best chain is known to break a rule of the embedding program
}

// Peers is what the node knows of its connections.
type Peers struct {
	Connected     int             // nodes
	Readers       int             // further peers, which have no chain
	HasEntries    bool            // the user has given bootstrap addresses
	IgnoredList   bool            // a bootstrap peer counts this open node as a member of its group
	AwaitsList    bool            // the node admits only members, and does not know them yet
	LacksRecovery bool            // a peer is banned for a recovery that this node has not adopted
	CutOff        string          // the code of Node.CutOff
	Isolation     string          // why no remembered peer is reached, or ""
	IsolationFix  string          // what to do about that
	Missing       []MissingPeer   // the most important first
	Open          []chain.Address // members that admit everybody
	OtherList     []chain.Address // members whose list has another owner
	Unreachable   bool            // peers of other networks are connected, but none can dial this node
}

// MissingPeer is a peer that the node wants and has failed to reach.
type MissingPeer struct {
	Name       string // as in "bootstrap peer ID at ADDRESS"
	Error, Fix string
	Configured bool // a bootstrap entry leads to it
	Announced  bool // mDNS does
}

// Tip is what the node knows of the growth of its chain.
type Tip struct {
	Height uint64
	Age    time.Duration

	// These are measured only if the tip is older than StuckAfter.
	LongestWait time.Duration // of a transaction that can be mined, or 0
	SavingTime  time.Duration // for which the record rate can hold the waiting records back
}

// Sync has the heights of a node that is catching up.
type Sync struct {
	Height, Target uint64
	Waiting        string // why the peer with more work is not asked now, or ""
}

// Mining is the state of the miner.
type Mining struct {
	On           bool
	Paused       string // why it does not search for a block, or ""
	PausedByUser bool   // with lp2pnode miner pause
	Resting      bool   // it waits for a transaction, or for the data of an embedding program
	Hashrate     float64
	OwnLimit     float64       // of the hash rate, if the node has chosen one itself, or 0
	ExpectedWait time.Duration // for a block of its own; measured only if the tip is older than StuckAfter
}

// Disk is the state of the disks that the node writes to.
type Disk struct {
	Dir           string // on the fullest one
	Free, MinFree uint64
	Unknown       bool
	Growth        *blockwatch.Growth // nil unless the disk will be full within a week

	Room        uint64 // bytes by which the chain can grow on its disk
	RoomUnknown bool
	Week        usage.Sample
	Hour        *usage.Sample    // measured only while Growth is set, or nil
	MaxPace     time.Duration    // 0 unless the rules have pairs of blocks
	Validators  chain.Validators // after the last final block
}

// Store is the state of the store.
type Store struct {
	Dir        string // of the chain
	AsideDir   string // where the damaged chain is during a refetch
	Damage     string // that a read has met, or ""
	Repair     Progress
	Restore    Restore // measured only while there is damage
	Unreadable string  // why the tip cannot be read, or ""

	Unverified   bool   // it is a quick copy
	Fault        string // that its verification has found, or ""
	Verification Progress
}

// Restore has what decides whether a backup would be a better way out than the repair.
type Restore struct {
	LacksSpace bool          // for the second copy that the repair writes
	Remaining  time.Duration // of the running repair at its rate so far, or 0
	HasPeer    bool          // a connected peer has all blocks that this node had when it found the damage
}

// Progress is how far a task in the background has come.
type Progress struct {
	Done, Total uint64
	Failure     string // of the last attempt, or ""
}

// Identity is what the node knows of its key.
type Identity struct {
	External bool          // a signer outside the program has the key
	SignTime time.Duration // of its last signature
	Copied   string        // describes another node with this key that has to stay out of the network, or is ""

	Lost       chain.Address // a validator whose key this node has replaced, or ""
	KeyFile    string
	FormerFile string // which lists the replaced keys
}

// Finality is what the node knows of the validators.
type Finality struct {
	Height     uint64        // of the last final block
	Lag        time.Duration // the age of the first block that is not final, or 0
	Silent     string        // why this validator does not vote, or ""
	LateTip    string        // why the tip came too late for votes, or ""; measured only if Lag exceeds StuckAfter
	Validators []Validator   // ascending by address
	LeftOut    *LeftOut      // nil unless blocks become final without a record
}

// Validator is a validator as this node sees it.
type Validator struct {
	Address           chain.Address
	Power             uint64
	Connected         bool          // it is a peer of this node
	Ahead             time.Duration // of its clock, if it is a peer
	Missing           string        // why it seems not to work, or ""
	Name              string        // its organisation, or as it calls itself, or ""
	Contradicts       bool          // it has signed votes that contradict each other
	ConflictingBlocks string        // as DescribeConflict returns it, or ""
}

// LeftOut is a record that the final blocks could have included.
type LeftOut struct {
	ID        chain.Hash
	Waited    time.Duration
	Producers []blockwatch.Share // of the blocks that became final meanwhile
}

func (f *Facts) holds(cause condition.Cause) bool { return f.Found[cause] != "" }

// Has reports whether a cause that was found has an effect.
func (f *Facts) Has(e condition.Effect) bool {
	for cause := range f.Found {
		if cause.Row().Effects&e != 0 {
			return true
		}
	}
	return false
}
