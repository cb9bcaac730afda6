package doctor

import (
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// forgottenAfter is the age at which a nightly job should long have removed its snapshot.
const forgottenAfter = 48 * time.Hour

// checkSnapshots names old snapshots in the data directory. They keep the tables that the store has replaced since.
func (c *checker) checkSnapshots(context.Context) (results []Result) {
	if !c.hasChain() {
		return nil
	}
	now := time.Now
	if c.cfg.Node.Now != nil {
		now = c.cfg.Node.Now
	}
	names, _ := c.fs.List(c.cfg.Node.DataDir) // checkDirectory reports a directory that cannot be read.
	for _, name := range names {
		dir := c.fs.PathJoin(c.cfg.Node.DataDir, name)
		if made, ok := c.snapshotTime(dir); ok && now().Sub(made) > forgottenAfter {
			results = append(results, problem("remove it, and let your backup job remove each snapshot after use",
				"the snapshot %s of %s takes more space with each day, and is no backup", dir, made.Format(time.DateOnly)))
		}
	}
	return results
}

// snapshotTime returns when the snapshot in a directory was made, or false if there is none.
func (c *checker) snapshotTime(dir string) (time.Time, bool) {
	f, err := datadir.OpenRegular(c.fs, c.fs.PathJoin(dir, "backup.json"))
	if err != nil {
		return time.Time{}, false
	}
	defer f.Close()
	var manifest struct {
		Snapshot bool
		Time     time.Time
	}
	err = json.NewDecoder(io.LimitReader(f, 1<<20)).Decode(&manifest)
	return manifest.Time, err == nil && manifest.Snapshot && c.exists(c.fs.PathJoin(dir, "chain"))
}
