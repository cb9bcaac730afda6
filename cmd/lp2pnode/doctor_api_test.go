package main

import (
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// The default directory has a running node of another chain, and settings that must not count for the named node.
func TestDoctorExaminesTheNodeThatAPINames(t *testing.T) {
	useServiceDir(t)
	d := &desk{t: t, dir: t.TempDir()}
	d.env = []string{"XDG_DATA_HOME=" + t.TempDir(), "LP2P_MDNS=false", "LP2P_LISTEN=/ip4/127.0.0.1/tcp/0"}
	serve := func(chainID, dir string, auth api.Auth) (url, token string) {
		server := httptest.NewUnstartedServer(nil)
		cfg := nodetest.Config()
		cfg.Params = chainNamed(chainID)
		cfg.DataDir = dir
		cfg.APIURL = "http://" + server.Listener.Addr().String()
		n := nodetest.Open(t, cfg)
		server.Config.Handler = api.New(n, api.Config{Token: n.APIToken(), Auth: auth})
		server.Start()
		t.Cleanup(server.Close)
		return server.URL, n.APIToken()
	}
	dir := environment(d.env).dataDir()
	first, _ := serve("first", dir, api.AuthAuto)
	second, _ := serve("second", "", api.AuthAuto)
	closed, token := serve("closed", "", api.AuthToken)
	write(t, filepath.Join(dir, datadir.SettingsName), `tls-cert = "missing.pem"`)
	genesisOfFirst := " --genesis " + filepath.Join(dir, "genesis.json")
	hostPort := func(url string) string { return strings.TrimPrefix(url, "http://") }
	nobody := "http://127.0.0.1:" + testenv.FreePort()

	for _, row := range []struct {
		flags  string
		status int
		want   string
	}{
		{second, exitSuccess, "^node +ok +" + second + ": chain second "},
		{hostPort(second), exitSuccess, "^node +ok +" + second + ": chain second "},
		{second + " --data-dir " + dir, exitUsage, "--api names " + second + ", but no node of .* runs there"},
		{second + genesisOfFirst, exitUsage, "has chain second, but .* is another one"},
		{closed, exitFailure, "^node +problem +" + closed + ".*LP2P_TOKEN"},
		{hostPort(closed), exitFailure, "^node +problem +" + closed + ".*LP2P_TOKEN"},
		{nobody, exitFailure, "^node +problem +cannot examine the node at " + nobody},
		{"ftp://" + hostPort(second), exitUsage, "--api: want HOST:PORT or a URL"},

		// These are about the directory's node, so its settings count.
		{first, exitFailure, "chain first .*missing.pem"},
		{first + " --data-dir " + dir, exitFailure, "chain first .*missing.pem"},
		{hostPort(first) + genesisOfFirst, exitFailure, "chain first .*missing.pem"},
		{hostPort(second) + genesisOfFirst, exitFailure, "chain first .*missing.pem"},
		{hostPort(second) + " --data-dir " + dir, exitFailure, "chain first .*missing.pem"},
		{hostPort(second) + " --ephemeral", exitFailure, "no node of this chain.*already in use"},
	} {
		d.want("doctor --api "+row.flags, row.status, row.want)
	}
	d.env = append(d.env, "LP2P_TOKEN="+token)
	d.want("doctor --api "+closed, exitSuccess, ": chain closed ")
	d.env = append(d.env, "LP2P_API="+second)
	d.want("doctor --data-dir "+dir, exitUsage, "LP2P_API names "+second)
}
