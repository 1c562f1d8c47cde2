package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/terminal"
)

type objectRow struct {
	Name, User string
	Connected  bool
}

func (r objectRow) cells() []string {
	connected := "no"
	if r.Connected {
		connected = "yes"
	}
	return []string{r.Name, r.User, connected}
}

func objectsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "objects",
		Short: "List or remove the Durable Objects that the node keeps connected",
		Long: "List or remove the Durable Objects that subscribe, consume or are in a room. Each has one of its worker's\n" +
			"maxObjects places. You need the manage permission for the topic $users.ID of the worker's user.",
		Example: "  hyroute objects list chat-\n  hyroute objects remove chat-lobyb",
		Args:    argumentCount(0, 0, "one of the commands list and remove"),
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(listObjectsCommand(), removeObjectsCommand())
	return c
}

func listObjectsCommand() *cobra.Command {
	listing := apiListing[objectRow]{
		field:  "objects",
		header: []string{"NAME", "USER", "CONNECTED"},
		empty:  "No matching objects of users that you may manage.",
	}
	var user string
	c := &cobra.Command{
		Use:   "list [TEXT]",
		Short: "List the listening objects (the node needs --api or --console)",
		Args:  argumentCount(0, 1, "at most one text, which the name or the user must contain"),
		RunE: func(c *cobra.Command, args []string) error {
			query := url.Values{"limit": {apiPageSize}}
			if text := cmp.Or(args...); text != "" {
				query.Set("contains", text)
			}
			if user != "" {
				query.Set("user", user)
			} else if c.Flags().Changed("user") {
				return usageError{errors.New("--user must not be empty")}
			}
			return listing.print(c, "objects", query)
		},
	}
	listing.flags(c)
	c.Flags().StringVar(&user, "user", "", "list only the objects of the user with this `ID`")
	return c
}

func removeObjectsCommand() *cobra.Command {
	var api apiFlags
	c := &cobra.Command{
		Use:   "remove NAME...",
		Short: "Disconnect objects and free their places (the node needs --api)",
		Long: "Disconnect objects and free their places. The node needs --api.\n\n" +
			"An object keeps its storage and its durable subscriptions. A message to its name, a lookup of the name\n" +
			"or a watcher of its registration starts it anew. The node forgets a removal after a week.",
		Args: func(c *cobra.Command, args []string) error {
			return argumentCount(1, len(args), "one or more names from 'hyroute objects list'")(c, args)
		},
		RunE: func(c *cobra.Command, names []string) error {
			for _, name := range names {
				if err := removeObject(c, &api, name); err != nil {
					return err
				}
			}
			return nil
		},
	}
	api.flags(c)
	return c
}

func removeObject(c *cobra.Command, api *apiFlags, name string) error {
	if name == "" {
		return usageError{errors.New("the name of an object must not be empty")}
	}
	var answer json.RawMessage
	if err := api.call(c, http.MethodDelete, "objects/"+url.PathEscape(name), &answer); err != nil {
		return err
	}
	if api.asJSON {
		return printJSONLines(c.OutOrStdout(), []json.RawMessage{answer})
	}
	_, err := fmt.Fprintln(c.OutOrStdout(), "Removed", terminal.Line(name))
	return err
}
