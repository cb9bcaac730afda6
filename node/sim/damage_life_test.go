package sim

import (
	"fmt"
	"time"
)

// damageDisk damages a file of a validator's store while its power is off. The power may fail again
// during the repair. No operator helps.
func (l *life) damageDisk() {
	l.settle() // four validators stand the loss of one
	n := l.pick(l.team)
	l.destroy(n)
	kind := []string{"chain/.sst", "chain/.sst", "chain/.log", "chain/MANIFEST-", "chain/marker.manifest..MANIFEST-"}[l.rng.IntN(5)]
	if files := n.filesByKind()[kind]; len(files) > 0 {
		file, harm := files[max(0, len(files)-1-l.rng.IntN(4)/3)], harms[max(0, l.rng.IntN(6)-2)]
		l.logf("%s: %s %s", n, harm, file)
		n.harm(file, harm, l.rng)
	}
	n.follower, l.damaged = newFollower(), n
	if l.Restart(n); l.rng.IntN(2) == 0 {
		time.Sleep(time.Duration(l.rng.IntN(3000)) * time.Millisecond)
		l.Crash(n)
		n.follower = newFollower()
		l.Restart(n)
	}
	if kind == "chain/.sst" {
		time.Sleep(firstScrub)
	}
	l.await(fmt.Sprint("a whole store at ", n), 2*time.Minute, n.isWhole)
	l.settle()
	if err := n.Node.Store().Verify(l.t.Context(), nil); err != nil {
		l.t.Fatalf("%s: %v", n, err)
	}
}
