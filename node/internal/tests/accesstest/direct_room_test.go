package accesstest

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// joinRoom puts a party in the run's room, where unordered values bypass its sessions.
func (r *directRun) joinRoom(p *party) {
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
	defer cancel()
	options := host.JoinOptions{Timeout: pick(r.generator, 0, 2*time.Second)}
	p.room = must(p.Join(ctx, r.prefix, options))
	go func() {
		for event := range p.room.Events(context.Background()) {
			if m, ok := event.(*host.RoomMessage); ok {
				p.checkValue(m)
			}
		}
	}()
}

// checkValue records a value that is out of order, or that came directly while its sender was refused.
func (p *party) checkValue(m *host.RoomMessage) {
	value, _ := strconv.Atoi(m.Text())
	last, known := p.newest.Swap(m.Member.ID, value)
	_, refused := p.refuses.Load(m.Member.Runtime + m.Text())
	if known && value <= last.(int) || refused && m.Path == host.Direct {
		p.breach.Store(new(fmt.Sprintf("%s got %d after %v by %s; refused: %t", p.user, value, last, m.Path, refused)))
	}
}

// move broadcasts the sender's next unordered value.
func (r *directRun) move(p *party, refused bool) {
	r.serial++
	if refused {
		r.receiver.refuses.Store(fmt.Sprint(p.URL(), r.serial), true)
	}
	_ = p.room.Broadcast(context.Background(), host.Unordered{Key: "k", Value: r.serial}) // may be closed
}

// checkValues ends a check. The next step may permit a sender again, whose last value then arrives.
func (r *directRun) checkValues() {
	r.receiver.refuses.Clear()
	for _, p := range r.parties() {
		if breach := p.breach.Load(); breach != nil {
			panic(*breach)
		}
	}
	for range r.receiver.newest.Range {
		r.tally["senders of unordered values"]++
	}
}
