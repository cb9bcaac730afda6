// Package problems has what the node, its API and doctor share about the warnings that the API adds to those of the node.
// Package node/internal/condition lists them with all other codes.
package problems

// The metric that has a series for each code.
const (
	Metric     = "lp2pnode_problem"
	MetricHelp = "1 while a failed check or a warning has this code."
)

// The codes of the API's warnings.
const (
	PublicAPI     = "api_public"
	Removed       = "organisation_removed"
	MemberRemains = "member_remains"
)

// FetchingCertificates is the code of the one failed check that concerns no writer: the node is not ready only because it
// still fetches the certificates of old blocks.
const FetchingCertificates = "fetching_certificates"

// The sentences of PublicAPI.
const (
	PublicAPIDetail = "the network admits only members, but everybody who reaches this node's API can read the whole ledger"
	PublicAPIFix    = "start the node with --api-auth token, and give each reader a token with lp2pnode token add NAME"
)

// The sentences about a peer that a member refuses.
const (
	NotListed     = "it is not on this node's member list"
	NameCurrent   = "if that node has moved or left, give the address of a current one with --bootstrap or lp2pnode peers connect"
	CorrectEntry  = "if that node has moved or left, correct or remove its address in --bootstrap"
	NameMember    = "give the address of a member with --bootstrap"
	NameNewMember = "if it has joined while this node was away, give its address with --bootstrap or lp2pnode peers connect"
	NameAnother   = "replace its address in --bootstrap with that of a member, or ask the owner to add it with lp2pnode member add"
	ForgetList    = "stop this node, delete members.json in its data directory, and start it with the same --bootstrap"
	OlderList     = "if this node has joined while that peer was away, give the address of another member with --bootstrap or lp2pnode peers connect"
	NewInvitation = "ask the owner for a new invitation, which lp2pnode invite prints, stop this node, and pass the invitation to lp2pnode join"
)

// WithMemberList ends the advice to restart a member that has no member list.
const WithMemberList = "with --members-only together with --bootstrap and a member's address, since --members-only alone would found a new list"

// SecondListFix is the advice for two members whose lists have different owners.
const SecondListFix = "lp2pnode member list shows each node's owner; stop the node that has founded a second list, delete members.json in its data directory, and start it with --bootstrap and a member's address"

// RemovedFix is the advice for a running node with the code Removed.
const RemovedFix = "stop this node if its organisation has left, because the members admit no expelled node; its chain and its receipts remain valid"

// RemovedDetail says that a node's own organisation was removed.
func RemovedDetail(organisation string) string {
	return "this node's organisation " + organisation + " was removed by the validators"
}

// MayBeFull is the advice for a dial whose connection is closed before the handshake.
const MayBeFull = "if lp2pnode doctor on that node says that it is full, raise its --max-peers, or give another node with --bootstrap or lp2pnode peers connect; " +
	"otherwise check that the address leads to the p2p port of a running node"

// WrongPort is the advice for an address of the user at which a program answers that does not speak libp2p.
const WrongPort = "use one of the addresses that lp2pnode status shows on that node; the default p2p port is 9470"

// PinMissing is the code of a node that does not have the block that --trust pins on a mined chain.
const PinMissing = "pin_missing"
