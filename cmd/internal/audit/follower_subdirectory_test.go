package audit_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

func TestSeriesStaysValidIfItsFirstRotationIntoASubdirectoryIsUnseen(t *testing.T) {
	atSite(t, func(s site) {
		s.log("app.log", "a\n")
		s.follow()()
		s.log("app.log", "b\n")
		s.rotate("old/app.log-20261230", "c\n")
		s.rotate("old/app.log-20261231", "d\n")
		s.follow()()
		expect(s.t, s.verify(always), record.Valid)
	})
}
