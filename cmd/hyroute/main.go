package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// Exit codes.
const (
	exitFailed      = 1
	exitUsage       = 2
	exitInterrupted = 130 // the shell convention for SIGINT
)

// errInterrupted ends a command that the user stopped before it was done. Nothing is printed for it.
var errInterrupted = errors.New("interrupted")

// usageError is a mistake in the command line.
type usageError struct{ error }

// run executes a command line and returns the exit code. It is separate from main so that tests can call it.
func run(ctx context.Context, args []string, in io.Reader, out, problems io.Writer) int {
	root := &cobra.Command{
		Use:   "hyroute",
		Short: "Route messages between pages, edge workers and programs",
		Long: "hyroute delivers messages to an address. They go through a node at first, and over a direct connection\n" +
			"once there is one. Changing paths does not lose, repeat or reorder them.",
		Example: "  hyroute serve                                  # a node and the demo page on http://localhost:8080\n" +
			"  hyroute listen --name alice                    # in a second shell\n" +
			"  hyroute send hyperty://localhost/alice hello   # in a third",
		Version:                    buildInfo(),
		SuggestionsMinimumDistance: 2,
		SilenceErrors:              true,
		SilenceUsage:               true,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			text := fmt.Sprintf("there is no command %q", args[0])
			if near := c.SuggestionsFor(args[0]); len(near) > 0 {
				text += fmt.Sprintf(": did you mean %q?", near[0])
			}
			return usageError{errors.New(text + "\nSee: hyroute --help")}
		},
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	root.SetVersionTemplate("hyroute {{.Version}}\n")
	root.CompletionOptions.HiddenDefaultCmd = true
	root.AddCommand(serveCommand(), listenCommand(), sendCommand(), explainCommand(), replayCommand(), addressCommand(),
		queuesCommand(), subscriptionsCommand(), deadLettersCommand(), roomsCommand(), exportCommand(), importCommand(),
		tailCommand(), publishCommand(), connectionsCommand(), queueCommand(), usageCommand(), checkTURNCommand(),
		objectsCommand(), tokenCommand(), escapeCommand(), passcodeCommand(), versionCommand(), peekAnyCommand(),
		tokenSettingsCommand())
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(problems)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return usageError{fmt.Errorf("%w\nSee: %s --help", err, c.CommandPath())}
	})
	err := root.ExecuteContext(ctx)
	defer flushOutput(root, exitFlushLimit)
	var usage usageError
	switch {
	case err == nil:
		return 0
	case errors.Is(err, errInterrupted):
		return exitInterrupted
	case errors.As(err, &usage):
		fmt.Fprintln(root.ErrOrStderr(), "hyroute:", err)
		return exitUsage
	}
	fmt.Fprintln(root.ErrOrStderr(), "hyroute:", explain(err))
	return exitFailed
}

// argumentCount returns a check that a command has from least to most arguments. what describes them in the usage
// error.
func argumentCount(least, most int, what string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			return usageError{fmt.Errorf("%s takes %s\nSee: %s --help", c.CommandPath(), what, c.CommandPath())}
		}
		return nil
	}
}
