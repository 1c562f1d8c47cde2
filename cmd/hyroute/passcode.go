package main

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/textfile"
	"github.com/hyroute/hyroute/node/destinations"
)

func passcodeCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "passcode",
		Short:   "Hash a passcode for a node's configuration",
		Long:    "Read a passcode from standard input and print its bcrypt hash, for users[].passcode in the configuration.",
		Example: "  hyroute passcode <passcode.txt",
		Args:    argumentCount(0, 0, "no arguments: the passcode comes from standard input"),
		RunE: func(c *cobra.Command, _ []string) error {
			line, err := textfile.FirstLine(c.InOrStdin())
			if err != nil {
				return fmt.Errorf("read the passcode: %w", err)
			}
			if line == "" {
				return errors.New("there is no passcode on the first line of standard input")
			}
			if doubt := passcodeWarning(line); doubt != "" {
				fmt.Fprintf(c.ErrOrStderr(), "warning: the passcode %s; clients must send exactly these bytes\n", doubt)
			}
			hash, err := destinations.HashPasscode(line)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(c.OutOrStdout(), hash)
			return err
		},
	}
}

// passcodeWarning describes an invisible change that an editor or a shell may have made to a passcode, or returns "".
func passcodeWarning(passcode string) string {
	switch {
	case !utf8.ValidString(passcode):
		return "is not UTF-8"
	case strings.TrimSpace(passcode) != passcode:
		return "begins or ends with white space"
	case strings.ContainsFunc(passcode, func(r rune) bool { return !unicode.IsPrint(r) }):
		return "contains an invisible character"
	}
	return ""
}
