package chain

import (
	"errors"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// Change is the name of AccountChange in release d2e1cd1.
//
// Deprecated: Use AccountChange.
type Change = AccountChange

// Draft is the name of Overlay in release d2e1cd1.
//
// Deprecated: Use Overlay.
type Draft = Overlay

// Finding is the name of RuleResult in release d2e1cd1.
//
// Deprecated: Use RuleResult.
type Finding = RuleResult

// Ground is the name of ParentFunc in release d2e1cd1.
//
// Deprecated: Use ParentFunc.
type Ground = ParentFunc

// Keys is the name of KeyCache in release d2e1cd1.
//
// Deprecated: Use KeyCache.
type Keys = KeyCache

// Mark is the name of HeaderInfo in release d2e1cd1.
//
// Deprecated: Use HeaderInfo.
type Mark = HeaderInfo

// Via is the name of Origin in release d2e1cd1.
//
// Deprecated: Use Origin.
type Via = Origin

// ViaAPI is the name of FromAPI in release d2e1cd1.
//
// Deprecated: Use FromAPI.
const ViaAPI = FromAPI

// ViaGossip is the name of FromGossip in release d2e1cd1.
//
// Deprecated: Use FromGossip.
const ViaGossip = FromGossip

// ViaImport is the name of FromImport in release d2e1cd1.
//
// Deprecated: Use FromImport.
const ViaImport = FromImport

// ViaMiner is the name of FromMiner in release d2e1cd1.
//
// Deprecated: Use FromMiner.
const ViaMiner = FromMiner

// ViaSync is the name of FromSync in release d2e1cd1.
//
// Deprecated: Use FromSync.
const ViaSync = FromSync

// ErrHeld is the name of ErrWritesPaused in release d2e1cd1.
//
// Deprecated: Use ErrWritesPaused.
var ErrHeld = ErrWritesPaused

// ErrUnfit is the name of ErrInvalidState in release d2e1cd1.
//
// Deprecated: Use ErrInvalidState.
var ErrUnfit = ErrInvalidState

// ErrUnwanted is the name of ErrPolicy in release d2e1cd1.
//
// Deprecated: Use ErrPolicy.
var ErrUnwanted = ErrPolicy

// ErrWaiting meant that the pool kept a transaction although an earlier nonce was missing.
//
// Deprecated: No function returns it, because such a transaction is accepted without an error.
var ErrWaiting = errors.New("kept until the sender's earlier transactions are here")

// NewDraft returns an Overlay for a chain without validators.
//
// Deprecated: Use Rules.NewOverlay, which also executes orders to the register.
func NewDraft(base Accounts) *Overlay { return new(Rules).NewOverlay(base, 0) }

// RecordedHashes is the name of DataHashes in release d2e1cd1.
//
// Deprecated: Use DataHashes.
func RecordedHashes(data string) []Hash { return DataHashes(data) }

// Unfit is the name of InvalidState in release d2e1cd1.
//
// Deprecated: Use InvalidState.
func Unfit(rule Rule, want, got any) error { return InvalidState(rule, want, got) }

// DecodeBlockKnowing is the name of DecodeBlockWithCache in release d2e1cd1.
//
// Deprecated: Use DecodeBlockWithCache.
func (r *Rules) DecodeBlockKnowing(raw []byte, known func(id Hash) *Transaction) (*Block, error) {
	return r.DecodeBlockWithCache(raw, known)
}

// RecentHeaders is the name of HeaderWindow in release d2e1cd1.
//
// Deprecated: Use HeaderWindow.
func (r *Rules) RecentHeaders() uint64 { return r.HeaderWindow() }

// Check is the name of VerifyHeader in release d2e1cd1.
//
// Deprecated: Use VerifyHeader.
func (s *State) Check(h *Header) error { return s.VerifyHeader(h) }

// Child is the name of NextHeader in release d2e1cd1.
//
// Deprecated: Use NextHeader.
func (s *State) Child(miner Address, data string, timestamp uint64) Header {
	return s.NextHeader(miner, data, timestamp)
}

// Recent is the name of RecentHeaders in release d2e1cd1.
//
// Deprecated: Use RecentHeaders.
func (s *State) Recent() []HeaderInfo { return s.RecentHeaders() }

// keyCache returns KeyCache, or else the deprecated field Keys.
func (r *Rules) keyCache() KeyCache {
	if r.KeyCache != nil {
		return r.KeyCache
	}
	return r.Keys
}

// MarshalJSON implements json.Marshaler. It repeats origin under the deprecated name via. Source
// has no such field, because programs compare sources with ==.
func (s Source) MarshalJSON() ([]byte, error) {
	return canonical.Marshal(struct {
		Origin Origin `json:"origin"`
		Peer   string `json:"peer,omitzero"`
		Via    Origin `json:"via"`
	}{s.Origin, s.Peer, s.Origin})
}
