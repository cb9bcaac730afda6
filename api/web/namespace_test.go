package web_test

import (
	"fmt"
	"os"
	"os/exec"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// runInOwnNetwork runs the tests of the browser again in a network namespace, if the machine allows that,
// and returns their exit status. Chromium cancels its requests whenever an interface comes or goes, as
// those of Docker do while other packages are tested.
func runInOwnNetwork() (status int, ran bool) {
	const mark = "LP2P_TEST_OWN_NETWORK"
	if !tier.Asked(tier.Browser) || os.Getenv(mark) != "" {
		return 0, false
	}
	args := []string{"--net", "sh", "-c", `ip link set lo up && exec "$@"`, "sh"}
	if os.Getuid() != 0 {
		args = append([]string{"--map-root-user"}, args...)
	}
	if exec.Command("unshare", append(args, "true")...).Run() != nil {
		return 0, false
	}
	again := exec.Command("unshare", append(args, os.Args...)...)
	again.Env, again.Stdout, again.Stderr = append(os.Environ(), mark+"=1"), os.Stdout, os.Stderr
	if err := again.Run(); err != nil {
		fmt.Fprintln(os.Stderr, "in a network namespace:", err)
		return 1, true
	}
	return 0, true
}
