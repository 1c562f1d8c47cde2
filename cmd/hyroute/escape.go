package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/node/destinations"
)

type escapeOptions struct {
	config string
	name   bool
}

func escapeCommand() *cobra.Command {
	var o escapeOptions
	c := &cobra.Command{
		Use:   "escape ID...",
		Short: "Write an ID as one literal word of a pattern",
		Long:  "Print each ID on a line, as one word of a pattern that matches this ID and no other.",
		Example: "  hyroute escape 'Zm9v/YmFy'\n" +
			"  hyroute token --user shop --send \"\\$users.$(hyroute escape -- \"$ID\")\"\n" +
			"  hyroute escape --name ann@example.com",
		RunE: func(c *cobra.Command, ids []string) error {
			words, err := o.escape(ids)
			if err != nil {
				return err
			}
			for _, word := range words {
				if _, err := fmt.Fprintln(c.OutOrStdout(), word); err != nil {
					return err
				}
			}
			return nil
		},
	}
	f := c.Flags()
	f.BoolVar(&o.name, "name", false, "print the word for the name of a room, queue or topic instead")
	f.StringVar(&o.config, "config", "", "node configuration `file` with a names section (default: $HYROUTE_CONFIG)")
	return c
}

func (o *escapeOptions) escape(ids []string) (words []string, err error) {
	if len(ids) == 0 || slices.Contains(ids, "") {
		return nil, usageError{errors.New("hyroute escape takes IDs that are not empty\nSee: hyroute escape --help")}
	}
	config, err := readDestinations(cmp.Or(o.config, os.Getenv("HYROUTE_CONFIG")))
	if err != nil {
		return nil, err
	}
	syntax, err := config.Syntax()
	if err != nil {
		return nil, err
	}
	escape := destinations.EscapePattern
	if o.name {
		escape = destinations.EscapeName
	}
	for _, id := range ids {
		words = append(words, escape(id, syntax))
	}
	return words, nil
}
