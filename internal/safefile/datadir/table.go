package datadir

//go:generate go test -run TestManualHasTheTable -update .

// The names in a data directory that this program spells in more than one package.
const (
	DatabaseName     = "chain"
	GenesisName      = "genesis.json"
	ManifestName     = "backup.json"
	MembersName      = "members.json"
	GroupName        = "group.json"
	PeersName        = "peers.json"
	PinName          = "pin.txt"
	FoundingName     = "founding.json"
	KeysName         = "keys"
	NodeKeyName      = "node.key"
	TokenName        = "api.token"
	ReadersName      = "tokens.json"
	BansName         = "bans.json"
	InvitationsName  = "invitations.json"
	CatchUpName      = "catch-up.json"
	LastSnapshotName = "last-snapshot"
	LastBackupName   = "last-backup"
	TrialMarkName    = "provisional.txt"
	SettingsName     = "lp2pnode-settings.toml"
	OrganisationName = "organisation.txt"
)

// Scope says what a file belongs to.
type Scope int

const (
	// OfNode files stay when the directory gets another chain.
	OfNode Scope = iota
	// OfChain files would be wrong for another chain.
	OfChain
	// OfGroup files would be too, but only a chain with members or validators has them. Beside an open
	// trial, they are those of the next chain, which an operator has put there together with the keys.
	OfGroup
)

// Backups says which backups have a file.
type Backups int

const (
	// InNoBackup is for secrets of the node, for what is harmful when it is outdated, and for what the node can do without.
	InNoBackup Backups = iota
	// InNightlyJob is for what that job stores beside a snapshot, and what only the operator puts back.
	InNightlyJob
	// InMinedSnapshots is InSnapshots on a chain without validators, and InNoBackup on any other. It is for the node
	// key, which owns a miner's rewards, but with which a copy of a validator could vote twice.
	InMinedSnapshots
	// InSnapshots is for what the same operator needs again. The nightly job stores a snapshot.
	InSnapshots
	// InEveryBackup is for what an auditor may see.
	InEveryBackup
)

// Entry is a file or directory in a data directory.
type Entry struct {
	Name    string // a pattern of path.Match, if the entry is OfNode and InNoBackup
	Scope   Scope
	Backups Backups
	Content string // for the manual
}

// Table lists everything that the program keeps in a data directory, except for temporary files and what it has set aside.
//
// A chain is set aside in this order, which makes a crash at any point harmless. Until the database has moved, the
// directory has its chain without some notes that it can do without. Then it has a chain that has not started yet.
// Without the genesis file, it is a new directory with keys. The next start handles each of these like any other.
var Table = []Entry{
	{NodeKeyName, OfNode, InMinedSnapshots, "The node's identity, with which a validator signs, and which owns a miner's rewards."},
	{"votes.jsonl", OfNode, InNoBackup, "A validator's own votes. An outdated copy could let it vote twice."},
	{"former-addresses.txt", OfNode, InNoBackup, "The addresses of node keys that were lost."},
	{TokenName, OfNode, InNoBackup, "The API token."},
	{ReadersName, OfNode, InNoBackup, "The hashes of the reading tokens. An outdated copy would revive revoked ones."},
	{KeysName, OfNode, InSnapshots, "Your signing keys, and the labels of writers."},
	{SettingsName, OfNode, InNightlyJob, "The node's settings, if you have written any."},
	{"log-keys", OfNode, InNoBackup, "The keys of the logs that you publish for witnesses."},
	{"serve", OfNode, InNoBackup, "A gateway's journal and `tsa.pem`."},
	{"outbox*", OfNode, InNoBackup, "The transactions that are on their way, and the nonces that files of payments reserve."},
	{"node.json", OfNode, InNoBackup, "The process that uses the directory, and the address of its API."},
	{"LOCK", OfNode, InNoBackup, "The lock of the directory."},

	{FoundingName, OfGroup, InSnapshots, "The result of the genesis ceremony, with the addresses of the founders."},
	{OrganisationName, OfGroup, InSnapshots, "The organisation for which the node has joined, which is its default name."},
	{"first-writer.json", OfGroup, InNoBackup, "The admission of a founder's first writer, until it is final."},
	{"adoption.json", OfGroup, InNoBackup, "A validator's consent to new rules."},
	{"adoption-declined", OfGroup, InNoBackup, "A founder's refusal of new rules."},
	{"joined.txt", OfGroup, InNoBackup, "The invitations that the node has used."},
	{"trust.txt", OfGroup, InNoBackup, "The trusted block of an invitation."},
	{"departures.json", OfGroup, InNoBackup, "The scheduled removals of members."},
	{"evidence.json", OfGroup, InNoBackup, "The conflicting votes of validators."},
	{"ended.json", OfGroup, InNoBackup, "The last block of an ended ledger."},
	{GroupName, OfGroup, InEveryBackup, "The validators and nominations that decide who owns the member list."},
	{MembersName, OfGroup, InEveryBackup, "The member list."},

	{PeersName, OfChain, InSnapshots, "The addresses of known peers."},
	{PinName, OfChain, InSnapshots, "The block that is pinned on a mined chain."},
	{BansName, OfChain, InNoBackup, "The banned peers."},
	{InvitationsName, OfChain, InNoBackup, "The invitations that the node has issued."},
	{"max-hashrate.txt", OfChain, InNoBackup, "The limit that a miner has given itself."},
	{CatchUpName, OfChain, InNoBackup, "The height that the node has yet to reach."},
	{LastSnapshotName, OfChain, InNoBackup, "Its time is that of the last snapshot."},
	{LastBackupName, OfChain, InNoBackup, "Its time is that of the last backup that the nightly job has stored without finding damage in the repository."},
	{"default.txt", OfChain, InNoBackup, "The directory that has taken the place of this one as your default."},
	{ManifestName, OfChain, InEveryBackup, "The description of a backup, or of the one from which the chain comes."},
	{DatabaseName, OfChain, InEveryBackup, "The store, with all blocks, certificates, recoveries and pending transactions."},
	{GenesisName, OfChain, InEveryBackup, "The genesis file."},
	{TrialMarkName, OfChain, InNoBackup, "The mark of a trial that only a time-out has chosen."},
}

// Names returns the names of the entries that match, in the order of the Table.
func Names(matches func(Entry) bool) (names []string) {
	for _, entry := range Table {
		if matches(entry) {
			names = append(names, entry.Name)
		}
	}
	return names
}
