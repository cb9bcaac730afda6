package main

import (
	"bufio"
	"context"
	"fmt"
	"io"

	"github.com/inconshreveable/mousetrap"
	"github.com/spf13/cobra"
)

// inConsole prepares the console of Windows, calls run, and returns its exit status.
func inConsole(ctx context.Context, stdin io.Reader, stderr io.Writer, run func() int) int {
	cobra.MousetrapHelpText = "" // or cobra refuses a double-click
	enableEscapes()
	doubleClick := mousetrap.StartedByExplorer()
	status := run()
	if doubleClick && status != exitSuccess && ctx.Err() == nil {
		awaitEnter(ctx, stdin, stderr) // the window closes with the program, and so would the error
	}
	return status
}

func awaitEnter(ctx context.Context, stdin io.Reader, stderr io.Writer) {
	fmt.Fprintln(stderr, "Press Enter to close this window.")
	ctx, pressed := context.WithCancel(ctx)
	go func() {
		defer pressed()
		bufio.NewScanner(stdin).Scan()
	}()
	<-ctx.Done()
}
