package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/terminal"
)

// A publisher runs the command publish.
type publisher struct {
	connection
	target            target
	asJSON, parseJSON bool
	timeout           time.Duration
}

// A publishResult is the output of publish --json.
type publishResult struct {
	Kind      string    `json:"kind"`
	To        string    `json:"to"`
	Outcome   string    `json:"outcome"`
	Confirmed int       `json:"confirmed"`
	Code      host.Code `json:"code,omitempty"`
}

// A sink takes the values of publish, in order.
type sink interface {
	send(ctx context.Context, value any) error
	// finish waits for outstanding confirmations, and returns how many values are confirmed.
	finish() (confirmed int, err error)
}

// A destinationSink sends to a queue or topic, and waits for each confirmation.
type destinationSink struct {
	publish   func(context.Context, any, ...host.Properties) error
	confirmed int
}

func (s *destinationSink) send(ctx context.Context, value any) error {
	err := s.publish(ctx, value)
	if err == nil {
		s.confirmed++
	}
	return err
}

func (s *destinationSink) finish() (int, error) { return s.confirmed, nil }

func publishCommand() *cobra.Command {
	p := &publisher{}
	c := &cobra.Command{
		Use:   "publish {TOPIC | --queue QUEUE | --room ROOM | --log ROOM} TEXT",
		Short: "Send messages to a topic, a queue, a room or a log",
		Long: "Send TEXT to a topic, a queue, a room or a log.\n\n" +
			"If TEXT is - or missing, each line of standard input is a message.\n" +
			"The command stops at the first failure. The exit code is 0 if all messages were confirmed.",
		Example: "  hyroute publish news.europe \"good morning\"\n" +
			"  hyroute publish --room lobby --parse-json '{\"round\": 2}'\n" +
			"  hyroute publish --queue orders < orders.txt",
		RunE: p.run,
	}
	p.flags(c, "name")
	p.target.flags(c)
	f := c.Flags()
	f.BoolVar(&p.asJSON, "json", false, "print the outcome as a JSON line")
	f.BoolVar(&p.parseJSON, "parse-json", false, "send each message as a JSON value instead of a text")
	f.DurationVar(&p.timeout, "timeout", 30*time.Second, "how long to wait for each confirmation")
	return c
}

// values checks the command line, and returns what to send.
func (p *publisher) values(c *cobra.Command, args []string) (iter.Seq2[any, error], error) {
	rest, err := p.target.choose(c, args)
	switch {
	case err != nil:
		return nil, err
	case len(rest) > 1:
		return nil, usageError{errors.New("hyroute publish takes one text; put quotes around a text with spaces")}
	case p.timeout <= 0:
		return nil, usageError{errors.New("--timeout must be positive")}
	}
	if err := p.target.prepare(c); err != nil {
		return nil, err
	}
	if len(rest) == 0 || rest[0] == "-" {
		return lineValues(c.Context(), c.InOrStdin(), p.parseJSON), nil
	}
	value, err := textValue(rest[0], p.parseJSON)
	if err != nil {
		return nil, usageError{err}
	}
	return func(yield func(any, error) bool) { yield(value, nil) }, nil
}

func (p *publisher) run(c *cobra.Command, args []string) error {
	values, err := p.values(c, args)
	if err != nil {
		return err
	}
	ctx := c.Context()
	r, closeTrace, _, err := p.connectWithin(ctx, p.timeout, nil)
	if err != nil {
		return p.report(c, 0, err)
	}
	var watching sync.WaitGroup
	watching.Go(func() { p.watch(c, r) })
	defer watching.Wait()
	to := p.newSink(ctx, r)
	sendErr := p.sendAll(ctx, to, values)
	confirmed, finishErr := to.finish()
	err = cmp.Or(sendErr, finishErr)
	if err != nil && ctx.Err() != nil {
		err = errInterrupted
	}
	return cmp.Or(p.report(c, confirmed, err), r.Close(), closeTrace())
}

// watch explains waits for the node, until the runtime is closed.
func (p *publisher) watch(c *cobra.Command, r *host.Runtime) {
	node := nodeWatch{url: p.node, report: func(format string, arguments ...any) { warn(c, format, arguments...) }}
	for e := range r.Events(c.Context()) {
		switch e := e.(type) {
		case host.NodeChanged:
			if e.Status != "failed" { // the send reports that
				node.event(e)
			}
		case host.Problem:
			node.problem(e)
		}
	}
}

func (p *publisher) newSink(ctx context.Context, r *host.Runtime) sink {
	switch p.target.kind {
	case topicKind:
		return &destinationSink{publish: r.Topic(p.target.name).Publish}
	case queueKind:
		return &destinationSink{publish: r.Queue(p.target.name).Send}
	}
	return &roomSink{ctx: ctx, runtime: r, target: &p.target, timeout: p.timeout}
}

func (p *publisher) sendAll(ctx context.Context, to sink, values iter.Seq2[any, error]) error {
	for value, err := range values {
		if err != nil {
			return err
		}
		bounded, cancel := context.WithTimeout(ctx, p.timeout)
		err = to.send(bounded, value)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// report prints the outcome, and returns the command's error.
func (p *publisher) report(c *cobra.Command, confirmed int, failure error) error {
	result := publishResult{Kind: p.target.kind, To: p.target.name, Outcome: "confirmed", Confirmed: confirmed}
	if failure != nil {
		result.Outcome = "failed"
	}
	if e, ok := errors.AsType[*host.Error](failure); ok {
		result.Code = e.Code
	}
	var err error
	switch {
	case p.asJSON:
		err = printJSONLines(c.OutOrStdout(), []publishResult{result})
	case failure == nil:
		to := terminal.Line(p.target.String())
		_, err = fmt.Fprintf(c.OutOrStdout(), "Published %s to %s\n", countMessages(confirmed), to)
	case confirmed > 0:
		warn(c, "stopped with %s confirmed", countMessages(confirmed))
	}
	return cmp.Or(failure, err)
}
