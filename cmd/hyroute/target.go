package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/mqttspelling"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/textfile"
	"github.com/hyroute/hyroute/runtime/address"
)

// The kinds of a target. Each is also the name of a flag.
const (
	topicKind = "topic"
	queueKind = "queue"
	roomKind  = "room"
	logKind   = "log"
)

// A target is the topic, queue, room or log of tail or publish.
type target struct {
	kind, name  string
	bare        bool // the kind was not given, so it is a topic
	secretFile  string
	destination address.Destination // of a topic or queue
	join        host.JoinOptions    // of a room or log
}

func (t *target) flags(c *cobra.Command) {
	f := c.Flags()
	f.StringArray(topicKind, nil, "use the topic with this `name`, as the argument TOPIC does")
	f.StringArray(queueKind, nil, "use the queue with this `name`")
	f.StringArray(roomKind, nil, "use the room with this `name`")
	f.StringArray(logKind, nil, "use the log of the room with this `name`")
	f.StringVar(&t.secretFile, "secret-file", "", "`file` with the room's secret")
}

// choose takes the kind and name from a flag, or else from the first argument. It returns the other arguments.
func (t *target) choose(c *cobra.Command, args []string) (rest []string, err error) {
	for _, kind := range []string{topicKind, queueKind, roomKind, logKind} {
		if !c.Flags().Changed(kind) {
			continue
		}
		names, _ := c.Flags().GetStringArray(kind) // the flag has that type
		if t.kind != "" || len(names) != 1 {
			return nil, usageError{errors.New("give the name of exactly one topic, queue, room or log")}
		}
		t.kind = kind
		t.name = names[0]
	}
	if t.kind != "" {
		return args, nil
	}
	if len(args) == 0 {
		return nil, usageError{fmt.Errorf("give a topic, or a flag such as --room\nSee: %s --help", c.CommandPath())}
	}
	if strings.HasPrefix(args[0], "hyperty://") || strings.HasPrefix(args[0], "runtime://") {
		return nil, usageError{fmt.Errorf("%q is a program's address; use hyroute send or hyroute listen", args[0])}
	}
	t.kind = topicKind
	t.name = args[0]
	if d, err := address.Queue(t.name); err == nil && strings.HasPrefix(strings.ToLower(t.name), d.Scheme()+":/") {
		t.kind = queueKind
	}
	// A topic can have such a name, but the user means the notation of STOMP and AMQP.
	for _, kind := range []string{topicKind, queueKind} {
		if name, found := strings.CutPrefix(args[0], "/"+kind+"/"); found {
			t.kind = kind
			t.name = name
		}
	}
	t.bare = t.kind == topicKind && t.name == args[0]
	return args[1:], nil
}

// prepare checks the name, and reads the secret.
func (t *target) prepare(c *cobra.Command) (err error) {
	hasSecret := c.Flags().Changed("secret-file")
	switch {
	case t.inRoom():
		err = roomwire.CheckName(t.name)
	case hasSecret:
		err = errors.New("--secret-file needs --room or --log")
	case t.kind == queueKind:
		t.destination, err = address.Queue(t.name)
	default:
		t.destination, err = address.Topic(t.name)
	}
	if err != nil {
		return usageError{err}
	}
	if warning := mqttspelling.Warning(t.destination); warning != "" {
		warn(c, "warning: %s", warning)
	}
	t.join, err = joinOptions(t.secretFile)
	if err == nil && hasSecret && t.join.Secret == "" {
		return fmt.Errorf("--secret-file: %q holds no secret", t.secretFile)
	}
	return err
}

// queueCheckTimeout bounds the request of warnOfQueue, on which nothing depends.
const queueCheckTimeout = 5 * time.Second

// warnOfQueue warns if a queue has the name that was taken for a topic's. hint says how to reach that queue.
func (t *target) warnOfQueue(ctx context.Context, c *cobra.Command, r *host.Runtime, hint string) {
	queue, err := address.Queue(t.name) // fails for a topic's full name
	if !t.bare || err != nil || strings.ContainsAny(t.name, "*#>") {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, queueCheckTimeout)
	defer cancel()
	found, _ := r.Destinations(ctx, queue.String()) // a user need not be allowed to list it
	if slices.ContainsFunc(found, func(d host.DestinationState) bool { return d.At == queue.String() }) {
		warn(c, "warning: this is the topic %s, not the queue of that name; %s", t.name, hint)
	}
}

func (t *target) inRoom() bool { return t.kind == roomKind || t.kind == logKind }

func (t *target) String() string {
	if t.inRoom() {
		return t.kind + " " + t.name
	}
	return t.destination.String()
}

// joinOptions returns the options with which a command joins a room. secretFile may be empty.
func joinOptions(secretFile string) (host.JoinOptions, error) {
	options := host.JoinOptions{DirectLimit: new(0)}
	if secretFile == "" {
		return options, nil
	}
	secret, err := textfile.Read(secretFile)
	if err != nil {
		return options, fmt.Errorf("--secret-file: %w", err)
	}
	options.Secret = strings.TrimRight(string(secret), "\r\n")
	return options, nil
}
