//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
)

// nativeParty is the counterpart of page/party.js, in this process. Go has no Yjs.
type nativeParty struct {
	told  *news
	me    *host.Runtime
	rooms map[string]*host.Room
}

func (p *nativeParty) do(ctx context.Context, method string, o order) (failure string, err error) {
	switch method {
	case "start":
		err = p.start(ctx, o)
	case "send":
		if e, ok := errors.AsType[*host.Error](p.send(ctx, o)); ok {
			failure = string(e.Code)
		}
	case "join":
		err = p.join(ctx, o)
	case "broadcast":
		err = p.rooms[o.Room].Broadcast(ctx, o.Text)
	case "store":
		var log *host.RoomLog
		if log, err = p.rooms[o.Room].OpenLog(ctx, host.RoomLogOptions{}); err == nil {
			err = log.Append(ctx, o.Text)
		}
	case "leave":
		err = errors.Join(p.rooms[o.Room].Broadcast(ctx, o.Text), p.rooms[o.Room].Leave(ctx))
	case "stop":
		if p.me != nil {
			p.me.Close() // what it could not deliver is missing at the receivers
		}
	}
	return failure, err
}

func (p *nativeParty) start(ctx context.Context, o order) error {
	key, err := identity.FromSeed(o.Seed[:])
	if err != nil {
		return err
	}
	p.rooms = map[string]*host.Room{}
	p.me, err = host.Connect(ctx, o.URL, host.Options{
		Name: o.Name, Key: key, NoDirect: true, Encryption: host.Encryption(o.Encryption), Pins: o.Pins,
		Listener: func(m *host.Message) {
			if p.receivedMessage(m); m.WantsReply() {
				m.Reply(strings.ReplaceAll(m.Text(), "request", "reply"))
			}
		},
	})
	if err != nil {
		return err
	}
	p.me.HandleStreams(func(s *host.IncomingStream) error {
		text, err := io.ReadAll(s)
		p.received(s.From, s.Name, string(text))
		return err
	})
	return p.me.Registered(ctx)
}

func (p *nativeParty) send(ctx context.Context, o order) error {
	switch o.Way {
	case "request":
		reply, err := p.me.Request(ctx, o.To, o.Text)
		if err == nil {
			p.receivedMessage(reply)
		}
		return err
	case "stream":
		options := host.StreamOptions{Name: o.Text[:streamName], Timeout: phaseTimeout}
		_, err := p.me.SendStream(ctx, o.To, strings.NewReader(o.Text), options)
		return err
	}
	return p.me.Send(ctx, o.To, o.Text)
}

func (p *nativeParty) join(ctx context.Context, o order) error {
	room, err := p.me.Join(ctx, o.Room, host.JoinOptions{Secret: o.Secret, DirectLimit: &o.DirectLimit, State: o.Text})
	if err != nil {
		return err
	}
	p.rooms[o.Room] = room
	shown := map[string]bool{} // a member can be both in the list and in an event
	show := func(m host.Member) {
		if !shown[m.ID] {
			shown[m.ID] = true
			p.received(m.Address, strings.Trim(string(m.State), `"`))
		}
	}
	for _, m := range room.Others() {
		show(m)
	}
	go func() {
		for event := range room.Events(context.Background()) {
			switch e := event.(type) {
			case *host.MemberJoined:
				show(e.Member)
			case *host.RoomMessage:
				p.received(e.Member.Address, e.Text())
			}
		}
	}()
	return nil
}

func (p *nativeParty) receivedMessage(m *host.Message) {
	p.received(m.From, protection(m.Encrypted), m.Text())
}

func (p *nativeParty) received(parts ...string) {
	text, _ := json.Marshal(event{Name: eventReceived, Text: strings.Join(parts, " ")})
	p.told.tell(text)
}
