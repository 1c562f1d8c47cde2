package mqtt

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// stroller is a client whose session goes through all that can happen to one.
type stroller struct {
	*client
	has  []*packets.Packet // that it did not acknowledge
	said []*packets.Packet // that it did, and the server may not have read it
	got  map[string]bool   // whether the server knows that it is through with it
}

// look reads all that the server sent until now.
func (s *stroller) look() {
	s.t.Helper()
	if err := s.conn.SetDeadline(time.Now().Add(timeouts.Short)); err != nil {
		s.t.Fatal(err)
	}
	s.send(&packets.Packet{FixedHeader: header(packets.Pingreq, 0)})
	for {
		p, err := s.read()
		if err != nil {
			s.t.Fatal(err)
		}
		switch p.FixedHeader.Type {
		case packets.Pingresp:
			for _, p := range s.said {
				s.got[string(p.Payload)] = true
			}
			s.said = nil
			return
		case packets.Publish:
			if s.got[string(p.Payload)] {
				s.t.Fatalf("%s comes again", p.Payload)
			}
			s.got[string(p.Payload)] = false
			s.has = append(s.has, p)
		case packets.Pubrel:
			s.send(&packets.Packet{FixedHeader: header(packets.Pubcomp, 0), PacketID: p.PacketID})
		}
	}
}

// finish acknowledges the first ones.
func (s *stroller) finish(n int) {
	s.t.Helper()
	for _, p := range s.has[:n] {
		s.send(&packets.Packet{FixedHeader: header([]byte{0, packets.Puback, packets.Pubrec}[p.FixedHeader.Qos], 0), PacketID: p.PacketID})
	}
	s.said, s.has = append(s.said, s.has[:n]...), s.has[n:]
}

// Whenever a client goes, comes back, and changes what it wants, all that needs an answer comes, and nothing after it got one.
func TestWalkOfASession(t *testing.T) {
	tier.Integration(t)
	for seed := range tier.EachSeed(20) {
		r := rand.New(rand.NewPCG(seed, 4))
		server := &Server{}
		at := serve(t, server, "addresses: [\"queue:///q\", \"topic:///t\", \"topic:///u\"]")
		s := &stroller{got: map[string]bool{}}
		filters := []string{"t", "queue:///q", "$share/g/u"}
		subscribe := func(filter string) {
			s.id++
			s.send(&packets.Packet{FixedHeader: header(packets.Subscribe, 1), PacketID: s.id, Filters: packets.Subscriptions{{Filter: filter, Qos: 2}}})
		}
		come := func() {
			if s.client != nil {
				s.conn.Close()
			}
			s.has, s.said = nil, nil
			s.client, _ = login(t, at, 5, "c", func(p *packets.Packet) {
				kept(p)
				p.Connect.Clean = false
				p.Properties.ReceiveMaximum = uint16(1 + r.IntN(20))
			})
			if len(s.got) > 0 && r.IntN(2) == 0 {
				return
			}
			for _, f := range filters {
				subscribe(f)
			}
			s.look()
		}
		come()
		sent := 0
		for sent < 3000 {
			switch k := r.IntN(20); {
			case k == 0:
				come()
			case k == 1:
				filter := filters[1]
				s.id++
				s.send(&packets.Packet{FixedHeader: header(packets.Unsubscribe, 1), PacketID: s.id, Filters: packets.Subscriptions{{Filter: filter}}})
				if r.IntN(2) == 0 {
					s.look()
				}
				subscribe(filter)
			case k < 8:
				for range r.IntN(60) {
					d := address.Destination{Routing: address.Multicast, Name: string("tuq"[r.IntN(3)])}
					if d.Name == "q" {
						d.Routing = address.Anycast
					}
					if err := server.Broker.Send(d, &broker.Message{To: d, QoS: uint8(1 + r.IntN(2)), Body: fmt.Append(nil, sent)}); err != nil {
						t.Fatal(err)
					}
					sent++
				}
			case k < 14:
				s.look()
			default:
				s.finish(r.IntN(len(s.has) + 1))
			}
		}
		if seed%2 == 0 {
			come()
		}
		for quiet := 0; len(s.got) < sent; quiet++ {
			before := len(s.got)
			s.look()
			s.finish(len(s.has))
			if len(s.got) > before {
				quiet = 0
			}
			if quiet > 1000 {
				t.Fatalf("seed %d: %d of %d came", seed, len(s.got), sent)
			}
		}
		s.conn.Close()
	}
}
