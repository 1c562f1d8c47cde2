package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/terminal"
	"github.com/hyroute/hyroute/runtime/address"
)

// maxInput is the maximum size of a message, in bytes.
const maxInput = 16 << 20

// timeoutSlack lets the runtime report why a request expired before the command gives up on it.
const timeoutSlack = 250 * time.Millisecond

type sender struct {
	connection
	json, request bool
	bytes, lane   string
	files         []string // a list, so that a repeated --file can be refused
	fileName      string
	count         int
	rate          float64
	timeout       time.Duration
	timeLeft      time.Duration // for a single message: timeout, less the wait for a silent node
	command       *cobra.Command
	bar           progressBar // also serialises the output of problem
}

func sendCommand() *cobra.Command {
	s := &sender{}
	c := &cobra.Command{
		Use:   "send ADDRESS [TEXT]",
		Short: "Send a message or a file and report the outcome",
		Long: "Send a message to an address. The exit code is 0 once the listener has received it.\n" +
			"If TEXT is -, it is read from standard input.",
		Example: "  hyroute send alice \"good morning\"\n" +
			"  hyroute send alice --file video.mp4\n" +
			"  hyroute send alice --count 1000 --rate 500 --json",
		Args: func(c *cobra.Command, args []string) error {
			if len(s.files) > 0 {
				return s.checkFileArgs(c, args)
			}
			return argumentCount(1, 2, "an address and a text; put quotes around a text with spaces")(c, args)
		},
		RunE: func(c *cobra.Command, args []string) error {
			s.command = c
			return s.run(c.Context(), args)
		},
	}
	s.flags(c, "from")
	f := c.Flags()
	f.BoolVar(&s.json, "json", false, "print JSON lines")
	f.BoolVar(&s.request, "request", false, "wait for a reply and print it")
	f.StringVar(&s.bytes, "bytes", "", "send the bytes of this `file` as one message; - reads standard input")
	f.StringArrayVar(&s.files, "file", nil,
		"stream this `file`, of any size, to a receiver such as listen --save; - reads standard input")
	f.StringVar(&s.fileName, "file-name", "", "the `name` that the receiver of --file sees (default: the file's own)")
	f.StringVar(&s.lane, "lane", "", "`name` of the lane, an ordered stream that does not block other lanes")
	f.IntVar(&s.count, "count", 0, "send this many numbered messages instead of TEXT")
	f.Float64Var(&s.rate, "rate", 100, "messages per second, with --count")
	f.DurationVar(&s.timeout, "timeout", 30*time.Second,
		"delivery deadline for each message; with --file, how long the receiver may be unreachable")
	return c
}

// value returns the payload that the arguments select: a string, bytes, an io.ReadCloser for --file, or nil for
// --count.
func (s *sender) value(args []string) (any, error) {
	ways := 0
	for _, used := range []bool{len(args) > 1, s.bytes != "", len(s.files) > 0, s.count > 0} {
		if used {
			ways++
		}
	}
	if ways != 1 {
		return nil, usageError{errors.New("give exactly one of TEXT, --file, --bytes and --count")}
	}
	switch {
	case len(s.files) > 0:
		return s.openFile()
	case s.fileName != "":
		return nil, usageError{errors.New("--file-name needs --file")}
	case s.count > 0:
		if s.request {
			s.problem("--request has no effect with --count")
		}
		return nil, nil
	case s.bytes != "":
		return s.read(s.bytes)
	case args[1] == "-":
		b, err := s.read("-")
		if err == nil && !utf8.Valid(b) {
			err = errors.New("the standard input is not UTF-8: send it with --bytes -")
		}
		return string(b), err
	}
	return args[1], nil
}

func (s *sender) read(name string) ([]byte, error) {
	in := s.command.InOrStdin()
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		in = f
	}
	b, err := io.ReadAll(io.LimitReader(in, maxInput+1))
	if err == nil && len(b) > maxInput {
		err = fmt.Errorf("%s: larger than the message limit of 16 MiB; send it with --file", name)
	}
	return b, err
}

func (s *sender) run(ctx context.Context, args []string) error {
	value, err := s.value(args)
	if err != nil {
		return err
	}
	file, isFile := value.(io.ReadCloser)
	if isFile {
		defer file.Close()
	}
	if s.timeout <= 0 || !(s.rate > 0) || s.count < 0 {
		return usageError{errors.New("--timeout, --rate and --count must be greater than 0")}
	}
	if scheme, _, _ := strings.Cut(strings.ToLower(args[0]), ":///"); scheme == "queue" || scheme == "topic" {
		return &host.Error{Code: host.UnsupportedAddress, To: args[0]}
	}
	r, closeTrace, left, err := s.connectWithin(ctx, s.timeout, answerClock)
	if err != nil {
		return err
	}
	s.timeLeft = left
	var running sync.WaitGroup
	waiting, done := context.WithCancel(ctx)
	running.Go(func() { s.reportUnregistered(waiting, r, args[0]) })
	running.Go(func() {
		watch := nodeWatch{url: s.node, report: s.problem}
		peers := peerWatch{report: s.problem}
		for e := range r.Events(context.Background()) { // runs until r is closed, so that no event is missed
			switch e := e.(type) {
			case host.NodeChanged:
				watch.event(e)
			case host.Problem:
				watch.problem(e)
			case host.PeerChanged:
				peers.event(e)
			}
		}
	})
	switch to, invalid := address.Parse(args[0]); {
	case invalid == nil && to.String() == r.Address(), r.Address() == "hyperty://"+r.Domain()+"/"+args[0]:
		err = fmt.Errorf("%s is this command's own address; choose another --from or --key", r.Address())
	case isFile:
		err = s.sendFile(ctx, r, args[0], file)
	case s.count > 0:
		err = s.stream(ctx, r, args[0])
	case s.request:
		err = s.ask(ctx, r, args[0], value)
	default:
		err = s.send(ctx, r, args[0], value)
	}
	done()
	err = errors.Join(err, s.restored(ctx, r), r.Close(), closeTrace())
	running.Wait()
	if ctx.Err() != nil {
		return errInterrupted
	}
	return err
}

func (s *sender) problem(format string, arguments ...any) {
	text := terminal.Line(fmt.Sprintf(format, arguments...))
	s.bar.erased(func() { fmt.Fprintln(s.command.ErrOrStderr(), "hyroute:", text) })
}

// reportUnregistered waits a second, and then tells the user if the recipient is not registered yet.
func (s *sender) reportUnregistered(ctx context.Context, r *host.Runtime, to string) {
	select {
	case <-ctx.Done():
		return
	case <-time.After(time.Second):
	}
	if explanation, err := r.Explain(ctx, to); err == nil && explanation.Reason == string(host.NotFound) {
		s.problem("%s is not registered yet; waiting up to %s", to, s.timeout)
	}
}

// answerClock replies to a clock request, with which a receiver measures the latency of this command's messages.
func answerClock(m *host.Message) {
	if t, ok := readTimestamped(m); ok && t.Clock != nil && m.WantsReply() {
		m.Reply(map[string]float64{"clock": nowMillis()})
	}
}

// An outcome is the result of one send, as --json prints it.
type outcome struct {
	To      string    `json:"to"`
	Outcome string    `json:"outcome"` // delivered, taken or failed
	Path    host.Path `json:"path,omitempty"`
	Millis  float64   `json:"ms,omitempty"`
	Code    host.Code `json:"code,omitempty"`
	Maybe   bool      `json:"maybe,omitempty"`
	Error   string    `json:"error,omitempty"`
	Answer  any       `json:"answer,omitempty"`
	User    string    `json:"user,omitempty"`    // the user who replied
	Size    *int64    `json:"size,omitempty"`    // with --file: the bytes that arrived
	Resumed int64     `json:"resumed,omitempty"` // the part of Size that an earlier attempt sent
	// Restored is true if an earlier run with the same --store sent the message.
	Restored bool `json:"restored,omitempty"`
}

func (s *sender) send(ctx context.Context, r *host.Runtime, to string, value any) error {
	receipt, err := r.Post(host.Draft{To: to, Value: value, Lane: s.lane, Deadline: s.timeLeft}).Wait(ctx)
	o := s.outcomeOf(to, receipt, err)
	if s.json {
		return errors.Join(s.line(o), err)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.command.OutOrStdout(), "%s by the %s path in %s\n", o.Outcome, o.Path, inMillis(o.Millis))
	return err
}

func (s *sender) outcomeOf(to string, receipt host.Receipt, err error) outcome {
	o := outcome{To: to, Outcome: "taken", Path: receipt.Path, Millis: float64(receipt.Took.Microseconds()) / 1000}
	if receipt.Delivered {
		o.Outcome = "delivered"
	}
	if err != nil {
		o.Outcome = "failed"
		o.Error = err.Error()
		if e, ok := errors.AsType[*host.Error](err); ok {
			o.Code = e.Code
			o.Maybe = e.Maybe
		}
	}
	return o
}

func (s *sender) ask(ctx context.Context, r *host.Runtime, to string, value any) error {
	start := time.Now()
	// AnswerWithin starts only when the request is transmitted, so it could add to Deadline. The context limits the
	// total.
	ctx, cancel := context.WithTimeout(ctx, s.timeLeft+timeoutSlack)
	defer cancel()
	answer, err := r.Ask(ctx, host.Draft{
		To: to, Value: value, Lane: s.lane, Deadline: s.timeLeft, AnswerWithin: s.timeLeft,
	})
	if ctx.Err() != nil && errors.Is(err, context.DeadlineExceeded) {
		err = &host.Error{Code: host.NoAnswer, To: to, Maybe: true}
	}
	if s.json {
		o := s.outcomeOf(to, host.Receipt{Delivered: true, Took: time.Since(start)}, err)
		if answer != nil {
			o.Path = answer.Path
			o.Answer = jsonValue(answer)
			o.User = answer.User
		}
		return errors.Join(s.line(o), err)
	}
	if err != nil {
		return err
	}
	if answer.IsBytes() && !isTerminal(s.command.OutOrStdout()) {
		_, err = s.command.OutOrStdout().Write(answer.Bytes())
	} else {
		_, err = fmt.Fprintln(s.command.OutOrStdout(), terminal.Block(answer.Text()))
	}
	return err
}

func (s *sender) line(value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.command.OutOrStdout(), "%s\n", terminal.JSON(text))
	return err
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
