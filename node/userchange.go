package node

import (
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/runtime/frame"
)

// userChangeStep is the time that services have to end a former user's state, and then the time that they have to give
// up their messages.
const userChangeStep = 500 * time.Millisecond

// separateUsers keeps the messages for a runtime's former user from its new one. Such messages wait in the sessions of
// their senders, which would send them again. So the senders are told to give them up, and no frame reaches the runtime
// until they have had the time for that.
//
// The node's services are told once more, because they may post until they have learnt of the change. They get no
// frames from the runtime meanwhile, or they would give up their answers too. Each node of a cluster does this for its
// own clients. mu is held.
func (t *routeTable) separateUsers(r *route, former *auth.Login) {
	if former.User() == nil { // a guest that logs in stays the receiver that its peers meant
		return
	}
	r.userChanges.Add(1)
	for c := range r.named {
		r.abandonMessagesOf(c)
	}
	t.node.tasks.after(userChangeStep, func() { t.remindServices(r) })
	t.node.tasks.after(2*userChangeStep, func() { t.endUserChange(r) })
}

func (t *routeTable) remindServices(r *route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range r.named {
		if c.internal.Load() {
			r.abandonMessagesOf(c)
		}
	}
}

func (t *routeTable) endUserChange(r *route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	left := r.userChanges.Add(-1)
	if left == 0 && r.connected() {
		r.notify(frame.NoticeFull)
	}
}

// abandonMessagesOf makes a sender fail its pending messages to the runtime. That also makes it forget that the runtime
// may have restarted, so the second NOTICE says that again. routeTable.mu is held.
func (r *route) abandonMessagesOf(sender *client) {
	sender.out.notice(r, r.named[sender], frame.NoticeForbidden, nil)
	sender.out.notice(r, r.named[sender], frame.NoticeNoRuntime, nil)
}

// changesUser reports whether frames and feeds are held back for separateUsers.
func (r *route) changesUser() bool { return r.userChanges.Load() > 0 }
