package main

import (
	"bufio"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/termtest"
)

func TestWarningOfANodeReplacesTheLineOfProgress(t *testing.T) {
	master, slave := termtest.Open(t)
	c := newCLI(nil, nil, slave, slave)
	c.progress("recording").line("waiting for 6 confirmations")
	c.settings.warnings.print(client.Diagnosis{Code: client.CodeNodeBehind})
	line, err := bufio.NewReader(master).ReadString('\n')
	if err != nil || !strings.Contains(line, "confirmations\r\x1b[Kwarning: ") {
		t.Errorf("want the line to be cleared before the warning, got %q, %v", line, err)
	}
}
