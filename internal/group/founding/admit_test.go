package founding

import (
	"encoding/hex"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

func TestFounderAdmitsNoKeylessAdministrator(t *testing.T) {
	const keyless = "12D3KooW9xAz382syaFvEGkNecHEZeaJ1MBBSbHJ8KyoPNmtLZ3d"
	for administrator, want := range map[chain.Address]bool{keys.Generate().Address(): true, keyless: false} {
		north := Member{Addresses: []string{}, Administrator: keys.Generate().Address(), Node: keys.Generate().Address(), Organisation: "north"}
		s := State{Members: []Member{{Organisation: "east"}, north}}
		s, a := s.admit(keys.Generate().Address(), request{[]string{}, administrator, "east", false, hex.EncodeToString(s.Invitation.Secret[:])})
		if s.Members[0].joined() != want {
			t.Errorf("%s: want joined = %t, got the answer %+v", administrator, want, a)
		}
	}
}
