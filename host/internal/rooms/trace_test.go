package rooms

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/host/internal/layer/layertest"
	"github.com/hyroute/hyroute/host/internal/rooms/stored"
	"github.com/hyroute/hyroute/runtime/message"
)

func TestTraces(t *testing.T) {
	layertest.Replay(t, "../../../scenarios/layers/rooms", func(port *layertest.Port) (layer.Layer, layertest.Call) {
		a := &application{port: port, client: New(port), released: make(chan struct{})}
		return a.client, a.call
	})
}

// application makes the calls of a trace, and reads the room's events.
type application struct {
	port       *layertest.Port
	client     *Client
	membership atomic.Pointer[Membership]
	log        atomic.Pointer[stored.Log]
	hold       atomic.Bool
	released   chan struct{}
}

func (a *application) call(ctx context.Context, name string, with layertest.Fields) (_ any, err error) {
	switch m := a.membership.Load(); name {
	case "join":
		o := Options{State: with.JSON("state"), DirectLimit: with.Int("directLimit"), Secret: with.Text("secret")}
		o.HostEvents = with["hostEvents"] == true
		if m, err = a.client.Join(ctx, with.Text("room"), o); err == nil {
			a.membership.Store(m)
			if with["late"] != true {
				go a.read(ctx, m)
			}
		}
	case "listen":
		go a.read(ctx, m)
	case "broadcast", "send":
		slot := Head{Key: with.Text("latest"), Unordered: with["unordered"] == true}
		if name == "send" {
			slot.To, err = m.Find(with.Text("to"))
		}
		if err == nil {
			err = m.Publish(ctx, slot, message.Text, []byte(strings.Repeat(with.Text("text"), max(with.Int("times"), 1))))
		}
	case "setState":
		err = m.SetState(ctx, with.JSON("state"))
	case "remove":
		err = m.Remove(ctx, with.Text("member"))
	case "whenComplete":
		err = m.WaitComplete(ctx)
	case "leave":
		err = m.Leave(ctx)
	case "status":
		return a.status(m), nil
	case "hold":
		a.hold.Store(true)
	case "release":
		a.released <- struct{}{}
	default:
		return a.callLog(ctx, name, with)
	}
	return nil, err
}

func (a *application) callLog(ctx context.Context, name string, with layertest.Fields) (_ any, err error) {
	text := func(s string) stored.Value { return stored.Value{Form: message.Text, Body: []byte(s)} }
	switch log := a.log.Load(); name {
	case "openLog":
		o := stored.Options{Live: with["live"] == true, NoTrim: with["trim"] == false}
		if log, err = OpenLog(ctx, a.membership.Load(), o); err != nil {
			return nil, err
		}
		a.log.Store(log)
		return log.Info(), nil
	case "append":
		var values []stored.Value
		for _, s := range with["texts"].([]any) {
			values = append(values, text(strings.Repeat(s.(string), max(with.Int("times"), 1))))
		}
		_, err := log.Append(ctx, values...)
		return nil, err
	case "read":
		o := stored.ReadOptions{After: with.Text("after"), Follow: with["follow"] != false, Last: with.Int("last")}
		return nil, log.Read(ctx, o, func(i *stored.Item) bool {
			a.port.Event("item", layertest.Fields{
				"type": i.Type, "position": i.Position, "value": string(i.Body),
				"user": i.User, "own": i.Own, "stored": i.Stored, "path": i.Path,
			})
			return true
		})
	case "snapshot":
		return log.Snapshot(ctx, with.Text("position"), text(with.Text("text")+strings.Repeat("x", with.Int("size"))))
	case "deleteLog":
		return nil, log.Delete(ctx)
	}
	return nil, errors.New("unknown call")
}

func (a *application) status(m *Membership) layertest.Fields {
	var ids []string
	for _, member := range Members(m, func(m Member) Member { return m }) {
		ids = append(ids, member.ID)
	}
	s := m.Status()
	return layertest.Fields{
		"members": ids, "state": s.Self.State, "connected": s.Connected, "direct": s.Direct,
		"complete": s.Complete, "host": s.Host.ID,
		"incompleteFor": max(0, s.IncompleteUntil.Sub(a.port.Now()).Milliseconds()),
	}
}

func (a *application) read(ctx context.Context, m *Membership) {
	names := map[Kind]string{
		Message: "message", Gap: "gap", Joined: "join", Left: "leave", Changed: "state", HostChanged: "host",
	}
	for e, ok := m.Next(ctx); ok; e, ok = m.Next(ctx) {
		fields := layertest.Fields{"member": e.Member.ID, "state": e.Member.State, "reason": e.Reason, "latest": e.Slot.Key}
		fields["fromHost"] = e.FromHost
		if len(e.Body) > 100 {
			fields["size"] = len(e.Body)
		} else {
			fields["text"] = string(e.Body)
		}
		if a.port.Event(names[e.Kind], fields); e.Kind == Message && a.hold.Swap(false) {
			select {
			case <-a.released:
			case <-ctx.Done():
			}
		}
	}
	if e := layer.ErrorOf(m.Err()); e.Code != layer.Closed {
		a.port.Event("close", layertest.Fields{"code": e.Code, "reason": e.Reason})
	}
}
