package outagetest

import (
	"io"
	"strings"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
)

type sendFunc func(text string) error

// A way is a row of the table.
type way struct {
	open             func(*run) sendFunc // sets up both clients
	awaitsReceiver   bool                // a send does not return while the receiver is offline, unless it fails
	endsWithReceiver bool                // the receiver's next run is owed nothing, or asks for it by itself
}

var ways = map[string]way{
	"Message":                          {open: messages(0), awaitsReceiver: true},
	"Message with a `deadline` of 2 h": {open: messages(2 * time.Hour), awaitsReceiver: true},
	"Request":                          {open: requests, awaitsReceiver: true},
	"Stream":                           {open: streams, awaitsReceiver: true},
	"Room":                             {open: room, endsWithReceiver: true},
	"Room's log":                       {open: roomLog, endsWithReceiver: true},
	"Topic":                            {open: topic(host.ConsumeOptions{}), endsWithReceiver: true},
	"Topic, `durable` subscription":    {open: topic(host.ConsumeOptions{Durable: "mine"})},
	"Queue":                            {open: queue},
	"Publish address":                  {open: publishAddress},
}

func messages(deadline time.Duration) func(*run) sendFunc {
	return func(r *run) sendFunc {
		r.receiver.Listen(func(m *host.Message) { r.receive(m.Text()) })
		return func(text string) error {
			_, err := r.sender.Post(host.Draft{To: r.receiver.Address(), Value: text, Deadline: deadline}).Result()
			return err
		}
	}
}

func requests(r *run) sendFunc {
	r.receiver.Listen(func(m *host.Message) {
		r.receive(m.Text())
		m.Reply("done")
	})
	return func(text string) error {
		_, err := r.sender.Request(r.t.Context(), r.receiver.Address(), text)
		return err
	}
}

func streams(r *run) sendFunc {
	r.receiver.HandleStreams(func(s *host.IncomingStream) error {
		text, err := io.ReadAll(s)
		r.receive(string(text))
		return err
	})
	return func(text string) error {
		_, err := r.sender.SendStream(r.t.Context(), r.receiver.Address(), strings.NewReader(text), host.StreamOptions{})
		return err
	}
}

func join(r *run, client *host.Runtime) *host.Room {
	joined, err := client.Join(r.t.Context(), "lobby", host.JoinOptions{})
	testbed.Check(r.t, err)
	return joined
}

func room(r *run) sendFunc {
	events := join(r, r.receiver).Events(r.t.Context())
	go func() {
		for event := range events {
			switch e := event.(type) {
			case *host.RoomMessage:
				r.receive(e.Text())
			case *host.RoomGap:
				r.warn("gap")
			}
		}
	}()
	sending := join(r, r.sender)
	return func(text string) error { return sending.Broadcast(r.t.Context(), text) }
}

func roomLog(r *run) sendFunc {
	reading, err := join(r, r.receiver).OpenLog(r.t.Context(), host.RoomLogOptions{Live: true})
	testbed.Check(r.t, err)
	writing, err := join(r, r.sender).OpenLog(r.t.Context(), host.RoomLogOptions{Live: true})
	testbed.Check(r.t, err)
	go follow(r, reading)
	return func(text string) error { return writing.Append(r.t.Context(), text) }
}

func follow(r *run, log *host.RoomLog) {
	for item, err := range log.Read(r.t.Context(), host.RoomLogReadOptions{}) {
		if err == nil && item.Type == host.LogEntry {
			r.receive(item.Text())
		}
	}
}

func handler(r *run) func(*host.Delivered) error {
	return func(d *host.Delivered) error {
		r.receive(d.Text())
		return nil
	}
}

func topic(options host.ConsumeOptions) func(*run) sendFunc {
	return func(r *run) sendFunc {
		_, err := r.receiver.Topic("news").Subscribe(r.t.Context(), handler(r), options)
		testbed.Check(r.t, err)
		return func(text string) error { return r.sender.Topic("news").Publish(r.t.Context(), text) }
	}
}

func queue(r *run) sendFunc {
	_, err := r.receiver.Queue("jobs").Consume(r.t.Context(), handler(r))
	testbed.Check(r.t, err)
	return func(text string) error { return r.sender.Queue("jobs").Send(r.t.Context(), text) }
}

func publishAddress(r *run) sendFunc {
	const address = "comm://localhost/board/changes"
	_, err := r.receiver.Register(address, func(m *host.Message) { r.receive(m.Text()) })
	testbed.Check(r.t, err)
	return func(text string) error { return r.sender.Send(r.t.Context(), address, text) }
}
