package rooms

// An Observer is notified of the memberships of one Service. Its methods run under the service's lock, and must not
// block.
type Observer interface {
	// Member reports the start or the end of a membership.
	Member(room, id, address, user string, present bool)
	// Stopping is called before the service ends memberships that the clients will resume, on another node or after a
	// restart.
	Stopping()
}

type noObserver struct{}

func (noObserver) Member(_, _, _, _ string, _ bool) {}
func (noObserver) Stopping()                        {}

func (m *member) report(present bool) {
	m.room.service.options.Observer.Member(m.room.name, m.id, m.address, m.user, present)
}
