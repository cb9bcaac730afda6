package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

func TestMessagesNameTheServiceThatHasWhatRootLacks(t *testing.T) {
	service := useServiceDir(t)
	putChain(t, service, "union")
	admin := keys.Generate()
	addKey(t, service, "admin", admin)
	d := &desk{t: t, dir: t.TempDir()}
	d.env = []string{"HOME=" + d.dir}
	d.serveUnion(filepath.Join(t.TempDir(), "node"), admin)
	flag := "of a service, pass --data-dir ['\"]?" + regexp.QuoteMeta(service) + "['\"]?\n"

	d.want("key list", exitSuccess, "^there is no key in [^;]*; for the keys "+flag+"$")
	d.want("record --text one", exitUsage, "there is no key in [^;]*; for the keys "+flag+"$")
	d.want("record --text one --key admin", exitFailure, "no such key.*"+flag)
	d.want("account admin", exitUsage, flag)
	d.want("writer add admin", exitUsage, flag)
	d.want("key new --no-passphrase", exitSuccess, "Created the data directory.*"+flag)
	d.want("record --text one", exitFailure, "belongs to no organisation.*"+flag)
	d.want("writer add default", exitFailure, "is an administration key.*"+flag)

	d.forgetAPI()
	d.env = append(d.env, "LP2P_API=off")
	d.want("key export --node-key --no-passphrase", exitUsage, "for the node key "+flag)
	d.want("chain verify", exitFailure, "has no chain; for the chain "+flag)
	d.want("validator resume", exitFailure, "has no chain; for the chain "+flag)
	d.want("key show other --data-dir "+service, exitFailure, "name a node with --api\n$")

	if err := os.RemoveAll(service); err != nil {
		t.Fatal(err)
	}
	d.want("chain verify", exitFailure, "has no chain; mount its disk")
}

func TestRootIsToldToStartTheServiceAndNoTrial(t *testing.T) {
	service := useServiceDir(t)
	putChain(t, service+"@next", "next")
	stopped := fmt.Errorf("status: %w", &client.UnreachableError{Err: syscall.ECONNREFUSED})
	if got := withHint(new(location).withServices(stopped)); !strings.Contains(got, service+"@next with systemctl start "+shellQuote("lp2pnode@next")) {
		t.Errorf("got %s", got)
	}
	if other := errors.New("other"); new(location).withServices(other) != other {
		t.Error("another error has changed")
	}
}
