package health

import "slices"

// An ended ledger is an archive, which needs no peers, new blocks, votes, free space or clock.

func (f *Facts) hasEnded() bool { return f.Ended != "" }

// archiveChecks has the same names as liveChecks, so that a monitor which reads one of them goes on working.
func archiveChecks(f *Facts) []Check {
	peers := passed("peers", "%d connected, and an ended ledger needs none", f.Peers.Connected)
	if f.Peers.IgnoredList {
		peers = checkPeers(f)
	}
	return []Check{
		peers,
		passed("tip", "%s", f.Ended),
		passed("sync", "this node has the last block"),
		passed("disk", "an ended ledger does not grow"),
		passed("clock", "an ended ledger does not depend on it"),
		checkStore(f),
		checkIdentity(f),
	}
}

// archiveWarnings leaves out the warnings that are only about future blocks.
func archiveWarnings(f *Facts, probed []Check) []Check {
	return slices.Concat(warnCopiedKey(f), probed, warnOpenMembers(f), warnRecovery(f), warnUnverified(f))
}
