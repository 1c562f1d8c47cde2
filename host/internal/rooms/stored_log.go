package rooms

import (
	"context"
	"crypto/rand"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/host/internal/rooms/stored"
)

// OpenLog opens the log of a membership's room.
func OpenLog(ctx context.Context, m *Membership, o stored.Options) (*stored.Log, error) {
	room := storedRoom(m)
	if err := room.Usable(); err != nil {
		return nil, err
	}
	if m.hasLog.Swap(true) {
		return nil, m.failure(layer.BadOption, "", "its log is already open; use that RoomLog")
	}
	l, err := stored.New(room, o)
	if err == nil {
		m.log.Store(l)
		err = l.Open(ctx, m.firstInfo.Swap(nil))
	}
	if err != nil {
		m.log.Store(nil)
		m.hasLog.Store(false)
		return nil, err
	}
	return l, nil
}

// Append adds an entry to the log of a room without joining it.
func (c *Client) Append(ctx context.Context, name string, v stored.Value) error {
	if err := c.port.Ready(ctx); err != nil { // the runtime's address is final only then
		return err
	}
	return c.outsider.Append(ctx, stored.Room{
		Port: c.port, Name: name, Label: Label(name), ID: c.port.Self().Runtime + "/rooms/" + rand.Text(),
		Explain: func(failure error) error { return explain(name, failure, "stored rooms") },
	}, v)
}

func storedRoom(m *Membership) stored.Room {
	view := logView{m}
	return stored.Room{
		Port: m.port, Name: m.name, Label: Label(m.name), ID: m.endpoint.Address(), Secret: m.secret, Alive: m.alive,
		Usable: view.usable, Member: view.member, Recipients: view.recipients,
		Explain: func(failure error) error { return explain(m.name, failure, "stored rooms") },
	}
}

// A logView gives a stored.Log access to the state of its membership. Each method locks Membership.monitor.
type logView struct{ m *Membership }

func (v logView) usable() error {
	v.m.monitor.Lock()
	defer v.m.monitor.Unlock()
	return v.m.usable()
}

func (v logView) member(id string) (user string, writes bool) {
	v.m.monitor.Lock()
	defer v.m.monitor.Unlock()
	if roster := &v.m.state.Roster; id == roster.Self.ID {
		return roster.Self.User, !roster.Self.ReadOnly
	} else if p := roster.peers.byID[id]; p != nil {
		return p.user, !p.readOnly
	}
	return "", false
}

func (v logView) recipients() (ids []string) {
	v.m.monitor.Lock()
	defer v.m.monitor.Unlock()
	if v.m.state.Publisher.Direct() {
		for _, p := range v.m.state.Roster.peers.all {
			ids = append(ids, p.id)
		}
	}
	return ids
}
