// Package nodetest starts nodes for the tests of other packages. All of them listen on loopback
// only, and stop when the test ends.
//
// [Start] runs a node in the test's own process, with the settings of [Config]:
//
//	func TestTwoNodesAgree(t *testing.T) {
//		cfg := nodetest.Config()
//		first := nodetest.Start(t, cfg)
//		cfg.Bootstrap, cfg.Mine = first.Addrs()[:1], true
//		second := nodetest.Start(t, cfg)
//		nodetest.AwaitOneTip(t, 3, first, second)
//	}
//
// [Build] compiles lp2pnode, and [StartProcess] runs it as a [Process] that a test can kill and start
// again. [Await] and the functions like it wait for a condition, so that no test has to sleep.
package nodetest
