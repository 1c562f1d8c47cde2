package rooms_test

import (
	"net/http/httptest"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/rooms"
)

func TestServiceOnABareNode(t *testing.T) {
	t.Parallel()
	n := must(node.New(node.Config{Domain: "localhost"}))
	listener := httptest.NewServer(n)
	defer listener.Close()
	defer n.Close()
	own := must(host.Connect(t.Context(), listener.URL, host.Options{Name: "destinations", NoDirect: true}))
	defer own.Close()
	check(t, own.Ready(t.Context()))
	me := must(host.Connect(t.Context(), listener.URL, host.Options{NoDirect: true}))
	defer me.Close()
	join := func() error {
		_, err := me.Join(t.Context(), roomName, host.JoinOptions{})
		return err
	}
	wantError(t, join(), host.Refused, "unsupported")

	memory := budget.New(0)
	resolver := must(destinations.New("localhost", destinations.Config{}, &broker.Memory{}))
	s := must(rooms.Start(own, rooms.Options{
		Node: n, Auth: auth.New(nil, auth.Options{}), Resolver: resolver, Budget: memory, MaxMembers: 2,
	}))
	defer s.Close()
	check(t, join())
	check(t, join())
	wantError(t, join(), host.Refused, "room-full")
	if stats := s.Stats(); stats.Rooms != 1 || stats.Members != 2 || memory.Used() == 0 {
		t.Errorf("got %+v with %d bytes", stats, memory.Used())
	}
	s.Close()
	eventually(t, "the memory is released", func() bool { return memory.Used() == 0 })
}
