package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"github.com/hyroute/hyroute/internal/filelock"
	"github.com/hyroute/hyroute/node/server"
)

// dataRoot holds the data folders of the nodes whose storage is not named.
const dataRoot = "hyroute-data"

// chooseStorage decides between --memory and a storage, of which the environment may have set either. It reports
// whether the node takes its default folder.
func chooseStorage(c *server.Config, flags *pflag.FlagSet) (byDefault bool) {
	stores := c.DataDir != "" || c.NATS != nil || c.Cluster != nil
	switch {
	case !stores && !c.InMemory:
		c.DataDir = defaultFolder(c)
		return true
	case stores && !flags.Changed("memory"):
		c.InMemory = false
	case c.InMemory && !flags.Changed("data"):
		c.DataDir = ""
	}
	return false
}

// defaultFolder depends on the domain, to which a folder belongs, and on the port, so that nodes can run side by side.
func defaultFolder(c *server.Config) string {
	return filepath.Join(dataRoot, url.QueryEscape(strings.ToLower(c.Domain)+"-"+listenPort(c)))
}

func listenPort(c *server.Config) string {
	_, port, _ := net.SplitHostPort(c.Listen) // the server reports a bad address
	return port
}

// startInDefaultFolder starts a node whose DataDir is its defaultFolder. Port 0 does not tell nodes apart, so each of
// those takes the first numbered folder that no other is using.
func startInDefaultFolder(ctx context.Context, c *server.Config) (*server.Server, error) {
	if err := makeDataRoot(); err != nil {
		return nil, fmt.Errorf("cannot store data in the working directory: %w; name a folder with --data, "+
			"or store nothing with --memory", err)
	}
	first := c.DataDir
	for number := 2; ; number++ {
		s, err := server.StartContext(ctx, *c)
		if !errors.Is(err, filelock.ErrLocked) {
			return s, err
		}
		if listenPort(c) != "0" {
			return nil, fmt.Errorf("port %s is in use by the node that stores in %s: stop that node, "+
				"or choose another port with --listen", listenPort(c), c.DataDir)
		}
		c.DataDir = fmt.Sprint(first, ".", number)
	}
}

// makeDataRoot creates dataRoot, and keeps it out of git, because it holds private keys and messages.
func makeDataRoot() error {
	if err := os.MkdirAll(dataRoot, 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dataRoot, ".gitignore"), []byte("*\n"), 0o600)
}
