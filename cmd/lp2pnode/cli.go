package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/cmd/internal/manual"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/internal/apitransport"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/jsonout"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// tokenVariable holds the token of a node on another machine.
const tokenVariable = envPrefix + "TOKEN"

// cli is what all commands share. A process runs one command, so they share the values of flags too.
type cli struct {
	in       io.Reader
	out      *printer
	err      *screen.Stream
	env      environment
	settings *settings
	options  *options // the settings of the command that runs; see withSettings
	json     bool     // --json
	dev      devRun
	results  *printer // standard output, if withResults has redirected out; see emit

	hasResult     bool        // show has printed one
	hasNotedDelay atomic.Bool // keepTrying has said why the command waits
}

func newCLI(env []string, stdin io.Reader, stdout, stderr io.Writer) *cli {
	c := &cli{in: stdin, env: env, settings: newSettings(env)}
	c.out = newPrinter(screen.Open(stdout, c.env.get))
	c.err = screen.OpenForMessages(stderr, c.env.get)
	c.settings.warnings = &nodeWarnings{out: c.err}
	return c
}

// action is what a command does with its arguments.
type action func(ctx context.Context, args []string) error

// nodeAction is the action of a command that asks a running node.
type nodeAction func(ctx context.Context, node *client.Client, args []string) error

// group returns cmd with subcommands.
func group(cmd *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	cmd.AddCommand(subcommands...)
	return cmd
}

// withJSON adds --json to a command.
func (c *cli) withJSON(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&c.json, "json", false, "Print the result as JSON.")
	return cmd
}

// withResults adds --json to a command that reports as it goes. With that flag, its text for people
// goes to standard error, and standard output has only what the command passes to emit.
func (c *cli) withResults(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !c.json {
			return run(cmd, args)
		}
		stdout := c.out
		c.results, c.out = stdout, newPrinter(c.err)
		err := cmp.Or(run(cmd, args), c.out.flush())
		c.out = stdout
		return err
	}
	return c.withJSON(cmd)
}

// fields is a result that only one command has.
type fields = map[string]any

// emit prints a result on one line if the command has got --json. A failed write ends the command
// when standard output is flushed.
func (c *cli) emit(result any) {
	if c.results != nil {
		_ = jsonout.Write(c.results, c.withCutOff(result))
	}
}

// withWide adds --wide to a command that prints tables.
func (c *cli) withWide(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&c.out.wide, "wide", false, "Print all columns with full hashes and IDs, even on a terminal.")
	return cmd
}

// withAPI adds the flags of commands that ask a running node.
func (c *cli) withAPI(cmd *cobra.Command) *cobra.Command {
	c.settings.addFlags(cmd.Flags(), "api", "data-dir")
	cmd.Flags().Lookup("api").Usage = usageOfAPI
	return c.withJSON(withPurpose(cmd, toAsk))
}

// withSettings adds the flags of the named settings, or of all, to a command. It reads these
// settings into c.options before it calls run.
func (c *cli) withSettings(cmd *cobra.Command, run action, names ...string) *cobra.Command {
	c.settings.addFlags(cmd.Flags(), names...)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if c.options, err = c.settings.options(names...); err != nil {
			return err
		}
		if purposeOf(cmd) == toRead {
			if err := c.settings.location.useDirectory(c.err); err != nil {
				return err
			}
		}
		return run(cmd.Context(), args)
	}
	return cmd
}

// withDataDir is withSettings for commands that need only the path of the data directory, and perhaps more settings.
func (c *cli) withDataDir(cmd *cobra.Command, run action, more ...string) *cobra.Command {
	return c.withSettings(withPurpose(cmd, toRead), func(ctx context.Context, args []string) error {
		if c.options.node.DataDir == "" {
			return usagef("there is no home directory for the data: pass --data-dir")
		}
		if err := datadir.CheckLinks(vfs.Default, keysIn(c.options.node.DataDir).Dir()); err != nil { // Keys need no chain.
			return err
		}
		if err := c.options.checkNewDirectory(); err != nil {
			return err
		}
		return run(ctx, args)
	}, append(more, "data-dir")...)
}

// withNode makes a command ask a running node.
func (c *cli) withNode(cmd *cobra.Command, run nodeAction) *cobra.Command {
	return c.withSettings(c.withAPI(cmd), func(ctx context.Context, args []string) error {
		node, err := c.options.client(ctx)
		if err != nil {
			return err
		}
		return run(ctx, node, args)
	}, "data-dir")
}

// withOneNode is withNode for commands that are about one particular node.
func (c *cli) withOneNode(cmd *cobra.Command, run nodeAction) *cobra.Command {
	return withOneAddress(c.withNode(cmd, func(ctx context.Context, node *client.Client, args []string) error {
		if err := requireOneNode(node); err != nil {
			return err
		}
		return run(ctx, node, args)
	}))
}

// withNodeAndKeys is withNode for commands that refer to the user's keys.
func (c *cli) withNodeAndKeys(cmd *cobra.Command, run nodeAction) *cobra.Command {
	return withPurpose(c.withNode(cmd, run), toSign)
}

// withAdmin is withOneNode for commands that need the node's token.
func (c *cli) withAdmin(cmd *cobra.Command, run nodeAction) *cobra.Command {
	return c.withOneNode(cmd, func(ctx context.Context, node *client.Client, args []string) error {
		if _, err := authorize(ctx, node); err != nil {
			return err
		}
		return run(ctx, node, args)
	})
}

// clientAt returns a client with the token of LP2P_TOKEN, or else with that of the data directory.
func (o *options) clientAt(url string) *client.Client {
	api := o.quietClientAt(url)
	o.warnings.watch(api)
	return api
}

// quietClientAt is clientAt for a client whose warnings are not printed.
func (o *options) quietClientAt(url string) *client.Client {
	api := client.New(url)
	api.HTTP.Transport = apiTransport()
	if isList(url) {
		api.Token = strings.Join(o.env.tokens(), ",")
		return api.UseLocalToken(o.node.DataDir)
	}
	api.Token = o.env.tokenFor(url)
	if api.Token == "" {
		api.SetLocalToken(o.node.DataDir)
		api.UseLocalToken(o.node.DataDir)
	}
	return api
}

// apiTransport keeps enough connections for the requests that a command makes at the same time. A new
// one costs a round trip.
var apiTransport = sync.OnceValue(func() http.RoundTripper {
	t := apitransport.New(http.DefaultTransport.(*http.Transport))
	t.MaxIdleConnsPerHost = 8
	return t
})

// authorize gives a client the token from the data directory that its node reports, unless it has
// one. It returns the node's status.
func authorize(ctx context.Context, api *client.Client) (*client.Status, error) {
	if err := requireOneNode(api); err != nil {
		return nil, err
	}
	status, err := localStatus(ctx, api)
	if err == nil && api.Token == "" {
		api.SetLocalToken(status.DataDir)
	}
	return status, err
}

// localStatus returns the status of a node, with DataDir only if the node is on this machine. Other
// nodes must not choose which files of this machine are read.
func localStatus(ctx context.Context, api *client.Client) (*client.Status, error) {
	status, err := api.Status(ctx)
	if err != nil {
		return nil, err
	}
	if u, err := url.Parse(api.URL()); err != nil || !isLocalHost(u.Hostname()) || hasSeveralNodes(api) {
		status.DataDir = ""
	}
	return status, nil
}

// isLocalHost reports whether a host name or IP address always means this machine.
func isLocalHost(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// problemOf returns why a node has rejected a request, or the zero Problem for other errors.
func problemOf(err error) *client.Problem {
	problem := new(client.Problem)
	errors.As(err, &problem)
	return problem
}

// show returns a function that prints an answer: as JSON for programs, with text for
// people.
func (c *cli) show[T any](text func(*printer, T)) func(T, error) error {
	return func(answer T, err error) error {
		c.hasResult = c.hasResult || err == nil
		switch {
		case err != nil:
			return err
		case c.json:
			return printJSON(c.out, c.withCutOff(answer))
		}
		text(c.out, answer)
		return c.out.flush()
	}
}

// showf prints an answer as JSON for programs, or a message for people.
func (c *cli) showf(answer any, format string, args ...any) error {
	return c.show(func(out *printer, _ any) { out.printf(format, args...) })(answer, nil)
}

// readInput returns the text of a regular file, at most limit bytes. If stdin is not nil, the path "-" means stdin.
func readInput(path string, stdin io.Reader, limit int64) ([]byte, error) {
	return readInputWith(path, stdin, func(r io.Reader) ([]byte, error) { return input.ReadAll(r, limit) })
}

// readInputWith is readInput for a text whose limit depends on its content.
func readInputWith(path string, stdin io.Reader, read func(io.Reader) ([]byte, error)) ([]byte, error) {
	name := "standard input"
	if path != "-" || stdin == nil {
		f, err := datadir.OpenRegular(vfs.Default, path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		name, stdin = path, f
	}
	raw, err := read(stdin)
	if errors.Is(err, input.ErrTooLarge) {
		return nil, fmt.Errorf("%s is %w", name, err)
	}
	return raw, err
}

// explain prints paragraphs from a help text to standard error, followed by an empty line.
func (c *cli) explain(text string) {
	if width := c.err.Terminal().Width; width > 0 {
		text = manual.Wrap(text, min(width, maxHelpWidth))
	}
	fmt.Fprintf(c.err, "%s\n\n", text)
}

// canAsk reports whether a person would see a question, and could answer it.
func (c *cli) canAsk() bool {
	_, hasKeyboard := screen.Descriptor(c.in)
	return hasKeyboard && c.err.IsTerminal()
}

// confirm asks a question on the terminal. Only y and yes mean yes.
func (c *cli) confirm(ctx context.Context, question string) (bool, error) {
	line, err := c.prompt(ctx, question+" [y/N] ", func() ([]byte, error) { return bufio.NewReader(c.in).ReadBytes('\n') })
	line = strings.ToLower(strings.TrimSpace(line))
	return line == "y" || line == "yes", err
}

// prompt prints a question and reads the answer, unless ctx ends first.
func (c *cli) prompt(ctx context.Context, question string, read func() ([]byte, error)) (string, error) {
	fmt.Fprint(c.err, question)
	var line []byte
	done := make(chan error, 1)
	go func() { // a read cannot be cancelled: it ends with the program
		var err error
		line, err = read()
		done <- err
	}()
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case err := <-done:
		if err != nil && !errors.Is(err, io.EOF) { // the end of the input ends the answer
			return "", fmt.Errorf("cannot read the answer: %w", err)
		}
		return string(line), nil
	}
}

// first returns the first argument, or "".
func first(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}
