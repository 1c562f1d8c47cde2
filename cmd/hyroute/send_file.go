package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"mime"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/host"
)

// checkFileArgs refuses arguments and flags that cannot be combined with --file.
func (s *sender) checkFileArgs(c *cobra.Command, args []string) error {
	switch {
	case len(s.files) > 1 || len(args) > 1:
		return usageError{errors.New("--file sends one file and no text; send several one by one, or as an archive")}
	case s.files[0] == "":
		return usageError{errors.New("--file needs a file name, or - for standard input")}
	case s.request || s.lane != "" || c.Flags().Changed("rate"):
		return usageError{errors.New("--file cannot be combined with --request, --lane or --rate")}
	}
	return argumentCount(1, 1, "the receiver's address")(c, args)
}

// openFile opens the source of --file.
func (s *sender) openFile() (io.ReadCloser, error) {
	name := s.files[0]
	if name == "-" {
		return io.NopCloser(s.command.InOrStdin()), nil
	}
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return nil, fmt.Errorf("%s is a folder; send an archive of it instead", name)
	}
	return os.Open(name)
}

// rereadable returns a seekable reader if standard input is a regular file, so that SendStream can detect changes to
// the file. The result hides the file's name and size.
func rereadable(input io.Reader) io.Reader {
	file, ok := input.(*os.File)
	if !ok {
		return input
	}
	info, err := file.Stat()
	if err == nil && info.Mode().IsRegular() && info.Size() > 0 {
		if at, err := file.Seek(0, io.SeekCurrent); err == nil {
			return io.NewSectionReader(file, at, math.MaxInt64)
		}
	}
	return io.NopCloser(file)
}

func (s *sender) sendFile(ctx context.Context, r *host.Runtime, to string, source io.Reader) error {
	s.bar.showOn(s.command.ErrOrStderr())
	if s.files[0] == "-" {
		source = rereadable(s.command.InOrStdin())
	}
	var resumed int64
	update, done := s.bar.track(&resumed)
	start := time.Now()
	n, err := r.SendStream(ctx, to, source, host.StreamOptions{
		Name: s.fileName, Type: mime.TypeByExtension(filepath.Ext(cmp.Or(s.fileName, s.files[0]))),
		Timeout: s.timeout, Progress: update,
		Resumed: func(bytes int64) {
			resumed = bytes
			if !s.json {
				fmt.Fprintf(s.command.ErrOrStderr(), "hyroute: continuing after %s\n", byteCount(float64(bytes)))
			}
		},
	})
	done()
	took := time.Since(start)
	if s.json {
		o := s.outcomeOf(to, host.Receipt{Delivered: true, Took: took}, err)
		o.Size = &n
		o.Resumed = resumed
		return errors.Join(s.line(o), err)
	}
	if errors.Is(err, &host.Error{Code: host.NoListener, Reason: "no-streams"}) {
		return fmt.Errorf("%s does not accept files\nStart the receiver with `hyroute listen --save DIR`", to)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.command.OutOrStdout(), "delivered %s in %s\n", byteCount(float64(n)),
		took.Round(time.Millisecond))
	return err
}
