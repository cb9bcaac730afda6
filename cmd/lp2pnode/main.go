// Command lp2pnode runs a node, asks running nodes through their API, and keeps the
// keys of its user.
//
// Exit status: 0 success, 1 failure, 2 wrong usage, 70 or SIGABRT a crash, 130 interrupted.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
)

const (
	exitSuccess     = 0
	exitFailure     = 1
	exitUsage       = 2
	exitInterrupted = 130
)

const (
	// stopTimeout is how long a command may take to end after a signal. With lastLineTime and the exit
	// itself, it stays below the five seconds that the manual promises.
	stopTimeout = 4500 * time.Millisecond
	// lastLineTime is how long the exit waits for standard error after that.
	lastLineTime = 200 * time.Millisecond
	// flushTime is how long a service that has ended waits for the reader of its last lines.
	flushTime = 2 * time.Second
	// longRun is the time after which a command no longer keeps warnings for its end.
	longRun = 10 * time.Second
	// minStopTime passes before a second signal counts: timeout(1) and some shells
	// signal a process and then its group.
	minStopTime = time.Second
	// echoTime is how long after a signal an interrupt is taken for the same Ctrl-C. A terminal also
	// signals the first process of a container, which passes its signal on.
	echoTime = 200 * time.Millisecond
)

func main() {
	prepareForCrash()
	if err := hideInvitation(); err != nil { // before runAsInit, whose process keeps its arguments
		os.Exit(report(context.Background(), os.Stderr, err))
	}
	if status, ran := runAsInit(); ran {
		os.Exit(status)
	}
	p := newProcess()
	ctx, cancel := context.WithCancelCause(withProcess(context.Background(), p))
	signal.Notify(p.stops, os.Interrupt, syscall.SIGTERM)
	ended := make(chan int, 1)
	go func() {
		cancel(stopSignal{<-p.stops})
		shortened := awaitSecondSignal(p.stops)
		select {
		case status := <-ended: // Only its last lines are still waiting.
			os.Exit(status)
		default:
			abandonCommand(p, shortened)
		}
	}()
	command := func() int { return run(ctx, os.Args[1:], os.Environ(), os.Stdin, p.stdout, p.stderr) }
	status := inConsole(ctx, os.Stdin, p.stderr, func() int { return catchPanic(p.stderr, command) })
	ended <- status
	p.queue.Flush(flushTime)
	os.Exit(status)
}

// abandonCommand exits although the command has not ended, even if standard error is stuck too.
func abandonCommand(p *process, silently bool) {
	time.AfterFunc(lastLineTime, func() { os.Exit(exitInterrupted) })
	if !silently {
		_, _ = p.stderr.Write(p.warning(fmt.Sprintf("still busy %s after the signal: exiting now (the chain on disk is intact)", stopTimeout)))
	}
	if dir := p.temporary.Load(); dir != nil {
		_ = os.RemoveAll(*dir) // There is no time left to report a failure.
	}
	p.queue.Flush(lastLineTime)
	os.Exit(exitInterrupted)
}

// awaitSecondSignal waits until a command has had its time to stop, and reports whether a second
// signal has shortened that time.
func awaitSecondSignal(signals <-chan os.Signal) bool {
	began, soonest, latest := time.Now(), time.After(minStopTime), time.After(stopTimeout)
	for {
		select {
		case s := <-signals:
			if s != os.Interrupt || time.Since(began) >= echoTime {
				<-soonest
				return true
			}
		case <-latest:
			return false
		}
	}
}

// stopSignal is the cause of a context that a signal has cancelled.
type stopSignal struct{ os.Signal }

func (s stopSignal) Error() string { return s.String() }
func (stopSignal) Unwrap() error   { return context.Canceled }

// run executes a command line until ctx ends, and returns the exit status.
func run(ctx context.Context, args, env []string, stdin io.Reader, stdout, stderr io.Writer) int {
	c := newCLI(env, stdin, stdout, stderr)
	c.env.warnOfGitBash(c.err, args)
	root := newRoot(c)
	root.SetArgs(args)
	root.SetOut(c.out)
	root.SetErr(c.err)
	overdue := time.AfterFunc(longRun, c.settings.warnings.flush)
	err := root.ExecuteContext(ctx)
	overdue.Stop()
	err = c.settings.withNamedDirectory(err)
	status := report(ctx, stderr, cmp.Or(c.settings.location.withServices(c.settings.location.withOtherChains(err)), c.out.flush()))
	// An error without a result stays one line, unless blocks that the node lacks may be its untold cause.
	if err == nil || c.hasResult || c.settings.warnings.isBehind() && !saysBehind(err) {
		c.settings.warnings.flush()
	}
	return status
}

// newRoot returns the tree of all commands.
func newRoot(c *cli) *cobra.Command {
	root := &cobra.Command{
		Use:   "lp2pnode",
		Short: "Run a node of a shared, tamper-evident ledger.",
		Long: `lp2pnode is a libp2p blockchain node that keeps a tamper-evident ledger of files and logs.
Without a command, it finds peers by mDNS or through a --bootstrap multiaddr, and starts mining.`,
		Example: "  lp2pnode --name anna --bootstrap /ip4/192.0.2.7/tcp/9470\n  lp2pnode record report.pdf --receipt report.json",
	}
	root.SilenceErrors, root.SilenceUsage = true, true
	root.SetFlagErrorFunc(flagError)
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		processOf(cmd.Context()).startService(serviceKindOf(cmd)) // before anything is printed
		hasLog := cmd.Flags().Lookup("log-format") != nil         // newLogger warns in the format of the log
		if warning := c.env.timeZoneWarning(); warning != "" && !hasLog {
			fmt.Fprintln(c.err, "warning:", warning)
		}
		if err := c.refuseRepeatedAPI(cmd); err != nil {
			return err
		}
		if mustRefuseUnknownVariables(cmd) {
			if err := c.settings.refuseUnknownVariables(); err != nil {
				return err
			}
		}
		c.settings.command = cmd
		if !c.dev.isOn { // Without a location, no other node is looked for, and no settings file is read.
			c.locateCommand(cmd, args)
		}
		return nil
	}
	c.settings.addFlags(withPurpose(root, toStart).Flags())
	c.addDevFlag(root)
	showVersion := root.Flags().BoolP("version", "v", false, "Show the version of this program.")
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if *showVersion { // cobra's SetVersionTemplate would keep the linker from dropping unused methods
			c.out.printf("lp2pnode %s\n", version())
			return nil
		}
		return startNode(cmd.Context(), c)
	}
	addSections(c, root)
	addRecoveryFlags(root)
	checkArgs(root)
	c.env.cleanValues(root)
	addHelpCommands(root)
	return root
}

// usageError means that the user has to change the command line, the environment or a
// file before trying again.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

func usagef(format string, args ...any) error {
	return usageError{fmt.Errorf(format, args...)}
}

// asUsage marks err as wrong usage, unless it is nil.
func asUsage(err error) error {
	if err == nil {
		return nil
	}
	return usageError{err}
}

// problems are several errors, which are reported on a line each.
type problems []error

func (p problems) Error() string { return errors.Join(p...).Error() }

// report prints err and returns the exit status.
func report(ctx context.Context, stderr io.Writer, err error) int {
	if err == nil {
		return exitSuccess
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return exitInterrupted
	}
	lines := problems{err}
	errors.As(err, &lines)
	for _, line := range lines {
		fmt.Fprintf(stderr, "lp2pnode: %s\n", printable(withHint(line)))
	}
	return exitStatusOf(err)
}

// oneLine joins the lines of an error's text.
func oneLine(err error) string {
	var parts []string
	for part := range strings.Lines(err.Error()) {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return strings.Join(parts, "; ")
}
