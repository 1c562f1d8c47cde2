package auth

import "encoding/json"

// A party is what the messaging rules ask about a client. Unlike a login, it can be kept after the client has left.
type party struct {
	Internal bool   `json:"internal,omitzero"`
	User     string `json:"user,omitzero"`
	Claims   object `json:"claims,omitzero"` // only those that the rules name
}

// Party describes the client for MayMessageParty, in one line. It returns "" if the node has no messaging rules.
func (l *Login) Party() string {
	m := l.auth.rules.Load().messaging
	if m == nil {
		return ""
	}
	a := l.grant.Load().attributes()
	p := party{Internal: l.internal, User: a.user, Claims: object{}}
	for _, rule := range m.rules {
		for _, claim := range rule.claims() {
			p.Claims[claim], _ = json.Marshal(a.values(claim)) // strings always have an encoding
		}
	}
	text, _ := json.Marshal(p)
	return string(text)
}

// MayMessageParty is MayMessage for a result of Party.
func (l *Login) MayMessageParty(text string) bool {
	var p party
	if json.Unmarshal([]byte(text), &p) != nil {
		return l.MayMessage(nil)
	}
	return l.mayMessageParty(p)
}

// MayWake reports whether the client may message the worker of a name, and so have the node start its object.
func (l *Login) MayWake(name string) bool {
	rules := l.auth.rules.Load()
	if rules.messaging == nil {
		return true
	}
	worker := rules.names.workers.Find(name)
	return worker == nil || l.mayMessageParty(party{User: worker.User})
}

func (l *Login) mayMessageParty(p party) bool {
	m := l.auth.rules.Load().messaging
	if m == nil || l.internal || p.Internal || p.User != "" && p.User == l.User().ID() {
		return true
	}
	other, _ := m.profile(attributes{p.User, p.Claims}) // the login has refused a token with too many combinations
	return m.profileOf(l.grant.Load()).meets(other)
}
