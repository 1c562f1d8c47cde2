package engine

import (
	"errors"
	"strconv"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/session"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// snapshotVersion changes whenever the layout of a snapshot does. Every released version must stay readable, so read
// and write a new field only if Codec.Since allows it.
const (
	snapshotVersion       = 20
	oldestSnapshotVersion = 7
)

var errReference = errors.New("engine: snapshot: dangling reference")

// Snapshot serializes the whole state. It must be called between two Steps. An Engine restored from the result behaves
// exactly like this one.
func (e *Engine) Snapshot() []byte { return e.SnapshotInto(nil) }

// Compact reports whether the Engine was created with Config.Compact.
func (e *Engine) Compact() bool { return e.config.Compact }

// SnapshotInto is like Snapshot, but reuses buffer for the result if buffer is large enough.
func (e *Engine) SnapshotInto(buffer []byte) []byte {
	c := snapshot.WriterInto(buffer)
	e.write(c)
	return snapshot.Seal(c.Bytes())
}

// Changes returns a record of what has changed since the last call, and reuses buffer if it is large enough. It must be
// called between two Steps. The record is whole if all is set, on the first call, and after rare events such as a new
// socket. Its second byte is then 1.
func (e *Engine) Changes(buffer []byte, all bool) []byte {
	return e.records.Record(buffer, all, e.write)
}

func (e *Engine) write(c *snapshot.Codec) {
	version := uint64(snapshotVersion)
	c.Version(&version)
	e.config.snapshot(c)
	c.Cut()
	e.snapshot(c)
}

// Restore builds an Engine from the result of Snapshot, or from a whole record of Changes and those that followed it.
// It fails if the bytes are damaged or have an unsupported format version. If the host has restarted as well, it must
// then pass a Restored event.
func Restore(b []byte) (*Engine, error) {
	b, err := snapshot.Open(b)
	if err != nil {
		return nil, err
	}
	return restore(b)
}

// restore reads a snapshot whose checksum has already been verified and removed.
func restore(b []byte) (*Engine, error) {
	c := snapshot.Reader(b)
	var version uint64
	c.Version(&version)
	if version < oldestSnapshotVersion || version > snapshotVersion {
		return nil, errors.New("engine: snapshot: made by another version (format " + strconv.FormatUint(version, 10) +
			"; this build reads " + strconv.Itoa(oldestSnapshotVersion) + " to " + strconv.Itoa(snapshotVersion) + ")")
	}
	var config Config
	config.snapshot(c)
	if !config.Runtime.IsRuntime() {
		return nil, errors.New("engine: snapshot: no runtime")
	}
	e := assemble(config)
	e.snapshot(c)
	if err := c.Err(); err != nil {
		return nil, err
	}
	return e, nil
}

func (x *Config) snapshot(c *snapshot.Codec) {
	c.Address(&x.Runtime)
	snapshotNumbers(c, &x.Wall, &x.Seed)
	snapshot.Slice(c, &x.Domains, c.String)
	snapshotFlags(c, &x.Direct, &x.Quiet)
	c.Int(&x.Entries)
	if c.Since(9) {
		c.Bool(&x.Compact)
	}
	if c.Since(18) {
		c.Bool(&x.Resident)
	}
}

// snapshot writes or reads the section of each part. The order of the sections is part of the stored format. Nodes and
// messages come before the sections that refer to them.
func (e *Engine) snapshot(c *snapshot.Codec) {
	snapshotNumbers(c, &e.now, &e.wakeAt)
	e.ids.snapshot(c)
	e.jobs.snapshot(c)
	e.deliveries.snapshotCounter(c)
	c.Bool(&e.closed)
	e.random.Snapshot(c)
	c.Cut()
	e.policy.snapshotRules(c)
	c.Cut()
	e.flights.snapshot(c)
	e.resolver.Snapshot(c)
	e.sessions.Snapshot(c)
	e.nodes.snapshot(c)
	e.outbox.snapshot(c, &e.nodes)
	e.resolver.SnapshotListeners(c)
	e.grace.snapshot(c)
	e.registrar.snapshot(c)
	e.lookups.snapshot(c, &e.outbox)
	e.policy.snapshot(c, &e.outbox)
	e.peers.snapshot(c, &e.outbox)
	e.deliveries.snapshot(c, &e.outbox)
	e.routes.snapshot(c)
	e.senders.snapshot(c)
}

// A marker is a table entry that can note that it may differ from the last record. An entry is marked when its timer is
// set or fires, when its job is answered, and when its table finds it for a change.
type marker interface{ mark() }

// unmarked is embedded in entries that each record visits anyway, because there are few of them.
type unmarked struct{}

func (unmarked) mark() {}

// keyIf returns the key of an entry for snapshot.Entries.
func keyIf(present bool, id uint64) uint64 {
	if present {
		return id
	}
	return 0
}

// snapshotEach writes or reads a short list, calling each for every entry. When writing, it returns entries. When
// reading, it ignores entries and returns newly allocated ones.
func snapshotEach[T any](c *snapshot.Codec, entries []*T, each func(*T)) []*T {
	if n := c.Length(len(entries)); c.Reading() {
		entries = make([]*T, n)
	}
	for i := range entries {
		if c.Reading() {
			entries[i] = new(T)
		}
		each(entries[i])
	}
	return entries
}

func snapshotNumbers(c *snapshot.Codec, values ...*uint64) {
	for _, v := range values {
		c.Uint64(v)
	}
}

func snapshotFlags(c *snapshot.Codec, values ...*bool) {
	for _, v := range values {
		c.Bool(v)
	}
}

func snapshotAddresses(c *snapshot.Codec, values ...*address.Address) {
	for _, v := range values {
		c.Address(v)
	}
}

func snapshotReceipt(c *snapshot.Codec, r *session.Receipt) {
	snapshotNumbers(c, &r.Session, &r.Epoch, &r.End)
}
