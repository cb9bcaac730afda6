package record

import "github.com/lp2pnode/lp2pnode/chain"

// Status says whether a record still holds.
type Status string

// The statuses. The next record of the same issuer about the same subject decides.
const (
	Current   Status = "current"   // there is none
	Replaced  Status = "replaced"  // it is a file or a text
	Withdrawn Status = "withdrawn" // it is a withdrawal
	Unknown   Status = "unknown"   // no node has said
)

// Standing is a node's word on what the issuer of a record has recorded since, about its subject.
type Standing struct {
	Status    Status     `json:"status" enum:"current,replaced,withdrawn" doc:"by the successor; current if there is none"`
	Successor *Successor `json:"successor,omitempty" doc:"the next record of the issuer about the subject"`
	Latest    *Successor `json:"latest,omitempty" doc:"the last one, which may be the successor"`
}

// Successor is a later record of the same issuer about the same subject.
type Successor struct {
	ID         chain.Hash `json:"id" doc:"of the transaction"`
	Height     uint64     `json:"height" doc:"of its block"`
	Timestamp  uint64     `json:"timestamp" doc:"of its block, Unix ms"`
	Settled    bool       `json:"settled" doc:"its block is final, or has 6 confirmations on a chain without validators"`
	Withdrawal bool       `json:"withdrawal,omitempty"`
}
