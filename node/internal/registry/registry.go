package registry

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/audit"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// Config holds the dependencies and limits that a node gives its Registry.
type Config struct {
	Domain   string
	Engine   engine.Engine
	LocalBus engine.Bus // in a cluster, publishes only to this node's subscribers; nil on a single node
	Auth     *auth.Authenticator
	Budget   *budget.Budget
	Logger   *slog.Logger
	Now      func() time.Time
	After    func(time.Duration, func()) (stop func() bool)

	Entries     int           // the most entries of one runtime
	AllEntries  int           // the most entries in all
	EntrySize   int           // the most bytes of an entry
	AnswerSize  int           // the most bytes of an answer that lists entries
	AbsentAfter time.Duration // how long a runtime may lack a socket until its entries become disconnected
	ForgetAfter time.Duration // how long such a runtime can resume its session
	KeepEntry   time.Duration // how long a disconnected entry is kept
	// Lag delays AbsentAfter and ForgetAfter. It may be nil.
	Lag func(runtime address.Address) lag.Source

	Connected     func(runtime address.Address) bool                     // the runtime is connected to some node
	ConnectedHere func(runtime address.Address) bool                     // the runtime is connected to this node
	HasSession    func(runtime address.Address) bool                     // the runtime is connected, or can still resume
	Abandoned     func(runtime address.Address, user string) bool        // the runtime belongs to user and has lost its socket
	AllocatedTo   func(entity address.Address) (runtime address.Address) // the runtime that has reserved the address
	CutOff        func() bool                                            // this node has lost contact with its cluster
	Assigned      func(address.Address) bool                             // the address's entries are this node's to expire
	ClockTrusted  func() bool                                            // Now agrees with the other nodes' clocks

	// TellPeers sends a message to the clients of this node that exchange frames with a runtime. It may be nil.
	TellPeers func(runtime address.Address, e message.Envelope)
	// Mark adds to a notice what keeps it from the subscribers that may not see its entry. It may be nil.
	Mark func(about *engine.Entry, notice []byte) []byte
}

// A Registry records which runtime owns each name. Its methods are safe for concurrent use.
type Registry struct {
	Config
	address        address.Address
	expiry         *expiry
	offline        *offlineEntries
	entries        atomic.Int64
	notificationID atomic.Uint64 // the ID of the latest notification
}

// New returns a registry over the entries of c.Engine.
func New(c Config) *Registry {
	r := &Registry{Config: c, address: address.MustParse("domain://registry." + c.Domain)}
	r.expiry = newExpiry(r)
	r.offline = newOfflineEntries(r)
	return r
}

// Address returns the address at which clients reach the registry.
func (r *Registry) Address() address.Address { return r.address }

// Len returns the number of entries, including disconnected ones.
func (r *Registry) Len() int64 { return r.entries.Load() }

// Notices counts the notifications. Each is counted after its change is readable, and before it is sent.
func (r *Registry) Notices() uint64 { return r.notificationID.Load() }

// Close stops the expiry of entries.
func (r *Registry) Close() { r.expiry.stop() }

// An edit returns the entry that replaces the current one. current is nil if there is no entry, and a nil result
// removes the entry.
type edit = func(current *engine.Entry) (*engine.Entry, error)

// change applies an edit to the entry of url, accounts for the entry's memory, and notifies subscribers. held is the
// memory that the entry's runtime already uses in the registry. In a cluster, observe does the accounting and the
// notification instead, on every node.
func (r *Registry) change(url address.Address, held int, change edit) *refusal.Error {
	var before, after *engine.Entry
	var reserved int
	err := r.Engine.Change(url, func(current *engine.Entry) (*engine.Entry, error) {
		next, err := change(current)
		if err != nil {
			return nil, err
		}
		if more := entryCost(next) - entryCost(current) - reserved; more > 0 {
			if err := r.Budget.Reserve(budget.Registry, more, held); err != nil {
				return nil, refusal.OverLimit(503, err)
			}
			reserved += more
		}
		if r.LocalBus != nil {
			return next, nil
		}
		before = current
		after = next
		// The deadline is updated inside Engine.Change, so that it matches the last of several concurrent changes.
		r.track(url, next)
		return next, nil
	})
	if err == nil {
		r.count(before, -1)
		r.count(after, 1)
	}
	r.Budget.Release(budget.Registry, reserved)
	if refused, ok := errors.AsType[*refusal.Error](err); ok {
		return refused
	}
	if errors.Is(err, engine.ErrFull) {
		r.track(url, nil)
		return refusal.OverLimit(503, &auth.LimitError{Limit: "limits.registryEntries", Value: r.AllEntries})
	}
	if err != nil {
		return refusal.EngineFailed(err)
	}
	r.notify(r.Engine, before, after)
	return nil
}

// observe updates the memory budget, the entry count and the expiry deadline, and notifies local subscribers, after any
// node of a cluster has changed an entry. On a single node, change does this.
func (r *Registry) observe(before, after *engine.Entry) {
	r.count(before, -1)
	r.count(after, 1)
	r.track(cmp.Or(before, after).URL, after)
	r.notify(r.LocalBus, before, after)
}

// count adds an entry to the budget and to the number of entries (sign 1), or removes it (sign -1). e may be nil.
func (r *Registry) count(e *engine.Entry, sign int) {
	if e == nil {
		return
	}
	kind := budget.OfflineNames
	if e.Live {
		kind = budget.Registry
	}
	r.Budget.Charge(kind, sign*entryCost(e))
	r.entries.Add(int64(sign))
}

// track schedules the end of an entry that has changed. e is nil if it was removed.
func (r *Registry) track(url address.Address, e *engine.Entry) {
	r.offline.update(url, e)
	if e == nil {
		r.expiry.forget(url)
	} else {
		r.expiry.watch(url, r.due(e))
	}
}

// Create registers a name for a runtime.
func (r *Registry) Create(runtime address.Address, login *auth.Login, request *Request) *refusal.Error {
	now := r.Now()
	v, err := request.fields()
	if err != nil {
		return err
	}
	if err := r.mayRegister(v.url); err != nil {
		return err
	}
	if v.runtime.IsZero() {
		return refusal.New(400, "body.value.runtime: missing")
	}
	if v.runtime != runtime {
		return refusal.New(403, "body.value.runtime: must be the runtime that this socket opened")
	}
	if err := cmp.Or(r.mayOwn(runtime, login, v.url), r.mayLabel(login, v.user)); err != nil {
		login.ReportRefusal(v.url.String(), audit.PermissionRegister)
		return err
	}
	abandoned := r.abandonedBy(v.url, login)
	mine, failed := engine.Count(r.Engine, runtime)
	if failed != nil {
		return refusal.EngineFailed(failed)
	}
	held := mine * (entryOverhead + len(request.Value)) // an estimate that assumes entries of the same size
	if r.Len() >= int64(r.AllEntries) {
		r.offline.shed(entryOverhead)
	}
	party := login.Party()
	return r.change(v.url, held, func(current *engine.Entry) (*engine.Entry, error) {
		created := now
		switch {
		case current == nil, current.Runtime != runtime && (!alive(current, now) || current.Runtime == abandoned):
			if mine >= r.Entries {
				return nil, refusal.TooManyNames(503, r.Entries)
			}
		case current.Runtime != runtime:
			return nil, refusal.New(403, v.url.String()+": the name is in use by another runtime")
		default:
			created = current.Created
		}
		next := &engine.Entry{
			URL: v.url, Runtime: runtime, Live: true, Expires: maxExpires, Created: created, Modified: now,
			Party: party,
		}
		return v.apply(next, r.EntrySize)
	})
}

// mayRegister returns an error unless url is an entity address in this registry's domain.
func (r *Registry) mayRegister(url address.Address) *refusal.Error {
	switch {
	case url.IsZero():
		return refusal.New(400, "body.value.url: missing")
	case url.Class() != address.Entity:
		return refusal.New(400, "body.value.url: expected an entity address such as hyperty://domain/name")
	case url.Entity() != url:
		return refusal.New(400, "body.value.url: a sub-address cannot be registered; register "+url.Entity().String())
	case url.Domain() != r.Domain:
		return refusal.New(400, "body.value.url: the domain must be "+r.Domain)
	}
	return nil
}

// Read returns the response body for a read request. If the request is for a single entry that is live, owner is the
// entry's runtime, whose prekey the node can add to the body; otherwise it is zero. A request for a user gets all of
// that user's entries. An entry that is not visible is treated as if it did not exist.
func (r *Registry) Read(request *Request, visible func(*engine.Entry) bool) (body []byte, owner address.Address) {
	url, refused := request.URL()
	if refused != nil {
		return refused.Body(""), owner
	}
	now := r.Now()
	if url.Scheme() == "user" || url.Scheme() == "user-guid" {
		found, err := r.Engine.Find(engine.Query{User: request.Resource})
		if err != nil {
			return refusal.EngineFailed(err).Body(""), owner
		}
		found = slices.DeleteFunc(found, func(e engine.Entry) bool { return !visible(&e) })
		return entriesBody(found, now, r.AnswerSize), owner
	}
	entry, err := r.Engine.Read(url)
	switch {
	case errors.Is(err, engine.ErrNotFound), err == nil && !visible(&entry):
		return refusal.New(404, url.String()+": no such entry").Body(""), owner
	case err != nil:
		return refusal.EngineFailed(err).Body(""), owner
	}
	if alive(&entry, now) {
		owner = entry.Runtime
	}
	return entryBody(&entry, now), owner
}

// changeOwn applies change to the entry of url. It fails if there is no such entry, or if another runtime owns it.
func (r *Registry) changeOwn(runtime, url address.Address, change edit) *refusal.Error {
	return r.change(url, budget.Idle, func(current *engine.Entry) (*engine.Entry, error) {
		hidden := current != nil && current.Runtime != runtime && r.Auth.RestrictsMessaging() // a 403 would reveal it
		if current == nil || hidden {
			return nil, refusal.New(404, url.String()+": no such entry")
		}
		if current.Runtime != runtime {
			return nil, refusal.New(403, url.String()+": the entry belongs to another runtime")
		}
		return change(current)
	})
}

// Update refreshes or changes an entry of a runtime.
func (r *Registry) Update(runtime address.Address, login *auth.Login, request *Request) *refusal.Error {
	url, err := request.URL()
	if err != nil {
		return err
	}
	v, err := request.fields()
	if err != nil {
		return err
	}
	if !v.url.IsZero() && v.url != url {
		return refusal.New(400, "body.value.url: must equal body.resource")
	}
	if !v.runtime.IsZero() && v.runtime != runtime {
		return refusal.New(403, "body.value.runtime: must be the runtime that this socket opened")
	}
	if err := r.mayLabel(login, v.user); err != nil {
		return err
	}
	party := login.Party()
	return r.changeOwn(runtime, url, func(current *engine.Entry) (*engine.Entry, error) {
		next := *current
		next.Party = party
		next.Live = true
		next.Absent = false
		next.Modified = r.Now()
		return v.apply(&next, r.EntrySize)
	})
}

// Delete removes an entry of a runtime. The request names it in its resource, or else in its value.
func (r *Registry) Delete(runtime address.Address, request *Request) *refusal.Error {
	url, err := request.URL()
	if err != nil {
		v, malformed := request.fields()
		if malformed != nil || v.url.IsZero() {
			return err
		}
		url = v.url
	}
	return r.changeOwn(runtime, url, func(*engine.Entry) (*engine.Entry, error) { return nil, nil })
}

// Names returns the addresses of a runtime's live entries, in order.
func (r *Registry) Names(runtime address.Address) (names []string) {
	entries, _ := r.Engine.Find(engine.Query{Runtime: runtime}) // a listing can do without them
	for _, e := range entries {
		if e.Live {
			names = append(names, e.URL.String())
		}
	}
	return names
}

// Registered returns the runtime of the live entry for entity, or zero if there is none.
func (r *Registry) Registered(entity address.Address) (address.Address, *refusal.Error) {
	e, err := r.Engine.Read(entity)
	if err == nil && alive(&e, r.Now()) {
		return e.Runtime, nil
	} else if err != nil && !errors.Is(err, engine.ErrNotFound) {
		return address.Address{}, refusal.EngineFailed(err)
	}
	return address.Address{}, nil
}

// notify publishes to <entity>/registration if an entry became live, stopped being live, or moved to another runtime.
func (r *Registry) notify(bus engine.Bus, before, after *engine.Entry) {
	wasLive := before != nil && before.Live
	live := after != nil && after.Live
	if wasLive == live && (!live || before.Runtime == after.Runtime) {
		return
	}
	entity := cmp.Or(before, after).URL
	body := message.AppendString([]byte(`{"value":`), statusText(live))
	body = append(message.AppendString(append(body, `,"resource":`...), entity.String()), '}')
	to := entity.Join("registration")
	e := message.Envelope{
		ID: r.notificationID.Add(1), Type: message.Update, From: r.address.String(), To: to.String(), Body: body,
	}
	notice := e.Append(nil)
	if r.Mark != nil {
		notice = r.Mark(cmp.Or(after, before), notice)
	}
	if _, err := bus.Publish(to, notice); err != nil {
		r.Logger.Error("notification failed", "entity", entity.String(), "error", err)
	}
	// An owner that gives its name up may still be connected, so nothing else stops its peers from sending there.
	givenUp := wasLive && after != nil && !after.Live && !after.Absent
	if givenUp && r.TellPeers != nil {
		r.TellPeers(before.Runtime, e)
	}
}

const entryOverhead = 1024 // estimated bytes of an entry's structs and map slots

func entryCost(e *engine.Entry) int {
	if e == nil {
		return 0
	}
	return entryOverhead + len(e.URL.String()) + len(e.Runtime.String()) + len(e.User) + len(e.Party) + len(e.Extra)
}
