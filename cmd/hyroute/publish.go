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
	"github.com/spf13/pflag"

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

// A valueSeq yields the values to publish. An error ends it.
type valueSeq = iter.Seq2[any, error]

// A sink takes the values of publish.
type sink interface {
	// sendAll sends the values in order until one fails, and returns how many are confirmed.
	sendAll(ctx context.Context, values valueSeq) (confirmed int, err error)
}

func publishCommand() *cobra.Command {
	p := &publisher{}
	c := &cobra.Command{
		Use:   "publish {TOPIC | --queue QUEUE | --room ROOM | --log ROOM} TEXT",
		Short: "Send messages to a topic, a queue, a room or a log",
		Long: "Send TEXT to a topic, a queue, a room or a log.\n\n" +
			"If TEXT is - or missing, each line of standard input is a message.\n" +
			"The command slows down at a rate limit, and stops at any other failure.\n" +
			"The exit code is 0 if all messages were confirmed.",
		Example: "  hyroute publish news.europe \"good morning\"\n" +
			"  hyroute publish --room lobby --parse-json '{\"round\": 2}'\n" +
			"  hyroute publish --queue orders < orders.txt",
		RunE: p.run,
	}
	p.flags(c, "name")
	p.target.flags(c)
	c.SetFlagErrorFunc(explainDash)
	f := c.Flags()
	f.BoolVar(&p.asJSON, "json", false, "print the outcome as a JSON line")
	f.BoolVar(&p.parseJSON, "parse-json", false, "send each message as a JSON value instead of a text")
	f.DurationVar(&p.timeout, "timeout", 30*time.Second, "how long to wait for each confirmation")
	return c
}

// explainDash adds a hint to the error for a text such as -5, which is taken for a flag.
func explainDash(c *cobra.Command, err error) error {
	if _, unknown := errors.AsType[*pflag.NotExistError](err); unknown {
		err = fmt.Errorf("%w\nIf that is the text, put -- before it, and all flags before the --: "+
			"hyroute publish temperature -- -5", err)
	}
	return c.Parent().FlagErrorFunc()(c, err)
}

// values checks the command line, and returns what to send.
func (p *publisher) values(c *cobra.Command, args []string) (valueSeq, error) {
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
	confirmed, err := p.newSink(ctx, r).sendAll(ctx, values)
	if err == nil {
		p.target.warnOfQueue(ctx, c, r, "to send to it, use --queue")
	}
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
		return &destinationSink{send: r.Topic(p.target.destination.String()).Publish, timeout: p.timeout}
	case queueKind:
		return &destinationSink{send: r.Queue(p.target.name).Send, timeout: p.timeout}
	}
	return &roomSink{ctx: ctx, runtime: r, target: &p.target, timeout: p.timeout}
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
