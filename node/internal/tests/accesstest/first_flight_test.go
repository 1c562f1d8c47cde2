package accesstest

import (
	"errors"
	"fmt"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// A native client's first requests follow its login in the same flight. In these steps the node refuses that login.

// refusedToken returns a token with all rights that is forged or has expired.
func (r *run) refusedToken(u *user) string {
	all := fields{"pattern": "#", send: true, consume: true, manage: true, create: true}
	claims := jwt.MapClaims{"sub": u.name, "exp": time.Now().Add(time.Hour).Unix(), "rights": []fields{all}}
	key := secret
	if r.chance(50) {
		key += "-forged"
	} else {
		claims["exp"] = time.Now().Add(-time.Hour).Unix()
	}
	return must(jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(key)))
}

// tryWithoutLogin changes nothing in the model, so later steps find any effect of its requests.
func (r *run) tryWithoutLogin() {
	at := r.spell("native", r.target(), false)
	c, login := r.newConsumer(r.root, "native")
	login.Token = pick(r.generator, r.refusedToken(r.root), r.refusedToken(r.root), "")
	r.logf("consumer %d sends to, consumes and purges %s behind a refused login", c.number, at)
	client := testclient.ConnectNative(login)
	defer client.Drop()
	requests := []fields{{"do": "send", "at": at}, {"do": "consume", "at": at}, {"do": "purge", "at": at}}
	for _, err := range client.Try("behind a refused login", requests...) {
		if e, ok := errors.AsType[*host.Error](err); !ok || e.Code != host.Unauthorized || e.Maybe {
			panic(fmt.Sprintf("a request must be unauthorized without doubt, but ended with: %v", err))
		}
	}
	r.tally["behind a refused login"]++
}

// sendBehindStaleToken sends a message that must count once, and with the rights of the second token.
func (r *run) sendBehindStaleToken(u *user) {
	t := r.target()
	want := r.judge(u.rights, send, t)
	l, to := letter{id: fmt.Sprint("m", r.next()), to: t}, r.spellFor(u, "native", t)
	r.logf("%s sends %s to %s behind a stale token", u.name, l.id, to)
	login := r.login(u, nil)
	login.FirstToken = r.refusedToken(u) // a runtime belongs to the user of its first token
	client := testclient.ConnectNative(login)
	defer client.Close()
	if r.expect(want, client.Send(sending(to, l.id, false))) {
		r.deliver(l, false)
	}
	r.tally["behind a stale token"]++
}
