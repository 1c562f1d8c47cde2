package registry

import (
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
)

// Protected reports whether a name is reserved for a user or for the node, even while nobody has registered it.
func (r *Registry) Protected(entity address.Address) bool {
	return entity.Domain() == r.Domain && !r.Auth.IsPublic(entity.ID())
}

// mayOwn returns an error unless a runtime may register the name entity under its login.
func (r *Registry) mayOwn(runtime address.Address, login *auth.Login, entity address.Address) *refusal.Error {
	if id := entity.ID(); address.IsRuntimeID(id) {
		if id != runtime.ID() {
			return refusal.New(403, entity.String()+": this address belongs to another runtime")
		}
		return nil
	}
	if holder := r.AllocatedTo(entity); !holder.IsZero() {
		if holder != runtime {
			return refusal.New(403, entity.String()+": allocated for another runtime")
		}
		return nil
	}
	if err := login.MayRegister(entity.ID()); err != nil {
		return &refusal.Error{Code: 403, Name: "name-forbidden", Desc: err.Error()}
	}
	return nil
}

// mayLabel returns an error unless a client may name user as the user of a registry entry.
func (r *Registry) mayLabel(login *auth.Login, user string) *refusal.Error {
	if user == "" || login.MayActAs(user, r.Domain) {
		return nil
	}
	return &refusal.Error{
		Code: 403, Name: "name-forbidden", Desc: "body.value.user: the client is not logged in as this user",
	}
}

// abandonedBy returns the runtime that holds the name entity for the same user but has lost its socket, or zero. This
// lets a page that reloads with a new key take over its name immediately, and likewise a queue owner after the node's
// key has changed.
func (r *Registry) abandonedBy(entity address.Address, login *auth.Login) address.Address {
	holder, _ := r.Registered(entity)
	if login.Internal() && !r.Connected(holder) {
		return holder
	}
	if user := login.User().ID(); user != "" && r.Abandoned(holder, user) {
		return holder
	}
	return address.Address{}
}

// Review removes the entries of a runtime that its login does not permit, and updates the party of the others.
func (r *Registry) Review(runtime address.Address, login *auth.Login) {
	found, err := r.Engine.Find(engine.Query{Runtime: runtime})
	if err != nil {
		r.Logger.Error("engine failed", "runtime", runtime.String(), "error", err)
	}
	party := login.Party()
	for _, e := range found {
		if r.mayOwn(runtime, login, e.URL) == nil && r.mayLabel(login, e.User) == nil {
			r.setParty(&e, party)
			continue
		}
		removeErr := r.changeOwn(runtime, e.URL, func(*engine.Entry) (*engine.Entry, error) { return nil, nil })
		if removeErr == nil {
			r.Logger.Info("removed a name that its runtime may no longer use", "name", e.URL.String())
		}
	}
}

func (r *Registry) setParty(e *engine.Entry, party string) {
	if e.Party == party {
		return
	}
	r.logFailed(e.URL, r.change(e.URL, 0, func(current *engine.Entry) (*engine.Entry, error) {
		if current == nil || current.Runtime != e.Runtime {
			return current, nil
		}
		next := *current
		next.Party = party
		return &next, nil
	}))
}

// Owner returns the runtime that owns the name entity: the runtime that it is allocated to, else the runtime of its
// live entry, else the runtime whose ID the name contains. Owner returns zero if the name has no owner.
func (r *Registry) Owner(entity address.Address) (address.Address, *refusal.Error) {
	if holder := r.AllocatedTo(entity); !holder.IsZero() {
		return holder, nil
	}
	owner, refused := r.Registered(entity)
	if refused == nil && owner.IsZero() && address.IsRuntimeID(entity.ID()) {
		if named, err := address.Parse("runtime://" + entity.Domain() + "/" + entity.ID()); err == nil {
			owner = named
		}
	}
	return owner, refused
}
