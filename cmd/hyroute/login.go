package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/textfile"
)

// loginFlags holds the flags that give a client command its login token.
type loginFlags struct{ token, file string }

func (l *loginFlags) flags(c *cobra.Command) {
	c.Flags().StringVar(&l.token, "token", "", "login `token` for the node (default: $HYROUTE_TOKEN)")
	c.Flags().StringVar(&l.file, "token-file", "", "`file` with the login token, read again before the token expires")
}

func (l *loginFlags) apply(o *host.Options) error {
	if l.file == "" {
		o.Token = cleanToken(cmp.Or(l.token, os.Getenv("HYROUTE_TOKEN")))
		return nil
	}
	if l.token != "" {
		return usageError{errors.New("give either --token or --token-file, not both")}
	}
	token, err := l.read()
	if info, statErr := os.Stat(l.file); statErr == nil && info.Mode().IsRegular() {
		o.TokenFunc = func(context.Context) (string, error) { return l.read() }
	} else {
		o.Token = token // a pipe can be read only once
	}
	return err
}

func (l *loginFlags) read() (string, error) {
	text, err := textfile.Read(l.file)
	if err != nil {
		return "", fmt.Errorf("--token-file: %w", err)
	}
	token := cleanToken(string(text))
	if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("--token-file: %s must contain one token and nothing else", l.file)
	}
	return token, nil
}

// cleanToken removes the byte order mark, white space and "Bearer " prefix that editors and copied HTTP headers add.
func cleanToken(text string) string {
	return strings.TrimPrefix(strings.TrimSpace(strings.TrimPrefix(text, "\uFEFF")), "Bearer ")
}
