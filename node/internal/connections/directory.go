package connections

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	peerTimeout = 2 * time.Second
	nameKey     = "name"
)

// A Row describes one client.
type Row struct {
	ID       string `json:"id"`
	User     string `json:"user,omitzero"`
	Address  string `json:"address"`
	Runtime  string `json:"runtime,omitzero"`
	Protocol string `json:"protocol"`
	Measurement
}

// A Measurement is what one node knows of a client. Only the node that serves the connection knows more than bytes.
type Measurement struct {
	Node         string  `json:"node,omitzero"`
	AgeMs        int64   `json:"ageMs"`
	WaitingBytes int     `json:"waitingBytes"`
	RoundTripMs  float64 `json:"roundTripMs,omitzero"`
}

// A Page is a part of the list, which is ordered by user and ID.
type Page struct {
	Connections []Row  `json:"connections"`
	Total       int    `json:"total"`
	Next        string `json:"next,omitzero"`
	Complete    bool   `json:"complete"` // all nodes have measured the rows
}

// Sources are the parts of one node that know something of its clients.
type Sources struct {
	Auth *auth.Authenticator
	// Socket returns the unwritten bytes and the round trip of a runtime that is connected to this node.
	Socket func(runtime address.Address) (waiting int, roundTrip time.Duration)
	// Rooms returns the bytes that wait for a runtime in this node's rooms.
	Rooms func(runtime address.Address) int
	// Consumers visits the bytes that wait for each consumer of this node's broker.
	Consumers func(visit func(id string, bytes int))
}

// A Directory lists clients. It is safe for concurrent use.
type Directory struct {
	sources Sources

	// These are zero on a single node.
	name  string
	mesh  *mesh.Mesh
	names *mesh.Table // has a row of each node that answers. compat(0.7.0)
	calls *mesh.Calls
}

// New returns the Directory of a single node.
func New(sources Sources) *Directory { return &Directory{sources: sources} }

// Join adds the Directory to a mesh that has not started yet.
func (d *Directory) Join(m *mesh.Mesh, name string) {
	d.name = name
	d.mesh = m
	d.names = m.Table(mesh.NodeNames, nil)
	d.calls = m.CallsOf(mesh.MeasureCall, mesh.MeasureReply, d.answer)
}

// Start tells the other nodes that the sources are ready.
func (d *Directory) Start() {
	if d.mesh != nil {
		d.names.Set(nameKey, d.name)
	}
}

// List returns up to limit clients whose users are visible, from behind the Next of the previous page.
func (d *Directory) List(ctx context.Context, visible func(user string) bool, after string, limit int) Page {
	type keyed struct {
		key    string
		client *auth.ConnectedClient
	}
	var later []keyed
	page := Page{Connections: []Row{}}
	all := d.sources.Auth.Presence().Clients()
	for i := range all {
		if !visible(all[i].User) {
			continue
		}
		page.Total++
		if key := all[i].User + " " + all[i].ID; key > after {
			later = append(later, keyed{key, &all[i]})
		}
	}
	if len(later) == 0 { // there is nothing to measure
		page.Complete = true
		return page
	}
	slices.SortFunc(later, func(a, b keyed) int { return strings.Compare(a.key, b.key) })
	if len(later) > limit {
		later = later[:limit]
		page.Next = later[limit-1].key
	}
	var ids []string
	for _, k := range later {
		c := k.client
		row := Row{ID: c.ID, User: c.User, Address: c.Remote, Runtime: c.Runtime.String(), Protocol: c.Protocol}
		page.Connections = append(page.Connections, row)
		ids = append(ids, c.ID)
	}
	page.add(d.measure(all, ids))
	page.Complete = d.mesh == nil || d.askPeers(ctx, &page, ids)
	return page
}

// add merges the measurements of one node into the rows.
func (p *Page) add(measured map[string]Measurement) {
	for i := range p.Connections {
		row := &p.Connections[i]
		m := measured[row.ID]
		waiting := row.WaitingBytes + m.WaitingBytes
		if m.AgeMs > 0 {
			row.Measurement = m
		}
		row.WaitingBytes = waiting
	}
}

// measure returns what this node knows of some of the clients, by ID.
func (d *Directory) measure(all []auth.ConnectedClient, ids []string) map[string]Measurement {
	measured := make(map[string]Measurement, len(ids))
	for _, id := range ids {
		measured[id] = Measurement{}
	}
	for i := range all {
		if _, wanted := measured[all[i].ID]; wanted {
			measured[all[i].ID] = d.measureClient(&all[i])
		}
	}
	d.sources.Consumers(func(id string, bytes int) {
		if m, wanted := measured[id]; wanted {
			m.WaitingBytes += bytes
			measured[id] = m
		}
	})
	return measured
}

func (d *Directory) measureClient(c *auth.ConnectedClient) (m Measurement) {
	if !c.Since.IsZero() {
		m.Node = d.name
		m.AgeMs = max(1, time.Since(c.Since).Milliseconds())
	}
	if !c.Runtime.IsZero() {
		waiting, roundTrip := d.sources.Socket(c.Runtime)
		m.WaitingBytes = waiting + d.sources.Rooms(c.Runtime)
		m.RoundTripMs = float64(roundTrip.Microseconds()) / 1000
	}
	return m
}

// askPeers adds the other nodes' measurements to a page, and reports whether all have answered.
func (d *Directory) askPeers(ctx context.Context, page *Page, ids []string) bool {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	request, _ := json.Marshal(ids)
	peers := d.names.Rows(nameKey)
	answers := make([]map[string]Measurement, len(peers))
	var calls sync.WaitGroup
	for i, row := range peers {
		calls.Go(func() {
			reply, _ := d.calls.Call(ctx, row.Peer, request)
			_ = json.Unmarshal(reply, &answers[i]) // a failure leaves the answer nil
		})
	}
	calls.Wait()
	complete := len(peers) >= len(d.mesh.Peers())
	for _, measured := range answers {
		complete = complete && measured != nil
		page.add(measured)
	}
	return complete
}

func (d *Directory) answer(_ *mesh.Peer, request []byte) []byte {
	var ids []string
	if err := json.Unmarshal(request, &ids); err != nil {
		return nil
	}
	reply, _ := json.Marshal(d.measure(d.sources.Auth.Presence().Clients(), ids))
	return reply
}
