package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestTheLogOfAContainerGetsABannerOfOneLine(t *testing.T) {
	n := nodetest.Open(t, nodetest.Config())
	for _, row := range []struct {
		env, api, certificate string
		width                 int
		isOneLine             bool
		want                  string
	}{
		{env: "container=docker", api: "0.0.0.0:9471", isOneLine: true, want: n.ID() + ", with its web UI open on the container's port 9471"},
		{env: "container=docker", api: "0.0.0.0:9471", certificate: "tls.pem", want: "only with https://"},
		{env: "container=docker", api: defaultAPI, want: "pass docker run these options"},
		{env: "container=docker", api: "0.0.0.0:9471", width: 80, want: "peer id"},
		{env: "container=", api: "0.0.0.0:9471", want: "peer id"},
	} {
		o := &options{env: environment{row.env}, api: row.api, node: node.Config{APIURL: "http://" + defaultAPI}}
		o.access.certFile = row.certificate
		var b strings.Builder
		err := o.printBanner(screen.New(&b, screen.Terminal{Width: row.width}), n)
		if got := b.String(); err != nil || !strings.Contains(got, row.want) || row.isOneLine != (strings.Count(got, "\n") == 1) {
			t.Errorf("%+v: got %v and\n%s", row, err, got)
		}
	}
}

func TestOnlyTheStartOfAContainerReportsAGenesisFileInOneLine(t *testing.T) {
	for _, row := range []struct {
		env, flag string
		isOneLine bool
	}{{"container=docker", "--keep", true}, {"container=docker", "--keep=false", false}, {"container=", "--keep", false}} {
		_, out, _ := execute(t, []string{row.env}, "genesis", "new", filepath.Join(t.TempDir(), "genesis.json"), "--chain-id=cluster", row.flag)
		if !strings.HasPrefix(out, "wrote ") || row.isOneLine != (strings.Count(out, "\n") == 1) {
			t.Errorf("%+v: got\n%s", row, out)
		}
	}
}
