package rooms_test

import (
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/internal/rooms"
	"github.com/hyroute/hyroute/node/server"
)

const (
	// namesService is a policy that keeps a client's rooms on the queue owner.
	namesService = `{"message": {"rules": [{"decision": true, "scope": "hyperty", "target": "` + service + `"}]}}`
)

// noFailures is a cluster timeout that no busy machine reaches.
var noFailures = timeouts.Short

// A cluster is any number of nodes on one NATS server.
type cluster struct {
	t       *testing.T
	nats    string // host:port
	silence time.Duration
	yaml    string
	sites   []*site // that run
	cuts    map[*site]func()
	clients []*client
}

func startCluster(t *testing.T, nodes int, silence time.Duration, yaml string) *cluster {
	nats := must(natsserver.NewServer(&natsserver.Options{
		Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: t.TempDir(), NoSigs: true,
	}))
	nats.Start()
	t.Cleanup(nats.Shutdown)
	if !nats.ReadyForConnections(timeouts.Long) {
		t.Fatal("NATS did not start")
	}
	c := &cluster{t: t, nats: nats.Addr().String(), silence: silence, yaml: yaml, cuts: map[*site]func(){}}
	for range nodes {
		c.add()
	}
	c.awaitBalance()
	return c
}

func (c *cluster) add() {
	at, cut := proxy(c.t, c.nats)
	s := newSite(c.t, server.Config{
		NATS: &server.NATS{URLs: []string{"nats://" + at}}, ClusterTimeout: c.silence, RoomGrace: longGrace, API: true,
		ConfigFile: filepath.Join(c.t.TempDir(), "node.yaml"),
	})
	s.configure(c.yaml)
	s.start()
	c.sites, c.cuts[s] = append(c.sites, s), cut
}

// proxy passes connections on, until cut is called.
func proxy(t *testing.T, to string) (at string, cut func()) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	var conns sync.Map
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			if far, err := net.Dial("tcp", to); err == nil {
				conns.Store(near, far)
				go io.Copy(near, far)
				go io.Copy(far, near)
			}
		}
	}()
	cut = func() {
		listener.Close()
		for near, far := range conns.Range {
			near.(net.Conn).Close()
			far.(net.Conn).Close()
		}
	}
	t.Cleanup(cut)
	return listener.Addr().String(), cut
}

// remove has a node's clients use another one next time.
func (c *cluster) remove(s *site) {
	c.sites = slices.DeleteFunc(c.sites, func(other *site) bool { return other == s })
	for i, client := range c.clients {
		client.site.CompareAndSwap(s, c.sites[i%len(c.sites)])
	}
}

func (c *cluster) stop(s *site) {
	c.remove(s)
	s.stop()
}

// crash silences a node without a word to the others.
func (c *cluster) crash(s *site) {
	c.remove(s)
	c.cuts[s]()
}

func (c *cluster) owner() (owner *site) {
	eventually(c.t, "a node owns the queues", func() bool {
		i := slices.IndexFunc(c.sites, func(s *site) bool { return s.node.Load().Services().Broker != nil })
		if i >= 0 {
			owner = c.sites[i]
		}
		return i >= 0
	})
	return owner
}

// balanced reports whether every partition is served, and no node has more than its share, apart from a few that may
// stay with the owner. counts has the number of partitions of each node, and owner is an index into it.
func balanced(counts []int, owner int) bool {
	share := (rooms.Partitions + len(counts) - 1) / len(counts)
	total := 0
	for i, own := range counts {
		if own > share+2 || own > share && i != owner {
			return false
		}
		total += own
	}
	return total == rooms.Partitions
}

func (c *cluster) awaitBalance() {
	c.t.Helper()
	eventually(c.t, "the partitions are spread", func() bool {
		time.Sleep(20 * time.Millisecond)
		owner := slices.Index(c.sites, c.owner())
		var counts []int
		for _, s := range c.sites {
			counts = append(counts, s.gauge("room_partitions"))
		}
		return balanced(counts, owner)
	})
}

func (s *site) gauge(name string) int {
	page := httptest.NewRecorder()
	s.node.Load().MetricsHandler().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	line := regexp.MustCompile(`(?m)^hyroute_` + name + ` (\d+)`).FindStringSubmatch(page.Body.String())
	return must(strconv.Atoi(line[1]))
}

// api calls the HTTP API, and returns the status and the body.
func (s *site) api(token, method, path, body string) string {
	request := httptest.NewRequest(method, "http://localhost/api/v1/"+path, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response := httptest.NewRecorder()
	s.node.Load().ServeHTTP(response, request)
	return fmt.Sprint(response.Code, " ", strings.TrimSpace(response.Body.String()))
}

func (c *cluster) connect(s *site, o host.Options) *client {
	client := s.connect(o)
	c.clients = append(c.clients, client)
	return client
}

// enter joins a room in which the node makes the copies, unless the options say otherwise.
func (c *client) enter(t *testing.T, room, name string, o host.JoinOptions) *member {
	t.Helper()
	if o.State = name; o.DirectLimit == nil {
		o.DirectLimit = new(0)
	}
	ctx := c.site.Load().ctx
	joined, err := c.Join(ctx, room, o)
	check(t, err)
	return &member{joined, c, t, ctx, name}
}

// roomAt finds a room that a node serves.
func (c *cluster) roomAt(s *site, through *client) string {
	return findRoom(c.t, through, func() int { return s.gauge("room_members") })
}

// findRoom tries rooms until joining one raises a count of members.
func findRoom(t *testing.T, through *client, members func() int) string {
	for i := 0; ; i++ {
		name := fmt.Sprint("team.", i)
		before := members()
		m := through.enter(t, name, "probe", host.JoinOptions{})
		here := members() > before
		check(t, m.Leave(m.ctx))
		if here {
			return name
		}
	}
}
