package deploytest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/remote"
)

// A spec describes one run of a backend. The run takes every kind of work, tells the text of each piece as it begins,
// and holds it until the command "finish". For the texts "name" and "queue" it then asks the backend Next in that way.
// The commands "drain", "upload" and "ask" make a call, and tell its result.
type spec struct {
	ID     string `json:"id"`
	URL    string `json:"url"`
	Name   string `json:"name"`
	Next   string `json:"next"`
	Client string `json:"client"`
}

// A language returns a function that gives commands to its backends. The first command of a run is "start".
type language func(t *testing.T, tell func(id, text string)) (command func(string, spec))

func inJavaScript(t *testing.T, tell func(id, text string)) func(string, spec) {
	onEvent := func(line []byte) {
		var event struct{ ID, Text string }
		if err := json.Unmarshal(line, &event); err != nil {
			t.Error(err)
		}
		tell(event.ID, event.Text)
	}
	program := exec.Command("node", "backend.mjs", testbed.Current().Path("web/dist"))
	process, err := remote.Start(program, onEvent, os.Stderr)
	testbed.Check(t, err)
	t.Cleanup(process.Kill)
	return func(name string, s spec) { testbed.Check(t, process.Post(name, s)) }
}

func inGo(t *testing.T, tell func(id, text string)) func(string, spec) {
	var runs sync.Map
	return func(name string, s spec) {
		if name == "start" {
			runs.Store(s.ID, startGo(t, s, func(text string) { tell(s.ID, text) }))
			name = "ready"
		}
		commands, _ := runs.Load(s.ID)
		go commands.(map[string]func())[name]()
	}
}

func startGo(t *testing.T, s spec, tell func(string)) (commands map[string]func()) {
	ctx := t.Context()
	finished := make(chan struct{})
	work := func(text string) string {
		tell(text)
		select {
		case <-finished:
		case <-ctx.Done():
		}
		return text
	}
	me, err := host.Connect(ctx, s.URL, host.Options{Name: s.Name, NoDirect: true, Concurrency: 4})
	testbed.Check(t, err)
	t.Cleanup(func() { me.Close() })
	answer := func(text string) string {
		var err error
		switch work(text) {
		case "name":
			_, err = me.Request(ctx, "hyperty://localhost/"+s.Next+"/lookup", "")
		case "queue":
			_, err = me.Queue(s.Next+".lookups").Request(ctx, "")
		}
		if err != nil {
			return err.Error()
		}
		return "done"
	}
	handle := func(m *host.Delivered) error {
		text := m.Text()
		if m.Redelivered {
			text += " again"
		}
		if result := answer(text); m.ReplyTo != "" {
			return m.Reply(result)
		}
		return nil
	}
	me.Listen(func(m *host.Message) { m.Reply(answer(m.Text())) })
	me.HandleStreams(func(stream *host.IncomingStream) error {
		work(stream.Name)
		_, err := io.ReadAll(stream)
		return err
	})
	testbed.Check(t, errors.Join(
		errorOf(me.Register(s.Name+"/lookup", func(m *host.Message) { m.Reply("done") })),
		errorOf(me.Queue(s.Name+".jobs").Consume(ctx, handle)),
		errorOf(me.Queue(s.Name+".lookups").Consume(ctx, func(m *host.Delivered) error { return m.Reply("done") })),
		errorOf(me.Topic(s.Name+".news").Subscribe(ctx, handle)),
	))
	report := func(text string, err error) {
		if err != nil {
			text = fmt.Sprint(text, ": ", err)
		}
		tell(text)
	}
	return map[string]func(){
		"ready": func() {
			for errors.Is(me.Ready(ctx), &host.Error{Code: host.NameTaken}) && ctx.Err() == nil {
				time.Sleep(100 * time.Millisecond)
			}
			tell("ready")
		},
		"finish": func() { close(finished) },
		"drain":  func() { report("drained", me.Drain()) },
		"upload": func() {
			report("uploaded", errorOf(me.SendStream(ctx, s.Client, strings.NewReader("content"), host.StreamOptions{})))
		},
		"ask": func() { report("answered", errorOf(me.Queue(s.Name+".client").Request(ctx, ""))) },
	}
}

func errorOf[T any](_ T, err error) error { return err }
