package node_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/node"
)

// shrinkingDisk loses a gigabyte of free space each second, as it may during an import of large blocks.
type shrinkingDisk struct {
	vfs.FS
	since time.Time
	free  atomic.Int64 // at the last measurement
}

func (d *shrinkingDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	free := max(0, 1500e6-time.Since(d.since).Nanoseconds())
	d.free.Store(free)
	return vfs.DiskUsage{AvailBytes: uint64(free)}, nil
}

func TestMonitorPausesAFastWriterBeforeTheReserveIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &shrinkingDisk{FS: vfs.NewMem(), since: time.Now()}
		d, err := node.OpenDirectory(onDisk(disk), node.Create)
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		if err := d.MonitorDisk(ctx, func(string) { cancel() }); err != nil {
			t.Fatal(err)
		}
		if free := disk.free.Load(); free < node.DefaultMinFree/2 || free >= node.DefaultMinFree {
			t.Errorf("writes were paused with %d MiB free, want less than the reserve, and at least half of it", free>>20)
		}
	})
}
