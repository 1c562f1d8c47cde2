package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
)

// logReading holds the flags of read-log.
type logReading struct {
	last               int
	before, secretFile string
	follow             bool
}

// A logLine is an item in the output of read-log.
type logLine struct {
	Type     host.RoomLogItemType `json:"type"`
	ID       string               `json:"id,omitempty"`
	Time     time.Time            `json:"time,omitzero"`
	User     string               `json:"user,omitempty"`
	Value    any                  `json:"value,omitempty"`
	Bytes    []byte               `json:"bytes,omitempty"`
	Position string               `json:"position"`
}

func readLogCommand() *cobra.Command {
	conn := connection{}
	var o logReading
	c := &cobra.Command{
		Use:     "read-log ROOM",
		Short:   "Join a room, and print the items of its log as JSON lines",
		Example: "  hyroute rooms read-log team.chat --last 50\n  hyroute rooms read-log team.chat --last 1 --follow",
		Args:    argumentCount(1, 1, "the name of a room"),
		RunE: func(c *cobra.Command, args []string) error {
			if err := errors.Join(roomwire.CheckName(args[0]), o.check(c.Flags().Changed("last"))); err != nil {
				return usageError{err}
			}
			r, closeTrace, err := conn.connect(c.Context(), nil)
			if err != nil {
				return err
			}
			return errors.Join(o.print(c.Context(), r, args[0], c.OutOrStdout()), r.Close(), closeTrace())
		},
	}
	c.Flags().IntVar(&o.last, "last", 0, "begin so many entries before the end")
	c.Flags().StringVar(&o.before, "before", "", "with --last: end before the item at this `position`")
	c.Flags().BoolVar(&o.follow, "follow", false, "go on with new items")
	c.Flags().StringVar(&o.secretFile, "secret-file", "", "`file` with the room's secret")
	conn.flags(c, "name")
	return c
}

func (o *logReading) check(hasLast bool) error {
	switch {
	case hasLast && o.last < 1:
		return errors.New("--last must be at least 1")
	case o.before != "" && (!hasLast || o.follow):
		return errors.New("--before needs --last, and excludes --follow")
	}
	return nil
}

func (o *logReading) open(ctx context.Context, r *host.Runtime, name string) (*host.RoomLog, error) {
	options, err := joinOptions(o.secretFile)
	if err != nil {
		return nil, err
	}
	room, err := r.Join(ctx, name, options)
	if err != nil {
		return nil, err
	}
	return room.OpenLog(ctx, host.RoomLogOptions{})
}

func (o *logReading) print(ctx context.Context, r *host.Runtime, name string, out io.Writer) error {
	log, err := o.open(ctx, r, name)
	if err != nil {
		return err
	}
	options := host.RoomLogReadOptions{Last: o.last, NoFollow: !o.follow}
	if o.before != "" {
		options.Before = &host.RoomLogItem{Position: o.before}
	}
	for item, err := range log.Read(ctx, options) {
		if err == nil && item.Type != host.LogCurrent {
			err = printJSONLines(out, []logLine{lineOf(item)})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func lineOf(item *host.RoomLogItem) logLine {
	line := logLine{Type: item.Type, ID: item.ID, Time: item.Time.UTC(), User: item.User, Position: item.Position}
	if item.Type != host.LogEntry && item.Type != host.LogSnapshot {
		return line
	}
	var raw json.RawMessage // keeps all digits of a number
	if _, binary := item.Value().([]byte); !binary && item.Decode(&raw) == nil && json.Valid(raw) {
		line.Value = raw
	} else if text, isText := item.Value().(string); isText {
		line.Value = text
	} else {
		line.Bytes = item.Bytes()
	}
	return line
}
