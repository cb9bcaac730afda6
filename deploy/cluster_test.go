// Package deploy_test tests the files of this directory with the programs that read them.
package deploy_test

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// user is the user id of the image. It is not in use on any machine.
const user = "65532"

// withValidators makes a command of Compose concern both networks.
const withValidators = "--profile=validators"

// TestDockerfilesShipSameImage checks that the Dockerfiles differ only in where the binary
// comes from.
func TestDockerfilesShipSameImage(t *testing.T) {
	shipped := func(path string) []string {
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		_, last, ok := strings.Cut(string(raw), "FROM scratch\n")
		if !ok {
			t.Fatalf("%s: want a last stage FROM scratch", path)
		}
		return slices.DeleteFunc(strings.Split(last, "\n"), func(line string) bool { return strings.HasPrefix(line, "COPY ") })
	}
	usual, binary := shipped("../Dockerfile"), shipped("Dockerfile.binary")
	if !slices.Equal(usual, binary) {
		t.Errorf("want the same last stage, got %q in Dockerfile and %q in Dockerfile.binary", usual, binary)
	}
}

// TestImageBuildsInCleanClone runs the RUN lines of the Dockerfile on the files of a clean
// clone, except for those in .dockerignore. It needs no Docker engine.
func TestImageBuildsInCleanClone(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Containers)
	buildContext := t.TempDir()
	copyBuildContext(t, buildContext)
	dockerfile, err := os.ReadFile("../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(dockerfile)) {
		command, isRun := strings.CutPrefix(line, "RUN ")
		if !isRun {
			continue
		}
		cmd := exec.Command("sh", "-c", command)
		cmd.Dir, cmd.Env = buildContext, append(os.Environ(), "VERSION=9.8.7")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s%v\n%s", line, err, out)
		}
	}
	if out, err := exec.Command(filepath.Join(buildContext, "out/lp2pnode"), "--version").CombinedOutput(); string(out) != "lp2pnode 9.8.7\n" {
		t.Errorf("want the version that the image was built with, got %q, %v", out, err)
	}
	for path := range strings.FieldsSeq(string(dockerfile)) {
		if built, isBuilt := strings.CutPrefix(path, "/src/"); isBuilt {
			if _, err := os.Stat(filepath.Join(buildContext, built)); err != nil {
				t.Errorf("the Dockerfile copies %s, but the build did not create it: %v", path, err)
			}
		}
	}
}

// copyBuildContext copies the files of the repository, including new ones, except for those
// that .dockerignore leaves out.
func copyBuildContext(t *testing.T, to string) {
	t.Helper()
	list, err := os.ReadFile("../.dockerignore")
	if err != nil {
		t.Fatal(err)
	}
	_, exceptions, ignoresAll := strings.Cut(string(list), "\n*\n")
	if !ignoresAll {
		t.Fatal("want .dockerignore to ignore everything, and then to list the exceptions")
	}
	var sent []string
	for line := range strings.FieldsSeq(exceptions) {
		path, isException := strings.CutPrefix(line, "!")
		if !isException || strings.ContainsAny(path, "*?[\\") || !filepath.IsLocal(path) {
			t.Fatalf(".dockerignore: %q is no exception for a plain path; this test does not support patterns", line)
		}
		sent = append(sent, filepath.Clean(path))
	}
	git := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	git.Dir = ".."
	names, err := git.Output()
	if err != nil {
		t.Fatalf("list the files of a clean clone: %v", err)
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(string(names), "\x00"), "\x00") {
		if !slices.ContainsFunc(sent, func(path string) bool { return name == path || strings.HasPrefix(name, path+"/") }) {
			continue
		}
		content, err := os.ReadFile(filepath.Join("..", name))
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted without a commit
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(to, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// TestClusterOfContainers checks several claims with one cluster for each version of Compose.
func TestClusterOfContainers(t *testing.T) {
	t.Run("installed Compose", func(t *testing.T) { checkCluster(t, newCluster(t, composeTool)) })
	t.Run("Compose "+currentCompose, func(t *testing.T) {
		tier.Need(t, tier.Long)
		checkCluster(t, newCluster(t, buildCompose))
	})
}

func checkCluster(t *testing.T, c *cluster) {
	if _, err := c.exec("deploy/binary.sh"); err != nil {
		t.Fatal(err)
	}
	for _, tool := range [][]string{{"docker-compose"}, {"docker", "compose"}} {
		if exec.Command(tool[0], append(tool[1:], "version")...).Run() != nil {
			t.Logf("%s is not installed, so the compose file was not checked with it", strings.Join(tool, " "))
		} else if _, err := c.exec(append(tool, "config", "-q")...); err != nil {
			t.Error(err)
		}
	}
	for _, step := range []struct {
		claim string
		check func(*testing.T, *cluster)
	}{
		{"a plain up builds the image, and starts only the miners", checkPlainUp},
		{"the image has only the program, and does not run as root", checkImage},
		{"a block of one miner reaches the other two over TCP", checkMiners},
		{"added miners join, and leave their keys behind", checkAddedMiners},
		{"the manual's commands query, pause and pay", checkExec},
		{"four validators make blocks final", checkFinal},
		{"a visitor joins both networks by their published ports", checkVisitors},
		{"the web UI of the first miner is published on loopback only", checkMinerPort},
		{"the API of the first node is published on loopback only", checkPorts},
		{"blocks become final while one validator is stopped", checkOneStopped},
		{"down and up keep all volumes", checkVolumes},
		{"added nodes find the others", checkScale},
		{"Prometheus sees all nodes, and the validators by their names", checkScrapes},
		{"one variable names another genesis file", checkOwnGenesis},
		{"a validator that is cut off is unhealthy until it returns", checkCutOff},
		{"both networks form by mDNS alone", checkWithoutBootstrap},
		{"both networks form by bootstrap names alone", checkWithoutMulticast},
		{"the gateway starts, and the manual's command removes everything", checkGatewayAndRemoval},
	} {
		if !t.Run(step.claim, func(t *testing.T) { step.check(t, c) }) {
			return // the next steps need this one
		}
	}
}

func checkImage(t *testing.T, c *cluster) {
	if got := c.docker(t, "image", "inspect", "-f", "{{.Config.User}} {{.Config.Healthcheck.Test}}", c.image); got != user+":"+user+" [CMD /lp2pnode status]" {
		t.Errorf("got user and health check %q", got)
	}
	if got := c.docker(t, "image", "inspect", "-f", "{{len .RootFS.Layers}}", c.image); got != "2" {
		t.Errorf("want two layers, for the binary and /data, got %s", got)
	}
	id := c.docker(t, "create", c.image)
	defer c.docker(t, "rm", "-v", id)
	path := filepath.Join(t.TempDir(), "image.tar")
	c.docker(t, "export", "-o", path, id)
	var files []string
	for _, name := range filesIn(t, path) {
		// Docker adds these to every container.
		if top, _, _ := strings.Cut(name, "/"); !slices.Contains([]string{".dockerenv", "dev", "etc", "proc", "sys"}, top) {
			files = append(files, name)
		}
	}
	if want := []string{"data/", "lp2pnode"}; !slices.Equal(files, want) {
		t.Errorf("got files %v in the image, want %v", files, want)
	}
}

// filesIn returns the sorted names in a tar file.
func filesIn(t *testing.T, path string) []string {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var names []string
	for r := tar.NewReader(f); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			slices.Sort(names)
			return names
		}
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, header.Name)
	}
}

func checkFinal(t *testing.T, c *cluster) {
	begin := time.Now()
	c.must(t, withValidators, "up", "-d")
	ids := c.containers(t)
	all, _ := c.await(t, "final blocks on healthy nodes", ids, func(all []*client.Status) bool {
		return allFinal(all, 1) && c.healthy(t, ids)
	})
	t.Logf("block %d is final on four healthy nodes, %s after `up` began", all[0].Final.Height, time.Since(begin).Round(100*time.Millisecond))
	for _, id := range ids {
		for _, line := range strings.Split(c.docker(t, "top", id, "-eo", "uid,pid,cmd"), "\n")[1:] {
			if !strings.HasPrefix(strings.TrimSpace(line), user+" ") {
				t.Errorf("want all processes to run as the image's user, got %s", line)
			}
		}
	}
}

func (c *cluster) healthy(t *testing.T, ids []string) bool {
	t.Helper()
	health := strings.Fields(c.docker(t, append([]string{"inspect", "-f", "{{.State.Health.Status}}"}, ids...)...))
	return !slices.ContainsFunc(health, func(h string) bool { return h != "healthy" })
}

func checkPorts(t *testing.T, c *cluster) {
	first := c.containers(t, "node1")
	inside, err := c.status(first[0])
	if err != nil {
		t.Fatal(err)
	}
	outside, err := c.api.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if outside.PeerID != inside.PeerID {
		t.Errorf("%s: got the API of %s, want that of %s", c.api.URL(), outside.PeerID, inside.PeerID)
	}
	const hostIPs = `{{range $port, $to := .NetworkSettings.Ports}}{{range $to}}{{$port}} {{.HostIp}};{{end}}{{end}}`
	ports := c.docker(t, "inspect", "-f", hostIPs, first[0])
	if !strings.Contains(ports, "9470/tcp 0.0.0.0;") || strings.Count(ports, "9471/tcp") != 1 || !strings.Contains(ports, "9471/tcp 127.0.0.1;") {
		t.Errorf("want the API published on loopback only, got ports %s", ports)
	}
	t.Logf("%s/v1/status answers", c.api.URL())
}

func checkOneStopped(t *testing.T, c *cluster) {
	c.must(t, "stop", "node3")
	others := c.containers(t, "node1", "node2", "node4")
	before, err := c.status(others[0])
	if err != nil {
		t.Fatal(err)
	}
	c.record(t)
	all, took := c.await(t, "a final block that was made by three", others, func(all []*client.Status) bool {
		return allFinal(all, before.Height+1)
	})
	t.Logf("block %d is final on three nodes, %s after the fourth was stopped", all[0].Final.Height, took.Round(100*time.Millisecond))
	c.must(t, "start", "node3")
	c.await(t, "final blocks on the stopped node", c.containers(t), func(again []*client.Status) bool {
		return allFinal(again, all[0].Final.Height)
	})
}

// record gives the validators a reason to make a block.
func (c *cluster) record(t *testing.T) {
	t.Helper()
	params, err := c.api.Genesis(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	rules, err := chain.NewRules(*params)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.api.Submit(t.Context(), rules.Sign(chain.Transaction{Data: "a record"}, make([]byte, 32))); err != nil {
		t.Fatal(err)
	}
}

func checkVolumes(t *testing.T, c *cluster) {
	ids := c.containers(t)
	before, err := c.statuses(ids)
	if err != nil {
		t.Fatal(err)
	}
	heights := map[string]uint64{}
	for _, s := range before {
		heights[s.PeerID] = s.Height
	}
	begin := time.Now()
	c.must(t, withValidators, "stop")
	took := time.Since(begin)
	if codes := c.docker(t, append([]string{"inspect", "-f", "{{.State.ExitCode}}"}, ids...)...); strings.Trim(codes, "0\n") != "" {
		t.Errorf("want exit codes 0, got %q", codes)
	}
	c.must(t, withValidators, "down")
	c.must(t, withValidators, "up", "-d")
	all, again := c.await(t, "a new final block", c.containers(t), func(all []*client.Status) bool {
		return allFinal(all, before[0].Height+1)
	})
	for _, s := range all {
		if before, known := heights[s.PeerID]; !known || s.Height < before {
			t.Errorf("after down and up %s is at height %d; before, heights by peer id were %v", s.PeerID, s.Height, heights)
		}
	}
	t.Logf("all stopped in %s; a new final block %s after `up`", took.Round(100*time.Millisecond), again.Round(100*time.Millisecond))
}

func checkScale(t *testing.T, c *cluster) {
	scale, count := "node=3", 3
	if tier.Asked(tier.Long) {
		scale, count = "node=10", 10
	}
	begin := time.Now()
	c.must(t, withValidators, "up", "-d", "--scale", scale)
	added := c.containers(t, "node")
	if len(added) != count {
		t.Fatalf("want %d containers of node, got %d", count, len(added))
	}
	all, _ := c.await(t, "final blocks on old and new nodes", append(added, c.containers(t)...), func(all []*client.Status) bool {
		return allFinal(all, 1)
	})
	t.Logf("block %d is final on %d nodes, %d of them new, %s after `up` began", all[0].Final.Height, len(all), count, time.Since(begin).Round(100*time.Millisecond))
}

func checkOwnGenesis(t *testing.T, c *cluster) {
	genesis := c.docker(t, "run", "--rm", c.image, "genesis", "new", "--chain-id=own")
	path := filepath.Join(t.TempDir(), "own.json")
	if err := errors.Join(os.WriteFile(path, []byte(genesis), 0o600), os.Chmod(path, 0o644)); err != nil {
		t.Fatal(err)
	}
	clone, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	above, err := filepath.Rel(clone, path) // it begins with ..
	if err != nil {
		t.Fatal(err)
	}
	paths := map[string]string{"node3": above}
	if tier.Asked(tier.Long) {
		paths["node2"], paths["node"] = path, clone+"/"+above
	}
	for service, path := range paths {
		own := *c
		own.env = append(slices.Clone(c.env), "LP2P_GENESIS="+path)
		id := strings.TrimSpace(own.must(t, "run", "-d", "--no-deps", "-e", "LP2P_DATA_DIR=/data/own-"+service, "-e", "LP2P_MINE=false", service))
		defer c.docker(t, "rm", "-f", "-v", id)
		if all, _ := c.await(t, "a status", []string{id}, func([]*client.Status) bool { return true }); all[0].ChainID != "own" {
			t.Errorf("%s: want chain own, got %s", service, all[0].ChainID)
		}
	}
}

// cluster is a running docker-compose.yml with a project name of its own.
type cluster struct {
	t       *testing.T
	compose []string // command: docker-compose or docker compose
	project string
	image   string
	extra   string // a Compose file that is applied after docker-compose.yml
	env     []string
	api     *client.Client // published API of the first node
}

// newCluster builds a cluster that is removed when the test ends. It skips the test if a tool
// is missing.
func newCluster(t *testing.T, compose func(*testing.T) []string) *cluster {
	t.Helper()
	tier.Need(t, tier.Containers)
	if out, err := exec.Command("docker", "info").CombinedOutput(); err != nil {
		t.Skipf("no Docker engine: %v: %s", err, lastLine(out))
	}
	c := &cluster{t: t, compose: compose(t), project: fmt.Sprintf("lp2ptest%d", os.Getpid())}
	c.image = c.project + ":test"
	apiPort, p2pPort := portOrFree("9471"), portOrFree("9470")
	c.api = client.New("http://127.0.0.1:" + apiPort)
	for _, entry := range os.Environ() {
		if !strings.HasPrefix(entry, "LP2P_") && !strings.HasPrefix(entry, "COMPOSE_") {
			c.env = append(c.env, entry)
		}
	}
	c.env = append(c.env, "DOCKER_BUILDKIT=0", "LP2P_DOCKERFILE=deploy/Dockerfile.binary", "LP2P_IMAGE="+c.image,
		"LP2P_API_PORT="+apiPort, "LP2P_P2P_PORT="+p2pPort, "LP2P_MINER_P2P_PORT="+portOrFree("9480"), "LP2P_MINER_API_PORT="+portOrFree("9481"))
	c.configure(t, nil)
	t.Cleanup(c.remove)
	return c
}

// portOrFree returns the preferred port of this machine, or a free one if it is in use.
func portOrFree(preferred string) string {
	if l, err := net.Listen("tcp", ":"+preferred); err == nil && l.Close() == nil {
		return preferred
	}
	return testenv.FreePort()
}

func lastLine(out []byte) string {
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	return lines[len(lines)-1]
}

// remove removes containers, volumes and the image.
func (c *cluster) remove() {
	if c.t.Failed() {
		out, _ := c.try(withValidators, "logs", "--no-color", "--tail", "60")
		c.t.Logf("end of the containers' logs:\n%s", out)
	}
	if out, err := c.try("--profile", "*", "down", "-v", "--remove-orphans", "--timeout", "10"); err != nil {
		c.t.Errorf("remove the cluster: %v: %s", err, out)
	}
	if exec.Command("docker", "image", "inspect", c.image).Run() != nil {
		return // the image was not built
	}
	if out, err := exec.Command("docker", "rmi", "-f", c.image).CombinedOutput(); err != nil {
		c.t.Errorf("remove the image: %v: %s", err, out)
	}
}

// try runs a command of docker compose.
func (c *cluster) try(args ...string) (string, error) {
	line := append(append([]string{}, c.compose...), "-p", c.project, "-f", "docker-compose.yml", "-f", c.extra)
	return c.exec(append(line, args...)...)
}

// exec runs a command in the directory of docker-compose.yml, and returns its output.
func (c *cluster) exec(line ...string) (string, error) {
	// The test's context has ended when remove runs.
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Dir, cmd.Env = "..", c.env
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return string(out), fmt.Errorf("%s: %w: %s", strings.Join(line, " "), err, exit.Stderr)
	}
	return string(out), err
}

// must is like try, but fails the test on an error.
func (c *cluster) must(t *testing.T, args ...string) string {
	t.Helper()
	out, err := c.try(args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// docker runs a docker command. It fails the test on an error.
func (c *cluster) docker(t *testing.T, args ...string) string {
	t.Helper()
	out, err := c.exec(append([]string{"docker"}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(out)
}

// containers returns the container ids of these services, or of the validators if none is given.
// It asks Docker, because each start of Compose 1 takes over a second of processor time.
func (c *cluster) containers(t *testing.T, services ...string) []string {
	t.Helper()
	if len(services) == 0 {
		services = []string{"node1", "node2", "node3", "node4"}
	}
	var ids []string
	for _, service := range services {
		const label = "--filter=label=com.docker.compose."
		found := c.docker(t, "ps", "-a", "-q", label+"project="+c.project, label+"service="+service, label+"oneoff=False")
		if found == "" {
			t.Fatalf("the service %s has no container", service)
		}
		ids = append(ids, strings.Fields(found)...)
	}
	return ids
}

// status returns the status of the node in a container.
func (c *cluster) status(id string) (*client.Status, error) {
	out, err := c.exec("docker", "exec", id, "/lp2pnode", "status", "--json")
	if err != nil {
		return nil, err
	}
	s := &client.Status{}
	return s, json.Unmarshal([]byte(out), s)
}

// statuses returns the statuses of the nodes in these containers. It asks all at the same
// time.
func (c *cluster) statuses(ids []string) ([]*client.Status, error) {
	all, errs := make([]*client.Status, len(ids)), make([]error, len(ids))
	var wait sync.WaitGroup
	for i, id := range ids {
		wait.Go(func() { all[i], errs[i] = c.status(id) })
	}
	wait.Wait()
	return all, errors.Join(errs...)
}

// await polls the statuses of these containers until ok returns true. It returns them and the
// time that this took.
func (c *cluster) await(t *testing.T, what string, ids []string, ok func([]*client.Status) bool) (all []*client.Status, took time.Duration) {
	t.Helper()
	began := time.Now()
	testenv.Await(t, what, func() bool {
		var err error
		all, err = c.statuses(ids)
		return err == nil && ok(all)
	})
	return all, time.Since(began)
}

// allFinal reports whether all nodes have peers and a final block, at this height or above.
func allFinal(all []*client.Status, height uint64) bool {
	return !slices.ContainsFunc(all, func(s *client.Status) bool { return s.Peers == 0 || s.Final == nil || s.Final.Height < height })
}
