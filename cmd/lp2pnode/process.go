package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/internal/logqueue"
)

// process has the streams and the signals of this program. They behave as usual until a service
// starts. From then on, nothing that happens to standard error blocks or ends the program.
type process struct {
	stdout, stderr io.Writer
	queue          *logqueue.Queue        // behind stderr
	log            atomic.Pointer[logger] // nil unless the service has one
	stops          chan os.Signal         // the signals that end the command
	reloads        chan struct{}          // asks a node to read its settings again
	temporary      atomic.Pointer[string] // a directory that must not outlast the process, or nil
	service        sync.Once
}

func newProcess() *process {
	p := &process{stdout: os.Stdout, stops: make(chan os.Signal, 2), reloads: make(chan struct{}, 1)}
	p.queue = logqueue.New(os.Stderr, func(dropped int) []byte {
		return p.warning(fmt.Sprintf("dropped %s that could not be written to standard error", count(dropped, "line")))
	})
	p.stderr = queuedFile{p.queue, os.Stderr}
	if haveOneReader(os.Stdout, os.Stderr) { // as on a terminal, under systemd and after 2>&1
		p.stdout = queuedFile{p.queue.Results(os.Stdout), os.Stdout}
	}
	return p
}

// queuedFile is a file that is written through a queue.
type queuedFile struct {
	io.Writer
	file *os.File
}

// Fd lets package screen examine the file.
func (f queuedFile) Fd() uintptr { return f.file.Fd() }

// haveOneReader reports whether two streams lead to the same file, pipe, socket or terminal.
func haveOneReader(a, b *os.File) bool {
	infoA, errA := a.Stat()
	infoB, errB := b.Stat()
	if errA != nil || errB != nil {
		return false
	}
	if runtime.GOOS == "windows" && (infoA.Mode()|infoB.Mode())&os.ModeNamedPipe != 0 { // where all pipes look the same
		return false
	}
	return os.SameFile(infoA, infoB)
}

type processKey struct{}

// withProcess returns a context whose command has the process to itself.
func withProcess(ctx context.Context, p *process) context.Context {
	return context.WithValue(ctx, processKey{}, p)
}

// processOf returns the process of a command, or nil if the command runs inside a test.
func processOf(ctx context.Context) *process {
	p, _ := ctx.Value(processKey{}).(*process)
	return p
}

// serviceKind says what a service does at SIGHUP.
type serviceKind int

const (
	noService        serviceKind = iota
	plainService                 // says that it has nothing to reload
	reloadingService             // reads process.reloads
)

// serviceKindOf returns the kind of a parsed command line. The commands found and join become services
// only when they start their node.
func serviceKindOf(cmd *cobra.Command) serviceKind {
	isSet := func(flag string) bool {
		set, _ := cmd.Flags().GetBool(flag) // false if the command has no such flag
		return set
	}
	switch path := cmd.CommandPath(); {
	case path == "lp2pnode" && !isSet("version"), path == "lp2pnode run":
		return reloadingService
	case path == "lp2pnode serve", path == "lp2pnode record" && isSet("follow"), path == "lp2pnode checkpoint publish" && !isSet("once"):
		return plainService
	}
	return noService
}

// startService makes the process a service for the rest of its life, unless p is nil.
func (p *process) startService(kind serviceKind) {
	if p == nil || kind == noService {
		return
	}
	p.service.Do(func() {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // so that writing to a closed pipe is only an error
		p.queue.Start()
		relaxTimers()
		isGone := terminalProbe()
		if signal.Ignored(syscall.SIGHUP) { // as under nohup
			isGone = nil
		}
		hangups := make(chan os.Signal, 1)
		signal.Notify(hangups, syscall.SIGHUP)
		go p.handleHangups(context.Background(), hangups, kind, isGone)
	})
}

// reloadRequests returns the channel that asks a node to reload. It is nil if p is.
func (p *process) reloadRequests() <-chan struct{} {
	if p == nil {
		return nil
	}
	return p.reloads
}

// removeIfAbandoned names a temporary directory to remove if the process exits before its command has ended, unless p is nil.
func (p *process) removeIfAbandoned(dir string) {
	if p != nil {
		p.temporary.Store(&dir)
	}
}

// useFormatOf makes the warnings of the process look like the other lines of a log, unless p is nil.
func (p *process) useFormatOf(log *logger) {
	if p != nil {
		p.log.Store(log)
	}
}

// warning returns a line for standard error.
func (p *process) warning(text string) []byte {
	if log := p.log.Load(); log != nil {
		return log.warning(text)
	}
	return []byte("lp2pnode: " + text + "\n")
}
