package testenv

import "runtime"

// ballastBytes are never touched, but the garbage collector counts them as live memory.
const ballastBytes = 64 << 20

// RunWithBallast runs the tests of a package that makes much garbage beside a small heap. Go then collects
// garbage less often, which saves about an eighth of the processor time.
func RunWithBallast(m interface{ Run() int }) int {
	ballast := make([]byte, ballastBytes)
	defer runtime.KeepAlive(ballast)
	return m.Run()
}
