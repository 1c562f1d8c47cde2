package auth

// A RefusalObserver is an Observer that is also told why clients are refused or removed.
type RefusalObserver interface {
	// Refused reports that a client lacks a permission for a name.
	Refused(c Client, name, permission string)
	// Removed reports that the node has ended a connection, or the membership in a room if that is not empty.
	Removed(c Client, room, reason string)
}

// The permissions of a refusal, besides those of destinations.Use.
const (
	PermissionLogin    = "login"
	PermissionRegister = "register"
	PermissionMessage  = "message"
)

// The reasons for which a connection is removed.
const (
	RemovedLost = "lost" // the client has stopped answering
	RemovedSlow = "slow" // the client has not read what was sent to it
)

// ReportRefusal tells the observer that a client was refused whose Login is not at hand. a may be nil.
func ReportRefusal(a *Authenticator, c Client, name, permission string) {
	if a == nil {
		return
	}
	if o, ok := a.observer.(RefusalObserver); ok {
		o.Refused(c, name, permission)
	}
}

// ReportRefusal tells the observer that this client was refused.
func (l *Login) ReportRefusal(name, permission string) {
	ReportRefusal(l.auth, l.client(), name, permission)
}

// ReportRemoval tells the observer that this client was removed. l may be nil.
func (l *Login) ReportRemoval(room, reason string) {
	if l == nil {
		return
	}
	if o, ok := l.auth.observer.(RefusalObserver); ok {
		o.Removed(l.client(), room, reason)
	}
}
