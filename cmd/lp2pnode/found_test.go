package main

import (
	"os"
	"testing"
)

func TestCeremonyHasNoKeylessAdministrator(t *testing.T) {
	d := &desk{t: t, dir: t.TempDir()}
	d.env = []string{"HOME=" + d.dir, "LP2P_API=off", "LP2P_LISTEN=/ip4/127.0.0.1/tcp/0", "LP2P_MDNS=false", "LP2P_REACH=false"}
	for _, line := range []string{"join lp2pf1example --organisation east", "found union --organisation north --with north"} {
		d.want(line+" --administrator "+mistypedAddress, exitUsage, "^lp2pnode: --administrator: no key can have the address[^\n]*\n$")
	}
	if entries, err := os.ReadDir(d.dir); err != nil || len(entries) > 0 {
		t.Errorf("want no file from a refused command, got %v and %v", entries, err)
	}
}
