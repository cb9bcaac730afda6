package client

import (
	"context"
	"time"
)

// BackupOrder is the name of BackupRequest in release d2e1cd1.
//
// Deprecated: Use BackupRequest.
type BackupOrder = BackupRequest

// BanOrder is the name of BanRequest in release d2e1cd1.
//
// Deprecated: Use BanRequest.
type BanOrder = BanRequest

// Fork is the name of BlockInfo in release d2e1cd1.
//
// Deprecated: Use BlockInfo.
type Fork = BlockInfo

// Lifted is the name of Unbanned in release d2e1cd1.
//
// Deprecated: Use Unbanned.
type Lifted = Unbanned

// LostError is the name of DroppedError in release d2e1cd1.
//
// Deprecated: Use DroppedError.
type LostError = DroppedError

// Moved is the name of RevertedTransaction in release d2e1cd1.
//
// Deprecated: Use RevertedTransaction.
type Moved = RevertedTransaction

// News is the name of PoolTransaction in release d2e1cd1.
//
// Deprecated: Use PoolTransaction.
type News = PoolTransaction

// Place is the name of Location in release d2e1cd1.
//
// Deprecated: Use Location.
type Place = Location

// ProofError is the name of TaskError in release d2e1cd1.
//
// Deprecated: Use TaskError.
type ProofError = TaskError

// Reorganisation is the name of Reorg in release d2e1cd1.
//
// Deprecated: Use Reorg.
type Reorganisation = Reorg

// Signed is the name of Transaction in release d2e1cd1.
//
// Deprecated: Use Transaction.
type Signed = Transaction

// Verdict is the name of ReceiptCheck in release d2e1cd1.
//
// Deprecated: Use ReceiptCheck.
type Verdict = ReceiptCheck

// Work is the name of TaskProgress in release d2e1cd1.
//
// Deprecated: Use TaskProgress.
type Work = TaskProgress

// PeerGone is the name of PeerDisconnected in release d2e1cd1.
//
// Deprecated: Use PeerDisconnected.
const PeerGone = PeerDisconnected

// PeerGreeting is the name of PeerHandshaking in release d2e1cd1.
//
// Deprecated: Use PeerHandshaking.
const PeerGreeting = PeerHandshaking

// Timeout is how long a call waits for the beginning of its answer.
//
// Deprecated: The client applies it by itself. For a shorter limit, give the context a deadline.
const Timeout = callTimeout

// Deed is a PeerEvent in the words of release d2e1cd1.
//
// Deprecated: Use PeerEvent.
type Deed struct {
	Act    string    `json:"act" doc:"left, refused, paused, offended, banned or lifted"`
	Reason string    `json:"reason"`
	Detail string    `json:"detail,omitempty" doc:"details of the reason"`
	At     time.Time `json:"at" doc:"the last time"`
	Times  int       `json:"times" minimum:"1" doc:"how often in a row"`
}

// Lift is the name of Unban in release d2e1cd1.
//
// Deprecated: Use Unban.
func (c *Client) Lift(ctx context.Context, id string) (bool, error) { return c.Unban(ctx, id) }

// Reorganisations is the name of Reorgs in release d2e1cd1.
//
// Deprecated: Use Reorgs.
func (c *Client) Reorganisations(ctx context.Context, limit int) ([]Reorg, error) {
	return c.Reorgs(ctx, limit)
}

// Reorganisation is the name of Reorg in release d2e1cd1.
//
// Deprecated: Use Reorg.
func (c *Client) Reorganisation(ctx context.Context, number uint64) (*Reorg, error) {
	return c.Reorg(ctx, number)
}

// setDeprecated sets the deprecated fields of a response that have no JSON name of their own.
func setDeprecated(response any) {
	switch v := response.(type) {
	case *Status:
		v.TipTime, v.TimeOff = v.TipTimestamp, v.TimeWarning
		v.Resting = v.Resting || v.MiningPaused == "waiting for transactions" // releases up to 868503c send only this
	case *History:
		for i, e := range v.Entries {
			v.Entries[i].Place = e.Location
		}
	case []Record:
		for i, r := range v {
			v[i].Place = r.Location
		}
	}
}
