package node_test

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestFailedRestoreCanBeRepeated also checks that the failed attempt leaves no chain.
func TestFailedRestoreCanBeRepeated(t *testing.T) {
	mem := vfs.NewMem()
	n := nodetest.Start(t, onDisk(mem))
	awaitGrowth(t, n)
	made, err := n.Backup(t.Context(), "/backup", nil)
	if err != nil {
		t.Fatal(err)
	}
	n.Stop()
	failing := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.HasPrefix(op.Path, "/restored/genesis.json") {
			return syscall.ENOSPC
		}
		return nil
	}))
	if _, err := node.Restore(t.Context(), failing, "/backup", "/restored", nil); err == nil {
		t.Fatal("want an error without the chain's parameters, got none")
	}
	if exists, err := store.Exists("/restored", mem); err != nil || exists {
		t.Errorf("want no chain after the failure, got %t, %v", exists, err)
	}
	again, err := node.Restore(t.Context(), mem, "/backup", "/restored", nil)
	if err != nil || again.Tip != made.Tip {
		t.Errorf("second attempt: want the tip of the backup, got %+v, %v", again, err)
	}
}

// TestRestoreCopiesRegularFilesOnly matters because a directory that is not a backup may
// contain a named pipe or a link to a device, which a program could read forever.
func TestRestoreCopiesRegularFilesOnly(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it needs mkfifo and /dev/zero")
	}
	for want, make := range map[string]func(path string) error{
		"pipe is not a regular file":      func(path string) error { return exec.Command("mkfifo", path+"/pipe").Run() },
		"zeroes is not a regular file":    func(path string) error { return os.Symlink("/dev/zero", path+"/zeroes") },
		"directory is not a regular file": func(path string) error { return os.Mkdir(path+"/directory", 0o700) },
		"has no chain: name a directory":  func(path string) error { return os.Remove(path + "/MANIFEST-000001") },
	} {
		backup := t.TempDir()
		chain := filepath.Join(backup, "chain")
		err := errors.Join(
			os.WriteFile(filepath.Join(backup, "genesis.json"), node.LANParams().Canonical(), 0o600),
			os.Mkdir(chain, 0o700),
			os.WriteFile(filepath.Join(chain, "MANIFEST-000001"), nil, 0o600),
			make(chain))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := node.Restore(t.Context(), vfs.Default, backup, t.TempDir(), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error with %q, got %v", want, err)
		}
	}
}

// fullDisk is a disk without free space.
type fullDisk struct{ vfs.FS }

func (fullDisk) GetDiskUsage(string) (vfs.DiskUsage, error) { return vfs.DiskUsage{}, nil }

func TestRestoreNeedsSpaceForWholeCopy(t *testing.T) {
	mem := vfs.NewMem()
	n := nodetest.Start(t, onDisk(mem))
	if _, err := n.Backup(t.Context(), "/backup", nil); err != nil {
		t.Fatal(err)
	}
	n.Stop()
	if _, err := node.Restore(t.Context(), fullDisk{mem}, "/backup", "/restored", nil); err == nil || !strings.Contains(err.Error(), "free some space") {
		t.Errorf("want an error that advises to free some space, got %v", err)
	}
}

// TestDirectoryKeepsItsGenesis checks that the first start writes the chain's parameters, and
// that a start with another chain does not replace them.
func TestDirectoryKeepsItsGenesis(t *testing.T) {
	mem := vfs.NewMem()
	cfg := onDisk(mem)
	nodetest.Start(t, cfg).Stop()
	want := cfg.Params
	cfg.Params = node.LANParams()
	if _, err := node.OpenDirectory(cfg, node.Create); !errors.Is(err, store.ErrOtherChain) {
		t.Errorf("another chain: want ErrOtherChain, got %v", err)
	}
	if got, err := node.ReadGenesis(mem, cfg.DataDir); err != nil || string(got.Canonical()) != string(want.Canonical()) {
		t.Errorf("want the chain %s, got %s, %v", want.Canonical(), got.Canonical(), err)
	}
}

func TestDirectoryWithoutGenesisFileGetsOne(t *testing.T) {
	mem := vfs.NewMem()
	cfg := onDisk(mem)
	for range 2 {
		d, err := node.OpenDirectory(cfg, node.Create)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(d.Close(), mem.Remove(mem.PathJoin(cfg.DataDir, node.GenesisFile))); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDirectoryOfAnotherProgramIsLeftAlone(t *testing.T) {
	dir := t.TempDir()
	source := filepath.Join(dir, "chain", "main.go")
	if err := errors.Join(os.Mkdir(filepath.Dir(source), 0o700), os.WriteFile(source, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, access := range []node.Access{node.Create, node.ReadOnly} {
		_, err := node.OpenDirectory(node.Config{DataDir: dir, Params: node.LANParams()}, access)
		if want := dir + " is not a data directory of lp2pnode; choose another"; err == nil || err.Error() != want {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	for path, want := range map[string]string{dir: "chain", filepath.Dir(source): "main.go"} {
		if files, err := os.ReadDir(path); err != nil || len(files) != 1 || files[0].Name() != want {
			t.Errorf("want only %s in %s, got %v, %v", want, path, files, err)
		}
	}
}

func fileText(t *testing.T, fs vfs.FS, path string) string {
	t.Helper()
	f, err := fs.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := io.ReadAll(f)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func TestBackupHasTheMembersAndNoVotes(t *testing.T) {
	mem := vfs.NewMem()
	cfg := onDisk(mem)
	cfg.MembersOnly = true
	n := nodetest.Start(t, cfg)
	errVotes := datadir.Replace(mem, "/data/votes", []byte("cast"))
	_, err := n.Backup(t.Context(), "/backup", nil)
	older := fileText(t, mem, "/data/members.json")
	if err := errors.Join(errVotes, err, n.Admission().Members().Add(chain.AddressOf(make([]byte, 32)))); err != nil {
		t.Fatal(err)
	}
	n.Stop()
	names, _ := mem.List("/backup")
	if slices.Sort(names); strings.Join(names, " ") != "LOCK backup.json chain genesis.json group.json members.json" {
		t.Errorf("the backup has %q", names)
	}
	for dir, want := range map[string]string{"/new": older, "/data": fileText(t, mem, "/data/members.json")} {
		errRemove := mem.RemoveAll("/data/chain")
		if _, err := node.Restore(t.Context(), mem, "/backup", dir, nil); err != nil || errRemove != nil {
			t.Fatal(err, errRemove)
		}
		if got := fileText(t, mem, dir+"/members.json"); got != want {
			t.Errorf("%s has the members %s, want %s", dir, got, want)
		}
		if got, want := fileText(t, mem, dir+"/group.json"), fileText(t, mem, "/backup/group.json"); got != want {
			t.Errorf("%s has the group %s, want %s", dir, got, want)
		}
	}
	if got := fileText(t, mem, "/data/votes"); got != "cast" {
		t.Errorf("the votes became %q", got)
	}
	for _, damage := range []func(string) error{func(path string) error { return datadir.Replace(mem, path, []byte(older[9:])) }, mem.Remove} {
		if err := damage("/backup/members.json"); err != nil {
			t.Fatal(err)
		}
		_, err := node.Restore(t.Context(), mem, "/backup", "/open", nil)
		if exists, _ := store.Exists("/open", mem); exists || err == nil || !strings.Contains(err.Error(), "/backup/members.json") {
			t.Errorf("want no chain and an error that names the list, got %t, %v", exists, err)
		}
	}
}

func TestBackupToAnEmptyDiskLeavesLostAndFound(t *testing.T) {
	mem := vfs.NewMem()
	if err := errors.Join(mem.MkdirAll("/disk/lost+found", 0o700), mem.MkdirAll("/disk/System Volume Information", 0o700)); err != nil {
		t.Fatal(err)
	}
	cfg := onDisk(mem)
	backup := func(fs vfs.FS) error {
		cfg.FS = fs
		d, err := node.OpenDirectory(cfg, node.Create)
		if err != nil {
			return err
		}
		_, err = d.Backup(t.Context(), "/disk", nil)
		return errors.Join(err, d.Close())
	}
	if err := backup(fullDisk{mem}); err == nil || !strings.Contains(err.Error(), "free some space") {
		t.Errorf("want an error that advises to free some space, got %v", err)
	}
	if names, _ := mem.List("/disk"); !slices.Equal(slices.Sorted(slices.Values(names)), []string{"System Volume Information", "lost+found"}) {
		t.Errorf("the failed backup left %q", names)
	}
	if err := backup(mem); err != nil {
		t.Error(err)
	}
}

// quickBackupOfAGroup writes /backup, and returns the settings of a node that would run on it.
func quickBackupOfAGroup(t *testing.T) node.Config {
	cfg := onDisk(vfs.NewMem())
	cfg.MembersOnly = true
	n := nodetest.Start(t, cfg)
	awaitGrowth(t, n)
	if _, err := n.QuickBackup(t.Context(), "/backup", nil); err != nil {
		t.Fatal(err)
	}
	n.Stop()
	cfg.DataDir = "/backup"
	return cfg
}

func TestRestoreNamesTheSmallFileWithAFlippedBit(t *testing.T) {
	tier.Need(t, tier.Slow)
	disk := quickBackupOfAGroup(t).FS
	paths := []string{"/backup/backup.json", "/backup/genesis.json", "/backup/group.json"}
	names, _ := disk.List("/backup/chain")
	for _, name := range names {
		if !strings.HasSuffix(name, ".sst") {
			paths = append(paths, "/backup/chain/"+name)
		}
	}
	for _, path := range paths {
		content := []byte(fileText(t, disk, path))
		for i := range min(len(content), 2000) {
			flipped := slices.Clone(content)
			flipped[i] ^= 1 << (i % 8)
			errWrite := datadir.Replace(disk, path, flipped)
			if _, err := node.QuickRestore(t.Context(), disk, "/backup", "/restored", nil); err == nil || !strings.Contains(err.Error(), path) {
				t.Fatalf("byte %d: want an error that names %s, got %v, %v", i, path, err, errWrite)
			}
		}
		if err := datadir.Replace(disk, path, content); err != nil {
			t.Fatal(err)
		}
	}
	errRemove := disk.Remove("/backup/group.json")
	if _, err := node.Restore(t.Context(), disk, "/backup", "/restored", nil); err == nil || !strings.Contains(err.Error(), "group.json is missing") {
		t.Fatalf("want an error that names the lost file, got %v, %v", err, errRemove)
	}
	errRemove = disk.Remove("/backup/backup.json") // the manual's last resort
	if _, err := node.Restore(t.Context(), disk, "/backup", "/restored", nil); err != nil {
		t.Fatal(err, errRemove)
	}
}

func TestBackupThatWasUsedIsStillRestored(t *testing.T) {
	cfg := quickBackupOfAGroup(t)
	restore := func(from, to string, errUse error) {
		t.Helper()
		if _, err := node.QuickRestore(t.Context(), cfg.FS, from, to, nil); err != nil || errUse != nil {
			t.Fatal(to, err, errUse)
		}
	}
	restore("/backup", "/with-key", vfs.Copy(cfg.FS, "/data/node.key", "/backup/node.key"))
	restore("/with-key", "/twice", nil)
	d, err := node.OpenDirectory(cfg, node.ReadOnly)
	if err != nil {
		t.Fatal(err)
	}
	restore("/backup", "/verified", errors.Join(d.Verify(t.Context(), nil), d.Close()))
	n := nodetest.Start(t, cfg)
	awaitGrowth(t, n)
	n.Stop()
	restore("/backup", "/started", nil)
}

// On a FAT disk, macOS keeps the attributes of NAME in ._NAME, which a copy to another disk lacks.
func TestBackupDoesNotDependOnHiddenFilesOfTheSystem(t *testing.T) {
	const hidden = "/backup/chain/._MANIFEST-000001"
	mem := vfs.NewMem()
	n := nodetest.Start(t, onDisk(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpList && op.Path == "/backup/chain" {
			_ = datadir.Replace(mem, hidden, []byte("attributes")) // the directory may not exist yet
		}
		return nil
	}))))
	if _, err := n.Backup(t.Context(), "/backup", nil); err != nil {
		t.Fatal(err)
	}
	if err := mem.Remove(hidden); err != nil {
		t.Fatal(err)
	}
	if _, err := node.Restore(t.Context(), mem, "/backup", "/restored", nil); err != nil {
		t.Error(err)
	}
}
