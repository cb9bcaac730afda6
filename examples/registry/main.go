// Registry gives each name to the first key that claims it. docs/applications.md shows how to use it.
//
//	go run ./examples/registry
//	curl -X POST http://127.0.0.1:8080/names/ada
//	curl http://127.0.0.1:8080/v1/state/range
//
// If the environment variable REGISTRY_TOKEN is set, every request needs its value as a bearer token. Beside a node
// that demands a token, the registry starts only with that variable, or with -public.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/app"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/newfile"
)

var command = regexp.MustCompile(`^(?:claim ([a-z0-9-]{1,64})|transfer ([a-z0-9-]{1,64}) (\w+))$`)

// apply has all rules. The state maps each name to the address of its owner.
func apply(s app.State, tx app.Transaction) (string, error) {
	words := command.FindStringSubmatch(tx.Data)
	if words == nil {
		return "", errors.New("want claim NAME or transfer NAME ADDRESS, with a NAME of 1 to 64 of a-z, 0-9 and -")
	}
	name, to := cmp.Or(words[1], words[2]), words[3]
	switch owner, taken := s.Get(name); {
	case to == "" && !taken:
		to = string(tx.From)
	case !taken:
		return "", fmt.Errorf("nobody owns %s", name)
	case to == "" || owner != string(tx.From):
		return "", fmt.Errorf("%s belongs to %s", name, owner)
	default:
		if _, err := chain.ParseAddress(to); err != nil {
			return "", err
		}
	}
	s.Set(name, to)
	return to, nil
}

// addRoutes adds the registry's own routes to those of App.Handler, which serves outcomes and the
// state. They sign with one key for all who can reach them.
func addRoutes(mux *http.ServeMux, a *app.App, key keys.Key) {
	handle := func(pattern string, answer func(r *http.Request, name string) (int, any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			status, body, err := answer(r, r.PathValue("name"))
			if err != nil {
				status, body = http.StatusServiceUnavailable, err.Error()
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			_ = json.NewEncoder(w).Encode(body) // fails only if the client has left
		})
	}
	submit := func(r *http.Request, data string) (int, any, error) {
		outcome, err := a.Submit(r.Context(), key.Private(), data)
		return map[bool]int{true: http.StatusOK, false: http.StatusConflict}[outcome.Refusal == ""], outcome, err
	}
	handle("POST /names/{name}", func(r *http.Request, name string) (int, any, error) { return submit(r, "claim "+name) })
	handle("POST /names/{name}/to/{owner}", func(r *http.Request, name string) (int, any, error) {
		return submit(r, "transfer "+name+" "+r.PathValue("owner"))
	})
	handle("GET /names/{name}", func(_ *http.Request, name string) (status int, body any, err error) {
		status, body = http.StatusNotFound, "nobody owns "+name
		err = a.Read(func(v app.View) error {
			if owner, taken := v.Get(name); taken {
				status, body = http.StatusOK, owner
			}
			return nil
		})
		return status, body, err
	})
	handle("GET /hashes/{height}", func(r *http.Request, _ string) (int, any, error) {
		height, err := strconv.ParseUint(r.PathValue("height"), 10, 64)
		if err != nil {
			return http.StatusBadRequest, "want the height of a block", nil
		}
		hash, err := a.Hash(r.Context(), height)
		return http.StatusOK, hash, err
	})
}

// ownChain starts a node in this process, as the only validator of a chain of its own.
func ownChain(ctx context.Context, dir string) *client.Client {
	p := node.LANParams()
	p.ChainID, p.Consensus, p.Validators = "registry", "authority", chain.Validators{must(node.Address(node.Config{DataDir: dir})): 1}
	p.BlockIntervalMS, p.InitialDifficulty, p.RetargetWindow, p.Timestamp = 100, 1, 0, 0
	cfg := node.ConfigFor(p)
	cfg.DataDir, cfg.Listen = dir, []string{"/ip4/127.0.0.1/tcp/0"}
	cfg.MDNS, cfg.Reach, cfg.MineAlone, cfg.MineEmpty = false, false, true, false
	n := must(node.Open(cfg))
	go func() { log.Fatal(n.Run(ctx)) }()
	return api.New(n, api.Config{}).Client()
}

// serve runs the registry until the process ends, which is safe at any moment.
func serve(ctx context.Context, c *client.Client, dir, listen string, access app.HandlerConfig) {
	a := must(app.Open(ctx, c, app.Config{Name: "registry", Apply: apply, Dir: filepath.Join(dir, "state")}))
	if c.IsPrivate() && access.Token == "" && !access.Public { // Serve would refuse too, but cannot name the registry's settings.
		log.Fatal("the node demands a token for reading, so set REGISTRY_TOKEN to a secret, or pass -public if everybody may use the registry")
	}
	go func() { log.Print(a.Run(ctx)) }() // the node goes on
	path := filepath.Join(dir, "owner.key")
	if err := newfile.Write(path, []byte(keys.Generate().Text()), 0o600); err != nil && !errors.Is(err, newfile.ErrExists) {
		log.Fatal(err)
	}
	key, listener := must(keys.Decode(must(os.ReadFile(path)), keys.Passphrase{})), must(net.Listen("tcp", listen))
	fmt.Printf("listening on http://%s as %s\n", listener.Addr(), key.Address())
	access.Extend = func(mux *http.ServeMux) { addRoutes(mux, a, key) }
	log.Fatal(a.Serve(ctx, listener, access)) // Requests wait until the state has caught up, or names that have an owner would look free.
}

func main() {
	dir := flag.String("dir", "registry-data", "directory for the key, the state and the own chain")
	listen := flag.String("listen", "127.0.0.1:8080", "address of the registry")
	url := flag.String("node", "", "URL of the API of a node to use, instead of an own chain")
	access := app.HandlerConfig{Token: os.Getenv("REGISTRY_TOKEN")}
	flag.BoolVar(&access.Public, "public", false, "let everybody use the registry without REGISTRY_TOKEN, even if the node demands a token")
	flag.Func("host", "a further `name` under which clients may call the registry; may be repeated", func(name string) error {
		access.Hosts = append(access.Hosts, name)
		return nil
	})
	flag.Func("cors-origin", "an `origin` whose web pages may read the registry; may be repeated", func(origin string) error {
		access.CORSOrigins = append(access.CORSOrigins, origin)
		return nil
	})
	flag.Parse()
	ctx, c := context.Background(), client.New(*url).UseLocalToken("")
	if *url == "" {
		c = ownChain(ctx, filepath.Join(*dir, "node"))
	}
	serve(ctx, c, *dir, *listen, access)
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
