package main

import (
	"runtime"
	"strings"
	"testing"
	"time"
)

func TestTimeZoneThatCannotBeLoadedIsReported(t *testing.T) {
	if _, err := time.LoadLocation("Europe/Berlin"); err != nil || runtime.GOOS == "windows" {
		t.Skip("this system has no time zone database, or ignores TZ")
	}
	for zone, isReported := range map[string]bool{
		"Europe/Berlin": false, ":Europe/Berlin": false, "UTC": false, "UTC0": false, "Etc/UTC": false,
		"Europe/Berln": true, "CET-1CEST,M3.5.0,M10.5.0/3": true, "UTC+2": true, "Local": true, t.TempDir(): true, "/no/such/zone": true,
	} {
		var stdout, stderr strings.Builder
		status := run(t.Context(), []string{"version"}, []string{"TZ=" + zone}, strings.NewReader(""), &stdout, &stderr)
		if status != exitSuccess || strings.Contains(stderr.String(), "cannot load the time zone TZ=") != isReported {
			t.Errorf("TZ=%s: got status %d and %q", zone, status, &stderr)
		}
	}
}
