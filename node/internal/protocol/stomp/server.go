package stomp

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/stompheader"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/protocol/inbound"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/writer"
	"github.com/hyroute/hyroute/runtime/address"
)

// Subprotocols lists the WebSocket subprotocols of STOMP, newest first.
var Subprotocols = []string{"v12.stomp", "v11.stomp", "v10.stomp"}

const (
	writeTimeout     = 30 * time.Second // write timeout
	minHeartBeat     = time.Second      // shortest interval between heart-beats to a client
	missedHeartBeats = 2                // read timeout, in heart-beat intervals
	maxQueuedOutput  = 1024             // queued output items at which reading from the client pauses
)

// Server serves STOMP clients. Broker, Resolver and Auth must be set.
type Server struct {
	Broker   broker.Broker
	Resolver *destinations.Resolver
	Logger   *slog.Logger  // nil: no logging
	Beat     time.Duration // heart-beat interval that the server offers and asks for; default 10 s
	Patience time.Duration // how long a SEND waits for room in a full queue before it is refused; default 10 s
	Limits   Limits        // zero: 128 headers of 128 KiB, bodies of limits.messageSize or 16 MiB

	Auth   *auth.Authenticator
	Budget *budget.Budget // nil: unlimited
	Drops  *drops.Counter // nil: dropped messages are not reported

	notStored journal.Warning
	ignored   atomic.Pointer[sync.Map] // the headers that ignoreHeader has logged
}

// warnNotPersistent logs once that persistent:true has no effect without a journal. The header is not refused, because
// too many clients set it.
func (s *Server) warnNotPersistent() {
	if !s.Resolver.IgnoresHeader("persistent") {
		s.warnNotStored("a STOMP client sent persistent:true")
	}
}

func (s *Server) warnNotStored(request string) {
	s.notStored.IfMissing(s.Broker.Local().Journal(), s.Logger, request)
}

func (s *Server) limits() Limits {
	return Limits{
		Headers: cmp.Or(s.Limits.Headers, 128), Line: cmp.Or(s.Limits.Line, 128<<10),
		Body: cmp.Or(s.Limits.Body, s.Resolver.Limits().MessageSize, 16<<20),
	}
}

// Serve serves one client until the connection ends, and closes it.
func (s *Server) Serve(conn net.Conn) {
	c := &connection{
		server: s, remote: conn.RemoteAddr().String(), source: inbound.NewReader(conn),
		account: s.Budget.Account(budget.Buffers), temporaries: map[string]*temporary{},
		idleAccount:   s.Budget.Account(budget.Clients),
		subscriptions: map[string]*subscription{}, bySerial: map[uint64]*subscription{},
	}
	c.reader = NewReader(c.source, s.limits())
	c.reader.charge.Account = c.account
	c.input = inbound.Input[*Frame]{Account: c.account, Read: c.read, Size: frameSize, Overtake: c.overtake}
	c.writer = writer.New(conn, writeTimeout, maxQueuedOutput, c.encode, c.written)
	c.writer.OnError(c.source.WriteFailed)
	if s.Broker.Local().Journal() != nil {
		c.writer.Gate(c.awaitStored)
	}
	defer c.leave()
	err := c.serve()
	if err != nil && s.Logger != nil {
		s.Logger.Debug("STOMP client ended", "remote", conn.RemoteAddr(), "error", err)
	}
}

// fault is an error to report to the client in an ERROR frame. STOMP requires closing the connection afterwards.
type fault struct {
	message string // the message header: an error code
	why     string // the body: an explanation
}

func (f *fault) Error() string { return f.message + ": " + f.why }

func faultf(message, why string, more ...any) error {
	return &fault{message, fmt.Sprintf(why, more...)}
}

// serve reads and handles frames until the connection ends. It returns nil after DISCONNECT.
func (c *connection) serve() error {
	for {
		in := c.input.Next()
		f, err := in.Value, in.Err
		if err == nil {
			err = c.handleReadingAhead(f)
		}
		in.Charge.Release()
		if errors.Is(err, errDisconnected) {
			return nil
		}
		if err != nil {
			if earlier, ok := errors.AsType[*forwardError](c.forwards.Wait()); ok {
				f = earlier.frame
				err = earlier
			}
			c.refuse(f, err)
			return err
		}
		c.writer.Wait()
	}
}

var errDisconnected = errors.New("stomp: the client disconnected")

// errorCodes maps errors to the message header of the ERROR frame.
var errorCodes = []struct {
	code   string
	causes []error
}{
	{"NOT_AUTHORIZED(login)", []error{auth.ErrDenied}},
	{"UNAVAILABLE", []error{auth.ErrDraining, auth.ErrUnavailable}},
	{"RESOURCE", []error{broker.ErrFull, broker.ErrExclusive, broker.ErrAway, budget.ErrExceeded}},
	{address.DestinationMissing, []error{broker.ErrNoAddress}},
	{"TRANSACTION", []error{broker.ErrSettled}},
	{"MALFORMED(selector)", []error{broker.ErrSelector}},
	{"MALFORMED(bad-escape)", []error{stompheader.ErrEscape}},
	{"MALFORMED", []error{ErrCommand, ErrHeader, ErrNUL, ErrLength, ErrEnd}},
}

// faultOf returns what to tell the client about an error, or nil if the connection is gone.
func faultOf(err error, limits Limits) *fault {
	var wrong *fault
	var refused *address.DestinationError
	var limited *auth.LimitError
	switch {
	case errors.As(err, &wrong):
		return wrong
	case errors.As(err, &refused):
		return &fault{refused.Kind(), err.Error()}
	case errors.As(err, &limited):
		return &fault{"RESOURCE", err.Error()}
	case errors.Is(err, os.ErrDeadlineExceeded):
		return &fault{"HEARTBEAT", "timed out waiting for a frame or heart-beat"}
	case errors.Is(err, ErrBody):
		return &fault{"MALFORMED", fmt.Sprintf("%v (limits.messageSize is %d bytes)", err, limits.Body)}
	case errors.Is(err, ErrHeaders):
		return &fault{"MALFORMED", fmt.Sprintf("%v (at most %d of %d bytes each)", err, limits.Headers, limits.Line)}
	}
	for _, e := range errorCodes {
		if slices.ContainsFunc(e.causes, func(cause error) bool { return errors.Is(err, cause) }) {
			return &fault{e.code, err.Error()}
		}
	}
	return nil
}

// refuse ends the connection with an ERROR frame.
func (c *connection) refuse(f *Frame, err error) {
	wrong := faultOf(err, c.reader.Limits)
	if wrong == nil {
		return
	}
	e := &Frame{Command: "ERROR", Headers: []Header{{"message", wrong.message}}, Body: []byte(wrong.why)}
	if wrong.message == "VERSION" {
		e.Headers = append(e.Headers, Header{"version", "1.0,1.1,1.2"})
	}
	e.Headers = append(e.Headers, Header{"content-type", "text/plain"})
	if f != nil {
		if receipt, ok := f.Get("receipt"); ok {
			e.Headers = append(e.Headers, Header{"receipt-id", receipt})
		}
	}
	c.writer.End(outgoing{frame: e})
}

// connect handles a CONNECT or STOMP frame.
func (c *connection) connect(f *Frame) error {
	version := negotiateVersion(f)
	if version == 0 {
		return faultf("VERSION", "supported STOMP versions are 1.0, 1.1 and 1.2")
	}
	if err := c.authenticate(f); err != nil {
		return err
	}
	sends, wants, err := readBeats(f.Value("heart-beat"))
	if err != nil {
		return err
	}
	c.version = version
	c.reader.Version = version
	c.client = f.Value("client-id")
	c.login.SetClientID(c.client)
	ours := cmp.Or(c.server.Beat, 10*time.Second)
	answer := &Frame{Command: "CONNECTED", Headers: []Header{
		{"version", version.String()}, {"server", "hyroute"}, {"session", c.id()},
		{"heart-beat", fmt.Sprintf("%d,%d", ours.Milliseconds(), ours.Milliseconds())},
	}}
	if version == stompheader.V10 {
		answer.Headers = answer.Headers[2:3]
		sends = 0
		wants = 0
	}
	c.writer.Put(outgoing{frame: answer})
	if sends > 0 {
		sends = max(sends, ours)
	}
	c.source.Admit(c.login, missedHeartBeats*sends)
	c.login.OnChange(c.reviewSubscriptions)
	if wants > 0 {
		c.beats = time.NewTicker(max(wants, minHeartBeat, ours))
		go c.sendBeats(c.beats)
	}
	return nil
}

func (c *connection) authenticate(f *Frame) (err error) {
	c.login, err = c.server.Auth.Login(auth.Credentials{
		Protocol: destinations.STOMP, Remote: c.remote, Name: f.Value("login"), Password: f.Value("passcode"),
	})
	return err
}

// negotiateVersion returns the highest version that both the client and the server support, or 0 if there is none. A
// client that sends no accept-version header speaks 1.0.
func negotiateVersion(f *Frame) (best stompheader.Version) {
	offered, ok := f.Get("accept-version")
	if !ok {
		return stompheader.V10
	}
	for _, text := range strings.Split(offered, ",") {
		for _, v := range []stompheader.Version{stompheader.V10, stompheader.V11, stompheader.V12} {
			if strings.TrimSpace(text) == v.String() {
				best = max(best, v)
			}
		}
	}
	return best
}

// readBeats parses the heart-beat header: the intervals at which the client can send heart-beats and wants to receive
// them. An interval of 0 means none.
func readBeats(text string) (sends, wants time.Duration, err error) {
	if text == "" {
		return 0, 0, nil
	}
	a, b, ok := strings.Cut(text, ",")
	x, err := strconv.ParseUint(strings.TrimSpace(a), 10, 32)
	y, too := strconv.ParseUint(strings.TrimSpace(b), 10, 32)
	if !ok || err != nil || too != nil {
		return 0, 0, faultf("MALFORMED", "heart-beat must be two numbers of milliseconds, such as 10000,10000")
	}
	return time.Duration(x) * time.Millisecond, time.Duration(y) * time.Millisecond, nil
}

func (c *connection) sendBeats(t *time.Ticker) {
	for {
		select {
		case <-t.C:
			c.writer.Put(outgoing{})
		case <-c.writer.Done():
			return
		}
	}
}
