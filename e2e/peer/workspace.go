package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/remote"
)

func init() { handlers = append(handlers, new(workspace).call) }

// workspace is the native counterpart of page/workspace.js. Its document is a room's log.
type workspace struct {
	workspaceOptions
	me       *host.Runtime
	chat     *host.Room
	document *host.RoomLog
}

type workspaceOptions struct{ URL, Name, Partner, Group string }

// workspaceFlow is a series of numbered messages to send.
type workspaceFlow struct {
	Flow                        string
	First, Count, Size, PauseMs int
}

func (w *workspace) call(ctx context.Context, c remote.Call) (any, error) {
	switch c.Name {
	case "openWorkspace":
		return remote.With(c, func(o workspaceOptions) (any, error) { return nil, w.open(ctx, o) })
	case "openDocument":
		return nil, w.openDocument(ctx)
	case "sendFlow":
		return remote.With(c, func(f workspaceFlow) (any, error) { return nil, w.sendFlow(ctx, f) })
	}
	return nil, remote.ErrUnknownCall
}

func tellReceived(flow, message string) {
	text, _, _ := strings.Cut(message, " ")
	number, err := strconv.Atoi(text)
	if err != nil {
		tellProblem("a message in the %s has no number", flow)
	}
	server.Emit(event{Name: "received", Text: flow, Count: number})
}

func tellProblem(format string, arguments ...any) {
	server.Emit(event{Name: "problem", Text: fmt.Sprintf(format, arguments...)})
}

func (w *workspace) open(ctx context.Context, o workspaceOptions) (err error) {
	w.workspaceOptions = o
	w.me, err = host.Connect(ctx, o.URL, host.Options{Name: o.Name, NoDirect: true})
	if err != nil {
		return err
	}
	go w.watchRuntime(ctx)
	w.me.HandleStreams(func(stream *host.IncomingStream) error {
		content, err := io.ReadAll(stream)
		if err == nil {
			tellReceived("file", string(content))
		}
		return err
	})
	_, err = w.me.Queue(o.Name).Consume(ctx, func(job *host.Delivered) error {
		tellReceived("queue", job.Text())
		return nil
	})
	if err != nil {
		return err
	}
	w.chat, err = w.join(ctx, o.Group)
	return err
}

func (w *workspace) watchRuntime(ctx context.Context) {
	for e := range w.me.Events(ctx) {
		switch e := e.(type) {
		case host.NodeChanged:
			server.Emit(event{Name: "node", Text: e.Status, Reason: e.Reason})
		case host.Gap:
			tellProblem("a gap from %s", e.Peer)
		}
	}
}

func (w *workspace) join(ctx context.Context, name string) (*host.Room, error) {
	room, err := w.me.Join(ctx, name, host.JoinOptions{})
	if err != nil {
		return nil, err
	}
	go func() {
		for e := range room.Events(ctx) {
			switch e := e.(type) {
			case *host.RoomMessage:
				tellReceived("chat", e.Text())
			case *host.MemberLeft:
				tellProblem("%s left %s as %s", e.Member.Address, name, e.Reason)
			case *host.RoomGap:
				tellProblem("a gap in %s", name)
			}
		}
	}()
	return room, nil
}

func (w *workspace) openDocument(ctx context.Context) error {
	room, err := w.join(ctx, w.Group+".log")
	if err != nil {
		return err
	}
	w.document, err = room.OpenLog(ctx, host.RoomLogOptions{Live: true})
	if err != nil {
		return err
	}
	go func() {
		for item, err := range w.document.Read(ctx, host.RoomLogReadOptions{}) {
			if err != nil {
				tellProblem("read the log: %v", err)
			} else if item.Type == host.LogEntry && !item.Own {
				tellReceived("document", item.Text())
			}
		}
	}()
	return nil
}

func (w *workspace) sendFlow(ctx context.Context, f workspaceFlow) error {
	for number := f.First; number < f.First+f.Count; number++ {
		message := fmt.Sprint(number, " ")
		message += strings.Repeat("x", f.Size-len(message))
		server.Emit(event{Name: "sent", Text: f.Flow, Count: number})
		if err := w.send(ctx, f.Flow, message); err != nil {
			return err
		}
		time.Sleep(time.Duration(f.PauseMs) * time.Millisecond)
	}
	return nil
}

func (w *workspace) send(ctx context.Context, flow, message string) error {
	switch flow {
	case "chat":
		return w.chat.Broadcast(ctx, message)
	case "document":
		return w.document.Append(ctx, message)
	case "queue":
		return w.me.Queue(w.Partner).Send(ctx, message)
	case "file":
		to := "hyperty://" + w.me.Domain() + "/" + w.Partner
		_, err := w.me.SendStream(ctx, to, strings.NewReader(message), host.StreamOptions{})
		return err
	}
	return fmt.Errorf("unknown flow %q: want chat, document, queue or file", flow)
}
