package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestSignedRelease checks the signature, the contents of the Debian package, and the images. The
// tier release adds the image for arm64.
func TestSignedRelease(t *testing.T) {
	tier.Need(t, tier.Long)
	needTools(t, "ssh-keygen", "dpkg-deb")
	if output(t, "uname", "-sm") != "Linux x86_64" {
		t.Skip("needs linux/amd64")
	}
	key := newSigningKey(t)
	t.Setenv("SIGNING_KEY", key)
	targets := []string{"linux/amd64"}
	if tier.Asked(tier.Release) {
		targets = append(targets, "linux/arm64")
	}
	out := buildRelease(t, "..", targets...)
	t.Run("deb", func(t *testing.T) { checkDebContents(t, only(t, out, "*-amd64.deb")) })
	for _, target := range targets {
		arch := filepath.Base(target)
		t.Run("image-"+arch, func(t *testing.T) { checkLoadedImage(t, only(t, out, "*-"+arch+".image.tar"), arch) })
	}
	t.Run("signature", func(t *testing.T) { checkSignature(t, out, key) })
}

// output runs a command that has to succeed, and returns what it printed.
func output(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v: %s", name, args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func unpack(t *testing.T, archive string) string {
	t.Helper()
	dir := t.TempDir()
	output(t, "tar", "-xzf", archive, "--strip-components=1", "-C", dir)
	return dir
}

func newSigningKey(t *testing.T) string {
	key := filepath.Join(t.TempDir(), "key")
	output(t, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
	return key
}

func checkSignature(t *testing.T, out, key string) {
	install := func(what, publicKey, wantError string) {
		t.Helper()
		dir := t.TempDir()
		cmd := exec.Command("sh", filepath.Join(out, "install.sh"), "file://"+out)
		cmd.Env = append(os.Environ(), "DIR="+dir, "PUBLIC_KEY="+publicKey)
		log, err := cmd.CombinedOutput()
		_, missing := os.Stat(filepath.Join(dir, "lp2pnode"))
		if want := wantError == ""; (err == nil) != want || (missing == nil) != want || !strings.Contains(string(log), wantError) {
			t.Errorf("%s: want the error %q, got %v, %v: %s", what, wantError, err, missing, log)
		}
	}
	text := output(t, "cat", key+".pub")
	edited := filepath.Join(t.TempDir(), "saved on Windows.pub")
	if err := os.WriteFile(edited, []byte("\ufeff"+text+"\r\n\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	install("the key's file", key+".pub", "")
	install("the key's text", text, "")
	install("a file with a BOM and CRLF", edited, "")
	install("another key", newSigningKey(t)+".pub", "no valid signature")
	install("an empty variable", "", "neither an SSH public key")
	install("a missing file", key+".typo", "neither an SSH public key")
	output(t, "sh", "-c", `echo >>"$0"`, filepath.Join(out, "SHA256SUMS"))
	install("changed checksums", text, "no valid signature")
	output(t, "rm", filepath.Join(out, "SHA256SUMS.sig"))
	install("no signature", text, "cannot get the signature")
}

func checkDebContents(t *testing.T, deb string) {
	root := t.TempDir()
	output(t, "dpkg-deb", "-x", deb, root)
	for pattern, dir := range map[string]string{"*.service": "usr/lib/systemd/system", "*.timer": "usr/lib/systemd/system", "../docs/*.md": "usr/share/doc/lp2pnode/docs"} {
		files, _ := filepath.Glob(pattern) // the pattern is valid
		for _, file := range files {
			only(t, filepath.Join(root, dir), filepath.Base(file))
		}
	}
	output(t, filepath.Join(root, "usr/bin/lp2pnode-backup"), "--help")
	for _, page := range []string{"lp2pnode", "lp2pnode-record", "lp2pnode-key-new"} {
		only(t, root, "usr/share/man/man1/"+page+".1.gz")
	}
	if modules := output(t, "go", "version", "-m", filepath.Join(root, "usr/bin/lp2pnode")); strings.Contains(modules, "md2man") {
		t.Error("the program contains the generator of the man pages")
	}
	needTools(t, "mandoc")
	output(t, "gunzip", "-r", filepath.Join(root, "usr/share/man"))        // mandoc misreads a list of compressed pages
	pages, _ := filepath.Glob(filepath.Join(root, "usr/share/man/man1/*")) // the pattern is valid
	output(t, "mandoc", append([]string{"-T", "lint", "-W", "warning"}, pages...)...)
}

func checkLoadedImage(t *testing.T, archive, arch string) {
	if out, err := exec.Command("docker", "info").CombinedOutput(); err != nil {
		t.Skipf("no Docker engine: %v: %s", err, lastLine(out))
	}
	version := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(archive), "lp2pnode-"), "-linux-"+arch+".image.tar")
	image := "lp2pnode:" + version
	output(t, "docker", "load", "-i", archive)
	defer output(t, "docker", "rmi", image)
	if got := output(t, "docker", "inspect", "-f", `{{.Architecture}} {{index .Config.Labels "org.opencontainers.image.version"}}`, image); got != arch+" "+version {
		t.Errorf("want %s %s, got %s", arch, version, got)
	}
	if got, want := imageSettings(t, image), dockerfileSettings(t); got != want {
		t.Errorf("want the settings of the Dockerfile:\n%s\ngot:\n%s", want, got)
	}
	command := []string{"docker", "run", "--rm", "--network=none", image}
	if arch == "amd64" {
		output(t, command[0], append(command[1:], "validator", "address")...) // it writes a key into /data
	} else {
		needTools(t, "qemu-aarch64")
		command = []string{"qemu-aarch64", filepath.Join(t.TempDir(), "lp2pnode")}
		container := lastLine([]byte(output(t, "docker", "create", image))) // after a warning about the platform
		defer output(t, "docker", "rm", "-v", container)
		output(t, "docker", "cp", container+":/lp2pnode", command[1])
	}
	if got := output(t, command[0], append(command[1:], "--version")...); got != "lp2pnode "+version {
		t.Errorf("want version %s, got %q", version, got)
	}
}

func imageSettings(t *testing.T, image string) string {
	const format = "{{with .Config}}{{json .User}} {{json .Env}} {{json .Volumes}} {{json .ExposedPorts}} {{json .Healthcheck}} {{json .Entrypoint}} {{json .Cmd}}{{end}}"
	return output(t, "docker", "inspect", "-f", format, image)
}

// dockerfileSettings builds the last stage of the Dockerfile without its files, and returns its settings.
func dockerfileSettings(t *testing.T) string {
	dir := t.TempDir()
	output(t, "sh", "-c", `sed -n '/^COPY /d; /^FROM scratch/,$p' ../Dockerfile >"$0/Dockerfile"`, dir)
	output(t, "docker", "build", "--no-cache", "--iidfile", filepath.Join(dir, "id"), dir)
	image := output(t, "cat", filepath.Join(dir, "id"))
	defer output(t, "docker", "rmi", image)
	return imageSettings(t, image)
}
