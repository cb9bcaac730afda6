package nodetest_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

func TestMain(m *testing.M) {
	testenv.Isolate()
	m.Run()
}
