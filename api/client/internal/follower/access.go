package follower

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// nextAccess returns who may read a new receipt file. It inherits that from its predecessor, because an
// operator may have opened those files to a backup.
func (w *follower) nextAccess() safefile.Access {
	if dated, _ := receiptfile.Dated(w.receiptFile); len(dated) > 0 { // creating the file returns the error
		return safefile.AccessOf(dated[len(dated)-1])
	}
	return safefile.ReadersOf(currentFile(w.logFile, w.receiptFile), w.receiptFile)
}

// warnOfWiderAccess reports a receipt file that discloses its log. During a rotation, the last
// rotated file stands for that log.
func (w *follower) warnOfWiderAccess() {
	log := currentFile(w.logFile, w.receiptFile)
	if e := w.catalog.latest(); e != nil && modTime(log).IsZero() {
		log = e.Path
	}
	if !modTime(log).IsZero() && safefile.AccessOf(w.receiptFile).Exceeds(safefile.ReadersOf(log, w.receiptFile)) {
		w.warn(fmt.Errorf("%s has every line of %s, but more users can read it: unless you intend that, restrict it with chmod, and the next receipt files will inherit its mode and group", w.receiptFile, w.logFile))
	}
}
