package main

import (
	"bufio"
	"os"
	"strings"
	"testing"

	"rsc.io/qr"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/internal/termtest"
)

func TestOnlyTerminalsGetAQRCode(t *testing.T) {
	invitation := &client.Invitation{Token: "lp2p1token", Uses: 1}
	var piped strings.Builder
	if err := printTo(&piped, printInvitation, invitation); err != nil || strings.Contains(piped.String(), "█") {
		t.Errorf("want no QR code in a pipe, got %v\n%s", err, &piped)
	}
	master, slave := termtest.Open(t)
	if err := printTo(screen.Open(slave, os.Getenv), printInvitation, invitation); err != nil {
		t.Fatal(err)
	}
	var rows [][]rune
	for lines := bufio.NewScanner(master); lines.Scan() && strings.HasPrefix(lines.Text(), "█"); {
		rows = append(rows, []rune(lines.Text()))
	}
	const margin = 2
	code, err := qr.Encode(invitation.Token, qr.L)
	if err != nil || 2*len(rows) < code.Size+2*margin {
		t.Fatalf("want a whole QR code, got %d lines, %v", len(rows), err)
	}
	light := [2]string{"█▀", "█▄"} // in even and odd rows
	for y := range code.Size + 2*margin {
		for x := range code.Size + 2*margin {
			if strings.ContainsRune(light[y%2], rows[y/2][x]) == code.Black(x-margin, y-margin) {
				t.Fatalf("square %d, %d has the wrong colour", x, y)
			}
		}
	}
}
