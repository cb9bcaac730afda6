package audit_test

import (
	"os"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(testenv.RunWithBallast(m)) }
