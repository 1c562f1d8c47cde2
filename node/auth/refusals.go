package auth

// ReportRefusal tells the observer that a client was refused whose Login is not at hand. a may be nil.
func (a *Authenticator) ReportRefusal(c Client, name, permission string) {
	if a != nil {
		a.observer.Refused(c, name, permission)
	}
}

// ReportRefusal tells the observer that this client was refused.
func (l *Login) ReportRefusal(name, permission string) {
	l.auth.ReportRefusal(l.client(), name, permission)
}

// ReportRefusedJoin is ReportRefusal for a join, which other permissions than the missing one would allow too.
func (l *Login) ReportRefusedJoin(topic, permission string) {
	l.auth.observer.RefusedJoin(l.client(), topic, permission)
}

// ReportRemoval tells the observer that this client was removed. l may be nil.
func (l *Login) ReportRemoval(room, reason string) {
	if l != nil {
		l.auth.observer.Removed(l.client(), room, reason)
	}
}
