package platforms_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// mount mounts something at a new directory, or skips the test.
func (m *machine) mount(dir string, args ...string) {
	dir = filepath.Join(m.dir, dir)
	m.check(os.Mkdir(dir, 0o700))
	cmd := exec.Command(m.need("mount", "mount"), append(args, dir)...)
	cmd.Dir = m.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		m.t.Skipf("cannot mount here: %v: %s", err, strings.TrimSpace(string(out)))
	}
	m.t.Cleanup(func() { m.check(exec.Command("umount", dir).Run()) })
}

func TestKeysOnMountedDisks(t *testing.T) {
	tier.Need(t, tier.Disk)
	onNative(t, func(m *machine) {
		address := regexp.MustCompile(`12D3KooW\w+`).FindString(m.run("key", "new", "--data-dir", "data"))
		for name, test := range map[string]func(*machine, string){"read-only": useReadOnlySecrets, "exFAT": exportToExFAT} {
			m.t.Run(name, func(t *testing.T) {
				sub := *m
				sub.t = t
				test(&sub, address)
			})
		}
	})
}

// useReadOnlySecrets has the modes of a secret in Kubernetes.
func useReadOnlySecrets(m *machine, address string) {
	m.write("data/words", "five words of a passphrase\n")
	chmod := func(name string, mode os.FileMode) { m.check(os.Chmod(filepath.Join(m.dir, "data", name), mode)) }
	chmod("keys", 0o777|os.ModeSticky|os.ModeSetgid)
	defer chmod("keys", 0o700)
	chmod("keys/default.json", 0o440)
	chmod("words", 0o440)
	m.mount("secrets", "--bind", "-o", "ro", "data")
	m.set("LP2P_PASSPHRASE=")
	export := []string{m.program, "key", "export", address, "--no-passphrase", "--data-dir", "secrets", "--passphrase-file", "secrets/words"}
	m.start(export...).wait(0)
	chmod("words", 0o644)
	m.start(export...).awaitText("mount it with mode 0400")
}

func exportToExFAT(m *machine, address string) {
	m.need("mount.exfat-fuse", "exfat-fuse")
	image := filepath.Join(m.dir, "stick.img")
	m.check(os.WriteFile(image, make([]byte, 8<<20), 0o600))
	m.check(exec.Command(m.need("mkfs.exfat", "exfatprogs"), image).Run())
	m.mount("stick", "-t", "exfat-fuse", "-o", "loop", image)

	m.run("key", "export", "--data-dir", "data", "--out", "stick/key.age")
	m.start(m.program, "key", "export", "--data-dir", "data", "--out", "stick/key.age").awaitText("exists")
	refused := m.start(m.program, "key", "export", "--data-dir", "data", "--out", "stick/key.txt", "--no-passphrase").wait(1)
	if files, err := os.ReadDir(filepath.Join(m.dir, "stick")); len(files) != 1 || !strings.Contains(refused, "choose another disk") {
		m.t.Errorf("want only the encrypted key on the stick, got %v, %v and %s", files, err, refused)
	}
	if out := m.run("key", "import", "copy", "stick/key.age", "--data-dir", "other"); !strings.Contains(out, address) {
		m.t.Errorf("want key %s, got %s", address, out)
	}
}
