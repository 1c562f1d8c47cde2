package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/terminal"
)

func eraseCommand() *cobra.Command {
	conn := connection{}
	var user string
	c := &cobra.Command{
		Use:   "erase ROOM [ID]",
		Short: "Erase an entry of a room's log, or all entries of a user",
		Long: "Erase an entry of a room's log, or all entries of a user.\n\n" +
			"An entry's own user may erase it. All else needs the manage permission, and not the room's secret.",
		Example: "  hyroute rooms erase team.chat 281474976710657-12\n  hyroute rooms erase team.chat --user ann",
		Args:    argumentCount(1, 2, "the name of a room, and an entry's ID unless --user is given"),
		RunE: func(c *cobra.Command, args []string) error {
			q, err := erasureOf(args, user)
			if err != nil {
				return usageError{err}
			}
			r, closeTrace, err := conn.connect(c.Context(), nil)
			if err != nil {
				return err
			}
			answer, err := askLogService(c.Context(), r, q, "erase")
			if err = errors.Join(err, r.Close(), closeTrace()); err != nil {
				return err
			}
			if answer.Info.ID == 0 {
				return fmt.Errorf("the room %q has no log; give one room's name, not a pattern", q.Room)
			}
			if answer.Erased == 0 && user == "" {
				return fmt.Errorf("the log of the room %q has no entry %s", q.Room, args[1])
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "Entries erased from %s: %d\n", terminal.Line(q.Room), answer.Erased)
			return err
		},
	}
	c.Flags().StringVar(&user, "user", "", "erase all entries of the user with this `ID`")
	conn.flags(c, "name")
	return c
}

func erasureOf(args []string, user string) (roomwire.LogRequest, error) {
	q := roomwire.LogRequest{Do: roomwire.LogErase, Room: args[0], User: user}
	if (len(args) == 2) == (user != "") {
		return q, errors.New("give either the ID of an entry or --user")
	}
	if user == "" {
		var valid bool
		if q.Writer, q.First, valid = roomwire.ParseEntryID(args[1]); !valid {
			return q, fmt.Errorf("%q is not the ID of an entry; hyroute rooms read-log shows the IDs", args[1])
		}
	}
	return q, roomwire.CheckName(q.Room)
}
