package auth

// A refusalObserver is an Observer that is also told why clients are refused or removed.
type refusalObserver interface {
	// Refused reports that a client lacks a permission for a name.
	Refused(c Client, name, permission string)
	// Removed reports that the node has ended a connection, or the membership in a room if that is not empty.
	Removed(c Client, room, reason string)
}

// ReportRefusal tells the observer that a client was refused whose Login is not at hand. a may be nil.
func ReportRefusal(a *Authenticator, c Client, name, permission string) {
	if a == nil {
		return
	}
	if o, ok := a.observer.(refusalObserver); ok {
		o.Refused(c, name, permission)
	}
}

// ReportRefusal tells the observer that this client was refused.
func (l *Login) ReportRefusal(name, permission string) {
	ReportRefusal(l.auth, l.client(), name, permission)
}

// A joinObserver is a refusalObserver that tells a refused join from other refusals.
type joinObserver interface {
	RefusedJoin(c Client, topic, permission string)
}

// ReportRefusedJoin is ReportRefusal for a join, which other permissions than the missing one would allow too.
func (l *Login) ReportRefusedJoin(topic, permission string) {
	if o, ok := l.auth.observer.(joinObserver); ok {
		o.RefusedJoin(l.client(), topic, permission)
	} else {
		l.ReportRefusal(topic, permission)
	}
}

// ReportRemoval tells the observer that this client was removed. l may be nil.
func (l *Login) ReportRemoval(room, reason string) {
	if l == nil {
		return
	}
	if o, ok := l.auth.observer.(refusalObserver); ok {
		o.Removed(l.client(), room, reason)
	}
}
