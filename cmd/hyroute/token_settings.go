package main

import (
	"cmp"
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/node/destinations"
)

// tokenSettingsCommand returns the command with which the package hyroute-server reads a configuration file. That
// package signs tokens with any claims, and has no YAML parser.
func tokenSettingsCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "token-settings FILE",
		Short:  "Print the secret, algorithm, audience and issuer of a configuration as JSON",
		Hidden: true,
		Args:   argumentCount(1, 1, "a configuration file"),
		RunE: func(c *cobra.Command, args []string) error {
			config, err := readDestinations(args[0])
			if err != nil {
				return err
			}
			jwt := cmp.Or(config.Auth.JWT, &destinations.JWT{})
			return json.NewEncoder(c.OutOrStdout()).Encode(map[string]string{
				"secret": jwt.Secret, "algorithm": jwt.Algorithm, "audience": jwt.Audience, "issuer": jwt.Issuer,
			})
		},
	}
}
