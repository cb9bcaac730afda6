package compat_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// answers is what a release said about the files that it wrote. It is answers.json in data.zip.
type answers struct {
	Time     time.Time                    `json:"time"`     // when the files were complete
	Commands map[string]string            `json:"commands"` // output by command line
	Chains   map[string]map[string]string `json:"chains"`   // body of a GET by chain and path
}

// keepOutput runs a command that needs no node. Later versions have to print the same values.
func (p *program) keepOutput(command string, args ...string) {
	p.t.Helper()
	line := command + " --json " + strings.Join(args, " ")
	offline := newProgram(p.t, p.path, p.dir)
	offline.env = []string{"HOME=" + p.t.TempDir()} // In the usual home, verify would find the running nodes, and ask them.
	p.answers.Commands[line] = offline.run(line)
	p.noteOutput(command, p.answers.Commands[line])
}

// pack returns the working directory without scratch, and the answers, as a ZIP archive.
func (p *program) pack() []byte {
	p.answers.Time = time.Now().UTC()
	raw, err := json.MarshalIndent(p.answers, "", " ")
	check(p.t, err)
	p.write("answers.json", strings.ReplaceAll(string(raw), p.dir+"/", ""))
	check(p.t, os.RemoveAll(filepath.Join(p.dir, "scratch")))
	check(p.t, filepath.WalkDir(p.dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && strings.Contains(readFile(p.t, path), p.dir) {
			p.t.Fatalf("%s contains a path of this machine", path)
		}
		return err
	}))
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	check(p.t, w.AddFS(os.DirFS(p.dir)))
	check(p.t, w.Close())
	return archive.Bytes()
}

// unpack returns a new directory with the files that the release wrote, and its answers.
func (r release) unpack(t *testing.T) (dir string, a answers) {
	archive, err := zip.OpenReader(r.file("data.zip"))
	check(t, err)
	defer archive.Close()
	dir = t.TempDir()
	check(t, os.CopyFS(dir, archive))
	for _, f := range archive.File {
		check(t, os.Chmod(filepath.Join(dir, f.Name), f.Mode().Perm()))
	}
	check(t, json.Unmarshal([]byte(readFile(t, dir, "answers.json")), &a))
	if len(a.Chains) == 0 || len(a.Commands) == 0 {
		t.Fatalf("%s has no answers", r.file("data.zip"))
	}
	return dir, a
}
