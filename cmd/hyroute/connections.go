package main

import (
	"cmp"
	"errors"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

type connectionRow struct {
	User, Address, Protocol, Node, Client string
	Names                                 []string
	AgeMs, WaitingBytes                   int64
	RoundTripMs                           *float64
}

func (r connectionRow) cells() []string {
	roundTrip := ""
	if r.RoundTripMs != nil {
		roundTrip = inMillis(*r.RoundTripMs)
	}
	waiting := strconv.FormatInt(r.WaitingBytes, 10)
	client := cmp.Or(r.Client, strings.Join(r.Names, ","))
	return []string{r.User, r.Address, r.Protocol, r.Node, inSeconds(r.AgeMs), waiting, roundTrip, client}
}

func connectionsCommand() *cobra.Command {
	listing := apiListing[connectionRow]{
		field:      "connections",
		header:     []string{"USER", "ADDRESS", "PROTOCOL", "NODE", "AGE", "WAITING", "ROUND TRIP", "CLIENT"},
		empty:      "No matching connections of users that you may manage.",
		incomplete: "the figures of some node are missing",
	}
	var user string
	c := &cobra.Command{
		Use:   "connections",
		Short: "List the connected clients",
		Long: "List the clients of all protocols and nodes. The node needs --api or --console.\n\n" +
			"You see the users for whose topic $users.ID you have the manage permission.\n" +
			"WAITING counts the bytes that the node holds for a client.\n" +
			"CLIENT has the names or the ID that a client has given itself.",
		Example: "  hyroute connections\n  hyroute connections --user ann --json",
		Args:    argumentCount(0, 0, "no arguments; give a user with --user"),
		RunE: func(c *cobra.Command, _ []string) error {
			query := url.Values{"limit": {apiPageSize}}
			if user != "" {
				query.Set("user", user)
			} else if c.Flags().Changed("user") {
				return usageError{errors.New("--user must not be empty")}
			}
			return listing.print(c, "connections", query)
		},
	}
	listing.flags(c)
	c.Flags().StringVar(&user, "user", "", "list only the connections of the user with this `ID`")
	return c
}
