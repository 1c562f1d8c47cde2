package apidriver

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strings"
	"sync/atomic"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/control"
)

// features drives logins, rooms and streams.
type features struct {
	failedTokens atomic.Int64
	directLimit  int
	room         *host.Room    // belongs to the command whose turn it is
	last         chan struct{} // closed when the latest command that takes turns is done
}

func (f *features) configure(o control.Options, options *host.Options) {
	f.directLimit = o.DirectLimit
	if o.FailedTokens > 0 {
		tokenFaults.planned.Store(true)
	}
	if o.Token == "" {
		return
	}
	f.failedTokens.Store(int64(o.FailedTokens))
	options.TokenFunc = func(context.Context) (string, error) {
		if f.failedTokens.Add(-1) >= 0 {
			tokenFaults.struck.Store(true)
			return "", errors.New("scripted failure")
		}
		return o.Token, nil
	}
}

// take starts a command, if it is one of those for the features.
func (f *features) take(c *client, command control.Command) bool {
	switch op, call := command.Op, command.Call; {
	case op == "fail-tokens":
		f.failedTokens.Store(int64(command.Count))
		c.emit(control.Event{Kind: control.Done, ID: command.ID})
	case op == "accept":
		c.runtime.HandleStreams(c.onStream)
		c.emit(control.Event{Kind: control.Done, ID: command.ID})
	case call.Kind == "stream":
		go c.sendStream(call)
	case call.Kind == "room":
		f.inTurn(func() { c.sendInRoom(f.room, call) })
	case op == "join" || op == "leave":
		f.inTurn(func() {
			c.answer(command, func(_ control.Command, done *control.Event) (err error) {
				if op == "leave" {
					return f.room.Leave(ctx)
				}
				f.room, err = c.join(command.Name, f.directLimit, done)
				return err
			})
		})
	case op == "close":
		f.inTurn(func() { c.answer(command, c.execute) })
	default:
		return false
	}
	return true
}

// inTurn keeps calls that block in the order of their commands, as one goroutine of an application would.
func (f *features) inTurn(action func()) {
	earlier, done := f.last, make(chan struct{})
	f.last = done
	go func() {
		defer close(done)
		if earlier != nil {
			<-earlier
		}
		action()
	}()
}

func othersOf(room *host.Room) (ids []string) {
	for _, member := range room.Others() {
		ids = append(ids, member.ID)
	}
	return ids
}

func (c *client) join(name string, directLimit int, done *control.Event) (*host.Room, error) {
	room, err := c.runtime.Join(ctx, name, host.JoinOptions{DirectLimit: &directLimit})
	if err != nil {
		return nil, err
	}
	self := room.Self().ID
	done.To = self
	list := func() { c.emit(control.Event{Kind: control.Members, To: self, Members: othersOf(room)}) }
	c.watching.Go(func() {
		list()
		for event := range room.Events(ctx) {
			switch e := event.(type) {
			case *host.RoomMessage:
				id, _, _ := strings.Cut(e.Text(), ".")
				c.emit(control.Event{Kind: control.RoomMessage, ID: id, To: self, From: e.Member.ID, Count: len(e.Text())})
			case *host.RoomGap:
				c.emit(control.Event{Kind: control.RoomGap, To: self, From: e.Member.ID})
			case *host.MemberJoined:
				c.emit(control.Event{Kind: control.Joined, To: self, From: e.Member.ID})
				list()
			case *host.MemberLeft:
				c.emit(control.Event{Kind: control.Left, To: self, From: e.Member.ID, Code: e.Reason})
				list()
			}
		}
		c.emit(withError(control.Event{Kind: control.RoomClosed, To: self}, room.Err()))
	})
	return room, nil
}

func (c *client) sendInRoom(room *host.Room, call control.Call) {
	c.emit(control.Event{Kind: control.Posted, ID: call.ID, Members: othersOf(room)})
	var err error
	if text := strings.Repeat(call.Body, call.Repeat); call.To == "" {
		err = room.Broadcast(ctx, text)
	} else {
		err = room.Send(ctx, call.To, text)
	}
	c.emit(withError(control.Event{Kind: control.Settled, ID: call.ID}, err))
}

func (c *client) sendStream(call control.Call) {
	c.emit(control.Event{Kind: control.Posted, ID: call.ID})
	source := strings.NewReader(strings.Repeat(call.Body, call.Repeat))
	_, err := c.runtime.SendStream(ctx, call.To, source, host.StreamOptions{Name: call.ID})
	c.emit(withError(control.Event{Kind: control.Settled, ID: call.ID}, err))
}

func (c *client) onStream(s *host.IncomingStream) error {
	c.emit(control.Event{Kind: control.Accepted, ID: s.Name})
	hash := sha256.New()
	err := receiveStream(hash, s)
	c.emit(withError(control.Event{Kind: control.StreamEnded, ID: s.Name, Body: hex.EncodeToString(hash.Sum(nil))}, err))
	return err
}
