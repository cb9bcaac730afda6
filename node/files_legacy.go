package node

import (
	"encoding/json/jsontext"
	"encoding/json/v2"

	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// legacyReasons has the reasons that release d2e1cd1 stored under other names.
var legacyReasons = map[reputation.Reason]reputation.Reason{
	"by hand":   reputation.ReasonManual,
	"no bodies": reputation.ReasonNoBlocks,
	"trimmed":   reputation.ReasonPruned,
}

// unwrapLegacyBans returns the array in a bans.json of d2e1cd1, which is an object. It returns
// any other content unchanged.
func unwrapLegacyBans(raw []byte) []byte {
	var file struct {
		Version int            `json:"version"`
		Bans    jsontext.Value `json:"bans"`
	}
	if json.Unmarshal(raw, &file, json.RejectUnknownMembers(true)) != nil || file.Version != 1 {
		return raw
	}
	return file.Bans
}
