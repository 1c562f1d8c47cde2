package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hyroute/hyroute/internal/terminal"
	"github.com/hyroute/hyroute/node/server"
)

const transferHelp = "Stop all nodes first, and name the storage with the flags or variables of 'hyroute serve'.\n" +
	"With --cluster, run the command with FILE on one member, and with --assist on the other two.\n" +
	"FILE may be - for standard %s. See docs/durability.md#moving-stored-data."

// transferOptions are the flags of export and import.
type transferOptions struct {
	server.TransferOptions
	config        server.Config
	storage       storageOptions
	shared        *pflag.FlagSet // the flags shared with serve, which are also read from the environment
	assist, check bool
}

func (o *transferOptions) flags(c *cobra.Command, withoutKey string) {
	o.shared = pflag.NewFlagSet("", pflag.ContinueOnError)
	o.shared.SortFlags = false
	o.shared.StringVar(&o.config.Domain, "domain", "localhost", "the node's `domain`")
	o.shared.StringVar(&o.config.DataDir, "data", "", "the node's data `folder`")
	o.storage.flags(o.shared)
	f := c.Flags()
	f.SortFlags = false
	f.BoolVar(&o.WithoutKey, "without-key", false, withoutKey)
	f.BoolVar(&o.assist, "assist", false, "run only this member's storage, until another member has finished")
	f.AddFlagSet(o.shared)
	c.Args = func(c *cobra.Command, args []string) error {
		if o.assist && (o.WithoutKey || o.check) {
			return usageError{errors.New("--assist takes only the flags that name the storage")}
		} else if o.assist {
			return argumentCount(0, 0, "no FILE with --assist")(c, args)
		}
		return argumentCount(1, 1, "one FILE, or --assist")(c, args)
	}
}

// run completes the configuration from the flags and the environment, and runs task with a progress bar.
func (o *transferOptions) run(c *cobra.Command, task func(context.Context) (report string, err error)) error {
	if err := errors.Join(flagsFromEnvironment(o.shared), checkStorageFlags(o.shared)); err != nil {
		return err
	}
	o.storage.apply(&o.config)
	if o.config.DataDir == "" && o.config.NATS == nil && !o.check {
		return usageError{fmt.Errorf("%s needs --data or --nats", c.CommandPath())}
	}
	if o.config.Domain == "" {
		return usageError{errors.New("--domain must not be empty")}
	}
	o.config.Logger = slog.New(slog.NewTextHandler(c.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	var bar progressBar
	bar.showOn(c.ErrOrStderr())
	update, done := bar.track(new(int64))
	o.Progress = func(bytes int64) { update(bytes, -1) }
	report, err := task(c.Context())
	done()
	if err != nil && c.Context().Err() != nil {
		fmt.Fprintf(c.ErrOrStderr(), "The %s was interrupted, and must be repeated.\n", c.Name())
		return errInterrupted
	} else if err == nil {
		fmt.Fprintln(c.ErrOrStderr(), report) // standard output may be the archive
	}
	return err
}

func summarize(verb string, a server.Archive) string {
	key := "without the node's key"
	if a.KeyID != "" {
		key = "with the node's private key " + a.KeyID
	}
	return fmt.Sprintf("%s %s of %s as of %s, %s",
		verb, byteCount(float64(a.Bytes)), terminal.Line(a.Domain), a.Created.Format(time.RFC3339), key)
}

func exportCommand() *cobra.Command {
	var o transferOptions
	c := &cobra.Command{
		Use:   "export FILE",
		Short: "Write everything that a node or cluster has stored to an archive",
		Long: "Write everything that a node or cluster has stored to an archive, which only you can read.\n\n" +
			fmt.Sprintf(transferHelp, "output"),
		Example: "  hyroute export --domain example.org --data /var/lib/hyroute/data node.archive",
		RunE: func(c *cobra.Command, args []string) error {
			return o.run(c, func(ctx context.Context) (string, error) {
				if o.assist {
					return "The export has finished.", server.AssistExport(ctx, o.config)
				}
				var a server.Archive
				err := writeArchive(args[0], c.OutOrStdout(), func(out io.Writer) (err error) {
					a, err = server.Export(ctx, o.config, out, o.TransferOptions)
					return err
				})
				return summarize("Exported", a), err
			})
		},
	}
	o.flags(c, "leave the node's private key out of the archive")
	return c
}

func importCommand() *cobra.Command {
	var o transferOptions
	c := &cobra.Command{
		Use:   "import FILE",
		Short: "Store an archive in an empty node or cluster",
		Long: "Store an archive of 'hyroute export' in an empty node or cluster, of any domain.\n\n" +
			fmt.Sprintf(transferHelp, "input"),
		Example: "  hyroute import --domain example.org --nats tls://n1:4222 node.archive\n" +
			"  hyroute import --check node.archive",
		RunE: func(c *cobra.Command, args []string) error {
			return o.run(c, func(ctx context.Context) (string, error) {
				if o.assist {
					return "The import has finished.", server.AssistImport(ctx, o.config)
				}
				return o.importFile(c, args[0])
			})
		},
	}
	c.Flags().BoolVar(&o.check, "check", false, "only verify the archive")
	o.flags(c, "keep the target's own key")
	return c
}

func (o *transferOptions) importFile(c *cobra.Command, name string) (report string, err error) {
	in, err := openArchive(c.Context(), name, c.InOrStdin())
	if err != nil && o.check {
		return "", err
	} else if err != nil { // still mark the target as failed, or a script could start an empty node
		in.ReadCloser = unreadable(err)
	}
	defer in.Close()
	var a server.Archive
	verb := "Imported"
	if o.check {
		verb = "The archive is intact:"
		a, err = server.CheckArchive(c.Context(), in)
	} else {
		a, err = server.Import(c.Context(), o.config, in, o.TransferOptions)
	}
	if in.exposed && a.KeyID != "" {
		fmt.Fprintf(c.ErrOrStderr(), "warning: other users can read %s, which holds a private key\n", name)
	}
	if err != nil {
		return "", fmt.Errorf("import %s: %w", name, err)
	}
	return summarize(verb, a), nil
}
