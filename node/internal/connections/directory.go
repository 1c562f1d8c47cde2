package connections

import (
	"context"
	"encoding/json"
	"maps"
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
	maxClientID = 1024 // in bytes; MQTT allows 64 KiB
	maxNames    = 10
)

// A Row describes one client.
type Row struct {
	ID       string   `json:"id"`
	User     string   `json:"user,omitzero"`
	Client   string   `json:"client,omitzero"`
	Address  string   `json:"address"`
	Runtime  string   `json:"runtime,omitzero"`
	Protocol string   `json:"protocol"`
	Names    []string `json:"names,omitempty"` // see Directory.Names
	Measurement

	runtime address.Address
}

// A Measurement is what one node knows of a client. Only the node that serves the connection knows more than bytes.
type Measurement struct {
	Node         string  `json:"node,omitzero"`
	AgeMs        int64   `json:"ageMs"`
	WaitingBytes int     `json:"waitingBytes"`
	RoundTripMs  float64 `json:"roundTripMs,omitzero"`
}

// Sources are the parts of one node that know something of its clients.
type Sources struct {
	Auth *auth.Authenticator
	// Names returns the addresses that a runtime has registered.
	Names func(runtime address.Address) []string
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
	names *mesh.Table // has a row of each node that is ready to answer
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

// Clients returns a row for each client, in no particular order and without Names or a Measurement.
func (d *Directory) Clients() []Row {
	all := d.sources.Auth.Presence().Clients()
	rows := make([]Row, len(all))
	for i, c := range all {
		rows[i] = Row{
			ID: c.ID, User: c.User, Client: shorten(c.ClientID), Address: c.Remote, Runtime: c.Runtime.String(),
			Protocol: c.Protocol, runtime: c.Runtime,
		}
	}
	return rows
}

// Addresses returns the addresses of a client: the one that its key gives it, and then those with chosen names.
func (d *Directory) Addresses(r Row) []string {
	if r.runtime.IsZero() {
		return nil
	}
	byKey := "hyperty://" + r.runtime.Host() + r.runtime.Path()
	chosen := slices.DeleteFunc(d.sources.Names(r.runtime), func(name string) bool { return name == byKey })
	return slices.Insert(chosen, 0, byKey)
}

// Names returns the first addresses of a client that have a chosen name.
func (d *Directory) Names(r Row) []string {
	all := d.Addresses(r)
	if len(all) == 0 {
		return nil
	}
	return all[1:min(len(all), 1+maxNames)]
}

func shorten(clientID string) string {
	if len(clientID) <= maxClientID {
		return clientID
	}
	return strings.ToValidUTF8(clientID[:maxClientID], "") + "…"
}

// Measure fills in the rows' measurements, and reports whether all nodes have answered.
func (d *Directory) Measure(ctx context.Context, rows []Row) (complete bool) {
	if len(rows) == 0 {
		return true
	}
	ids := make([]string, len(rows))
	for i := range rows {
		ids[i] = rows[i].ID
	}
	merge(rows, d.measure(ids))
	return d.mesh == nil || d.askPeers(ctx, rows, ids)
}

// merge adds the measurements of one node to the rows.
func merge(rows []Row, measured map[string]Measurement) {
	for i := range rows {
		row := &rows[i]
		m := measured[row.ID]
		waiting := row.WaitingBytes + m.WaitingBytes
		if m.AgeMs > 0 {
			row.Measurement = m
		}
		row.WaitingBytes = waiting
	}
}

// measure returns what this node knows of some of the clients, by ID.
func (d *Directory) measure(ids []string) map[string]Measurement {
	all := d.sources.Auth.Presence().Clients()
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
	maps.DeleteFunc(measured, func(_ string, m Measurement) bool { return m == Measurement{} })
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

// askPeers adds the other nodes' measurements to the rows, and reports whether all have answered.
func (d *Directory) askPeers(ctx context.Context, rows []Row, ids []string) bool {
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
		merge(rows, measured)
	}
	return complete
}

func (d *Directory) answer(_ *mesh.Peer, request []byte) []byte {
	var ids []string
	if err := json.Unmarshal(request, &ids); err != nil {
		return nil
	}
	reply, _ := json.Marshal(d.measure(ids))
	return reply
}
