package reroute

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/internal/cluster"
	"github.com/hyroute/hyroute/node/internal/cluster/lease"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
)

// signs is the set of senders that a server hears: nodes, the queue owner and the leaders of streams.
type signs map[string]bool

func (s signs) exceed(other signs) bool {
	for sign := range other {
		if !s[sign] {
			return false
		}
	}
	return len(s) > len(other)
}

// A round has the signs of each server, by its ID.
type round map[string]signs

// better returns the server that hears most, among those that hear a strict superset of the current server's signs in
// every round. It returns "" if there is none.
func better(current string, rounds ...round) (best string) {
	last := rounds[len(rounds)-1]
	for _, id := range slices.Sorted(maps.Keys(last)) {
		fails := func(r round) bool { return r[current] == nil || !r[id].exceed(r[current]) }
		if !slices.ContainsFunc(rounds, fails) && len(last[id]) > len(last[best]) {
			best = id
		}
	}
	return best
}

type probe struct {
	url  *url.URL
	conn *natsconn.Conn
}

// A survey listens at every server that the node can reach.
type survey struct {
	probes  map[string]probe // by server ID
	streams []string
	groups  map[string]*jetstream.ClusterInfo // each stream's replicas, from its leader's last answer
	period  time.Duration                     // the length of a round; covers at least two beacons
}

func openSurvey(model *natsconn.Conn, streams []string, period time.Duration) *survey {
	s := &survey{
		probes: map[string]probe{}, streams: streams, groups: map[string]*jetstream.ClusterInfo{}, period: period,
	}
	var mu sync.Mutex
	var group sync.WaitGroup
	for _, server := range model.Servers() {
		group.Go(func() {
			conn, err := model.Probe(server, period)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			id := conn.NATS.ConnectedServerId()
			if known, ok := s.probes[id]; ok { // a server may have several addresses
				known.conn.Close()
			}
			s.probes[id] = probe{server, conn}
		})
	}
	group.Wait()
	return s
}

func (s *survey) close() {
	for _, p := range s.probes {
		p.conn.Close()
	}
}

func (s *survey) listen(ctx context.Context) round {
	ctx, cancel := context.WithTimeout(ctx, s.period)
	defer cancel()
	var mu sync.Mutex
	var group sync.WaitGroup
	heard := round{}
	for id, p := range s.probes {
		group.Go(func() {
			found, answers := listenAt(ctx, p.conn, s.streams)
			mu.Lock()
			defer mu.Unlock()
			heard[id] = found
			for stream, info := range answers {
				if info.Cluster != nil {
					s.groups[stream] = info.Cluster
				}
			}
		})
	}
	group.Wait()
	return heard
}

// listenAt collects signs and the leaders' answers until ctx ends. It returns nil if the connection has failed.
func listenAt(ctx context.Context, conn *natsconn.Conn, streams []string) (signs, map[string]*jetstream.StreamInfo) {
	messages := make(chan *nats.Msg, 1<<10)
	for _, subject := range []string{cluster.BeaconSubject, lease.Subject} {
		subscription, err := conn.NATS.ChanSubscribe(conn.Subject(subject), messages)
		if err != nil {
			return nil, nil
		}
		defer subscription.Unsubscribe()
	}
	found := signs{}
	answers := conn.AskLeaders(ctx, streams)
	for stream := range answers {
		found[stream] = true
	}
	<-ctx.Done()
	for range len(messages) {
		m := <-messages
		found[fmt.Sprint(m.Subject, " ", mesh.Sender(m.Data))] = true
	}
	return found, answers
}
