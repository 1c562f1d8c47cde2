package main

import (
	"encoding/json"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/roomwire"
)

const membersMayReturn = "members may still return after the start of a node"

type roomRow struct {
	Room    string
	Members int
}

func (r roomRow) cells() []string { return []string{strconv.Itoa(r.Members), r.Room} }

func listRoomsCommand() *cobra.Command {
	listing := apiListing[roomRow]{
		field:      "rooms",
		header:     []string{"MEMBERS", "ROOM"},
		empty:      "No matching rooms that have members and that you may join.",
		incomplete: membersMayReturn,
	}
	c := &cobra.Command{
		Use:     "list [PATTERN]",
		Short:   "List the rooms that have members (the node needs --api or --console)",
		Example: "  hyroute rooms list\n  hyroute rooms list 'team.#'",
		Args:    argumentCount(0, 1, "at most one pattern, such as 'team.#'"),
		RunE: func(c *cobra.Command, args []string) error {
			return listing.print(c, "rooms", url.Values{"limit": {apiPageSize}, "match": args})
		},
	}
	listing.flags(c)
	return c
}

type memberRow struct {
	User, Address string
	ReadOnly      bool
	State         json.RawMessage
}

func (m memberRow) cells() []string {
	access := "write"
	if m.ReadOnly {
		access = "read-only"
	}
	state := string(m.State)
	if state == "null" {
		state = ""
	}
	return []string{m.User, m.Address, access, state}
}

func membersCommand() *cobra.Command {
	listing := apiListing[memberRow]{
		field:      "members",
		header:     []string{"USER", "ADDRESS", "ACCESS", "STATE"},
		empty:      "The room has no members.",
		incomplete: membersMayReturn,
	}
	c := &cobra.Command{
		Use:     "members ROOM",
		Short:   "List a room's members without joining it (the node needs --api or --console)",
		Example: "  hyroute rooms members team.chat",
		Args:    argumentCount(1, 1, "the name of a room"),
		RunE: func(c *cobra.Command, args []string) error {
			if err := roomwire.CheckName(args[0]); err != nil {
				return usageError{err}
			}
			return listing.print(c, "rooms/"+url.PathEscape(args[0])+"/members", url.Values{})
		},
	}
	listing.flags(c)
	return c
}
