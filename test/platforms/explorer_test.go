package platforms_test

import (
	"io"
	"testing"
)

func TestDoubleClickStartsANodeAndKeepsItsError(t *testing.T) {
	onWindows(t, func(m *machine) {
		explorer := m.build("explorer", "./testdata/helper")
		m.set("LP2P_MINE=false")
		first := m.start(explorer, "open", m.program)
		first.awaitText(pageLine)

		second := m.start(explorer, "open", m.program)
		pid := second.awaitText(`(?s)is in use by process (\d+).*Press Enter`)
		defer func() { m.start("taskkill", "/f", "/pid", pid).wait(0) }() // the first node
		m.run("version")                                                  // meanwhile, a program that does not wait would end
		if !second.running() {
			m.t.Errorf("want the window open until Enter, got %s", second.output())
		}
		_, err := io.WriteString(second.input, "\r\n")
		m.check(err)
		second.wait(1)
	})
}
