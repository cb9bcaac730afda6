// Command helper imitates other programs of Windows. Its file is named explorer.exe.
//
//	explorer open PROGRAM      starts a program as a double-click does, and passes on its status
//	explorer hold DIR SHARE    reads all files below DIR, and keeps them open until its input ends
//
// SHARE is what it allows others: "read", as a backup program may, or "write" too, as a viewer of logs.
package main

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

func main() {
	if os.Args[1] == "open" {
		cmd := exec.Command(os.Args[2])
		cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
		fmt.Println("ended:", cmd.Run())
		os.Exit(cmd.ProcessState.ExitCode())
	}
	share := uint32(syscall.FILE_SHARE_READ)
	if os.Args[3] == "write" {
		share |= syscall.FILE_SHARE_WRITE
	}
	go hold(os.Args[2], share)
	_, _ = io.Copy(io.Discard, os.Stdin)
}

func hold(dir string, share uint32) {
	held := map[string]bool{}
	for range time.Tick(50 * time.Millisecond) {
		_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || held[path] || filepath.Ext(path) == ".partial" { // which chance alone would find
				return nil
			}
			name, _ := syscall.UTF16PtrFromString(path)
			if _, err := syscall.CreateFile(name, syscall.GENERIC_READ, share, nil, syscall.OPEN_EXISTING, 0, 0); err == nil {
				held[path] = true
				fmt.Println("holds", entry.Name())
			}
			return nil
		})
	}
}
