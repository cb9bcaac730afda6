package outbox

// mutex is a lock whose holder may wait for a node or a timer. A goroutine that waits for a sync.Mutex stops the virtual
// time of package synctest, so that such a holder would never go on.
type mutex chan struct{}

func newMutex() mutex { return make(mutex, 1) }

func (m mutex) Lock()   { m <- struct{}{} }
func (m mutex) Unlock() { <-m }
