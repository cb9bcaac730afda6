package health

import (
	"cmp"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

func checkDisk(f *Facts) Check {
	const fix, space = "free disk space; the node continues by itself", "%d MiB free in %s, at least %d needed"
	switch d := &f.Disk; {
	case f.holds(condition.WritesPaused):
		return failed(condition.WritesPaused, fix, "nothing is written: %s", f.Found[condition.WritesPaused])
	case d.Unknown:
		return passed("disk", "the free space of %s is unknown", d.Dir)
	case d.Free < d.MinFree:
		return failed(condition.DiskLow, fix, space, d.Free>>20, d.Dir, d.MinFree>>20)
	default:
		return passed("disk", space, d.Free>>20, d.Dir, d.MinFree>>20)
	}
}

// checkStore fails from the first damage that a read has met until the repair is complete.
func checkStore(f *Facts) Check {
	s := &f.Store
	switch {
	case f.holds(condition.Refetching):
		fix := fmt.Sprintf("wait, and check the disk. If the height stands still, connect a node that has the chain (--bootstrap or lp2pnode peers connect). "+
			"If there is none, stop this node and move the directory chain away. If only the newest blocks were lost, rename %s to chain and remove the file TIP in it. "+
			"Otherwise move that away too, and restore a backup (lp2pnode help backups)", s.AsideDir)
		return failed(condition.Refetching, fix, "%s", f.Found[condition.Refetching])
	case f.holds(condition.WrongCopy):
		return failed(condition.WrongCopy, WrongCopyFix(s.Dir), "it is a quick copy that has failed its verification: %s", s.Fault)
	case f.holds(condition.LostBlocks):
		return f.reported(condition.LostBlocks)
	case s.Damage != "" && s.Repair.Failure != "":
		return failed(condition.StoreDamaged, s.failedRepairFix(), "%s; the repair has failed, and the node tries again: %s", s.Damage, s.Repair.Failure)
	case s.Damage != "":
		return failed(condition.StoreDamaged, s.runningRepairFix(), "%s; the node is repairing it, and has copied %d of %d blocks",
			s.Damage, s.Repair.Done, cmp.Or(s.Repair.Total, f.Tip.Height))
	case s.Unreadable != "":
		return failed(condition.StoreUnreadable, "read the node's log, and restart the node", "cannot read the tip: %s", s.Unreadable)
	}
	return passed("store", "the tip is at %d", f.Tip.Height)
}

// slowRepair is from how long a repair is so slow that a restore is worth a stop of the node.
const slowRepair = 48 * time.Hour

// A restore loses the blocks since the backup unless a peer has them, so only then is it advised in place of a repair.
const restoreFix = "stop this node, remove %s and restore your last backup with restore --move; a peer has the later blocks (lp2pnode help backups)"

func (s *Store) failedRepairFix() string {
	switch {
	case s.Restore.LacksSpace && s.Restore.HasPeer:
		return "check the disk. The repair lacks space for a second copy of the chain, so add space, or " + fmt.Sprintf(restoreFix, s.Dir)
	case s.Restore.LacksSpace:
		return "check the disk, and add space for a second copy of the chain. Keep " + s.Dir + ", because no connected peer has its latest blocks (lp2pnode help repair)"
	}
	return RepairFix(s.Dir)
}

func (s *Store) runningRepairFix() string {
	if s.Restore.Remaining < slowRepair || !s.Restore.HasPeer {
		return "wait, and check the disk"
	}
	return fmt.Sprintf("check the disk. The repair needs about %d more days, so wait, or "+restoreFix, s.Restore.Remaining/(24*time.Hour), s.Dir)
}

// WrongCopyFix says what to do if the chain in a directory is a quick copy that has failed its verification.
func WrongCopyFix(dir string) string {
	return fmt.Sprintf("do not rely on this node's answers. Stop it, move %s away, and restore another backup or let the node fetch the chain (lp2pnode help backups)", dir)
}

// RepairFix says what to do if the repair of the chain in a directory has failed.
func RepairFix(dir string) string {
	return fmt.Sprintf("check the disk and its free space, and connect a node that has the chain (--bootstrap or lp2pnode peers connect). "+
		"If there is none, stop this node, move %s away and restore a backup (lp2pnode help backups)", dir)
}

// warnUnverified warns while the node verifies a quick copy. A fault of the copy fails checkStore instead.
func warnUnverified(f *Facts) []Check {
	if !f.Store.Unverified || f.Store.Fault != "" {
		return nil
	}
	v := f.Store.Verification
	state := fmt.Sprintf("%d %% of the blocks are done", 100*v.Done/max(v.Total, 1))
	switch {
	case v.Failure != "":
		state = "the verification waits: " + v.Failure
	case v.Total == 0:
		state = "a running node verifies it in the background"
	}
	return []Check{failed(condition.StoreUnverified, "let the node run; it continues after a restart", "it is a quick copy that is not fully verified yet; %s", state)}
}
