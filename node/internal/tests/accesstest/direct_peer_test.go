package accesstest

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host"
)

// A directPeer is a runtime with WebRTC. The test decides when it reaches a node, which one, and with which token.
type directPeer struct {
	*host.Runtime
	live      atomic.Int32 // how often it has connected
	connected atomic.Bool
	broken    sync.Map // has the URL of each peer whose direct connection has ended
	status    sync.Map // of the latest connection or attempt, by the peer's URL

	mu        sync.Mutex
	history   []string // its events, for the report of a failure
	token     string
	nextToken func() string // if set, it makes the next token
	target    string        // the node's address; empty while the peer is away
	changed   chan struct{} // closed when target changes
	sockets   []net.Conn
}

func connectDirectPeer(token, target string, listener host.Listener) *directPeer {
	p := &directPeer{token: token, target: target, changed: make(chan struct{})}
	p.Runtime = must(host.Connect(context.Background(), "ws://localhost/ws", host.Options{
		Loopback: true, ICEServers: []host.ICEServer{}, Dial: p.dial, Listener: listener,
		TokenFunc: func(context.Context) (string, error) {
			p.mu.Lock()
			defer p.mu.Unlock()
			if p.nextToken != nil {
				p.token, p.nextToken = p.nextToken(), nil
			}
			return p.token, nil
		},
	}))
	must(0, p.Ready(context.Background()))
	p.connected.Store(true)
	events := p.Events(context.Background())
	go func() {
		for event := range events {
			p.note(event)
		}
	}()
	return p
}

func (p *directPeer) note(event host.Event) {
	p.mu.Lock()
	p.history = append(p.history, fmt.Sprintf("%s %T%+v", time.Now().Format("04:05.000"), event, event))
	p.mu.Unlock()
	switch e := event.(type) {
	case host.NodeChanged:
		p.connected.Store(e.Status == "live")
		if e.Status == "live" {
			p.live.Add(1)
		}
	case host.PeerChanged:
		p.status.Store(e.Peer, e.Status)
		if e.Status == "disconnected" {
			p.broken.Store(e.Peer, true)
		}
	}
}

func (p *directPeer) events() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.history, "\n")
}

// dial waits while the peer is away, so that it returns without a pause.
func (p *directPeer) dial(ctx context.Context, network, _ string) (net.Conn, error) {
	for {
		p.mu.Lock()
		if p.target != "" {
			defer p.mu.Unlock()
			conn, err := net.Dial(network, p.target)
			if err == nil {
				p.sockets = append(p.sockets, conn)
			}
			return conn, err
		}
		changed := p.changed
		p.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// pointAt sends the next connection to a node, or with "" holds it back.
func (p *directPeer) pointAt(target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = target
	close(p.changed)
	p.changed = make(chan struct{})
}

func (p *directPeer) setToken(token string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.token = token
}

func (p *directPeer) issueOnDemand(issue func() string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.nextToken = issue
}

// leave cuts the socket, and keeps the peer away.
func (p *directPeer) leave() {
	p.pointAt("")
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, conn := range p.sockets {
		conn.Close()
	}
	p.sockets = nil
}

func (p *directPeer) hasDirect(other *directPeer) bool {
	if status, _ := p.status.Load(other.URL()); status == "in-progress" { // a room dials, and the node refuses
		return false
	}
	peers := must(p.Stats(context.Background())).Peers
	return slices.ContainsFunc(peers, func(s host.PeerStats) bool { return s.Peer == other.URL() })
}
