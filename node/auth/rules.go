package auth

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// Defaults of the limits section.
const (
	defaultConnections   = 65536
	defaultSubscriptions = 16384
	defaultFailedLogins  = 10
	defaultPendingLogins = 256
)

// Rules are a validated configuration, ready for Authenticator.Apply.
type Rules struct {
	auth       destinations.Auth
	closed     bool // no runtime may open without a login
	restricted bool // queues and topics need a login
	limits     destinations.Limits
	users      map[string]*destinations.User
	holders    map[string]*destinations.User // by runtime id
	removed    map[string]time.Time          // users that a reload removed; their earlier tokens are refused
	logouts    *Logouts                      // of the Authenticator that has these rules
	names      *names
	syntax     address.Syntax
	verifier   *verifier // nil: tokens are refused
	grants     []claimGrant
	messaging  *messaging // nil: everyone may message everyone

	dummyHash string   // a hash to compare for unknown users, so that timing does not reveal who exists
	verified  sync.Map // user name to a digest of its passcode, so that reconnecting clients cost one bcrypt run
}

// NewRules validates the auth and limits sections, and reads the key files that they name.
func NewRules(domain string, c destinations.Config) (*Rules, error) {
	r := &Rules{auth: c.Auth, users: map[string]*destinations.User{}, holders: map[string]*destinations.User{}}
	r.closed = !c.AllowsAnonymous()
	r.restricted = c.HasLogins()
	if err := checkLimits(c.Limits); err != nil {
		return nil, err
	}
	r.limits = withDefaults(c.Limits)
	var err error
	if r.names, err = newNames(c); err != nil {
		return nil, err
	}
	if r.syntax, err = c.Syntax(); err != nil {
		return nil, err
	}
	for _, u := range c.Users {
		if err := u.NormalizeRights(r.syntax); err != nil {
			return nil, err
		}
		r.users[u.Name] = &u
		r.dummyHash = cmp.Or(r.dummyHash, u.Passcode)
		for _, id := range u.Keys {
			r.holders[id] = &u
		}
	}
	if r.grants, err = newClaimGrants(c.Auth, r.syntax); err != nil {
		return nil, err
	}
	if r.messaging, err = newMessaging(c.Auth); err != nil {
		return nil, err
	}
	if c.Auth.JWT != nil {
		if switchedOff(c.Auth.JWT.Claims.User) {
			return nil, errors.New("auth.jwt.claims.user: every token needs a user, so this claim cannot be switched off")
		}
		if age := c.Auth.JWT.MaxAge; age != 0 && age < time.Second {
			return nil, fmt.Errorf("auth.jwt.maxAge must be at least 1s, got %v", age)
		}
		keys, err := newKeySet(*c.Auth.JWT)
		if err != nil {
			return nil, err
		}
		r.verifier = &verifier{config: *c.Auth.JWT, domain: domain, keys: keys}
	}
	return r, nil
}

// Limits returns the limits section, with the defaults of the limits that this package enforces.
func (r *Rules) Limits() destinations.Limits { return r.limits }

// Warnings lists the parts of the key files that NewRules could not read. Each starts with the setting's key.
func (r *Rules) Warnings() []string {
	if r.verifier == nil {
		return nil
	}
	return r.verifier.keys.warnings()
}

func withDefaults(l destinations.Limits) destinations.Limits {
	l.Connections = cmp.Or(l.Connections, defaultConnections)
	l.FailedLogins = cmp.Or(l.FailedLogins, defaultFailedLogins)
	l.PendingLogins = cmp.Or(l.PendingLogins, defaultPendingLogins)
	l.PerConnection.Subscriptions = cmp.Or(l.PerConnection.Subscriptions, defaultSubscriptions)
	return l
}

func checkLimits(l destinations.Limits) error {
	if l.PerConnection.Connections != 0 {
		return errors.New("limits.perConnection has no key connections; use limits.perUser.connections")
	}
	values := map[string]int{
		"connections": l.Connections, "failedLogins": l.FailedLogins, "pendingLogins": l.PendingLogins,
	}
	for scope, q := range map[string]destinations.Quota{"perConnection.": l.PerConnection, "perUser.": l.PerUser} {
		values[scope+"connections"] = q.Connections
		values[scope+"subscriptions"] = q.Subscriptions
		values[scope+"messagesPerSecond"] = q.MessagesPerSecond
		values[scope+"bytesPerSecond"] = q.BytesPerSecond
	}
	for name, value := range values {
		if value < 0 {
			return fmt.Errorf("limits.%s must be positive, got %d", name, value)
		}
	}
	return nil
}

// noteRemovals records the users that were in earlier rules and are missing from these.
func (r *Rules) noteRemovals(old *Rules) {
	r.removed = map[string]time.Time{}
	maps.Copy(r.removed, old.removed)
	for name := range old.users {
		r.removed[name] = time.Now()
	}
	for name := range r.users {
		delete(r.removed, name)
	}
}

// A proof holds the credentials that a client presented. It is kept so that new rules can be applied to a live login.
type proof struct {
	token      string
	signer     string // from a permit, whose token has no signature: the fingerprint of the key that signed it
	runtime    string // the id of a runtime, which the node has checked against its key
	object     string // the name under which the node dialled a worker's object
	user, hash string // a configured user, and the hash that its passcode matched
}

// A grant holds the user and permissions that a proof yields under the current rules.
type grant struct {
	proof   proof
	user    *destinations.User // nil: anonymous
	expires time.Time          // zero: never
	names   []string           // names that auth.grants adds to those of the user
	ignored error              // why a claim of the token was not read
	signer  string             // the fingerprint of the key that signed the token
	profile atomic.Pointer[profile]
	permit  atomic.Pointer[string] // see Login.Permit
}

func (r *Rules) evaluate(p proof) (*grant, error) {
	g := &grant{proof: p}
	switch {
	case p.object != "":
		worker := r.names.workers.Find(p.object)
		if worker == nil {
			return nil, ErrRevoked
		}
		g.user = r.users[worker.User]
	case p.token != "":
		if err := r.evaluateToken(g); err != nil {
			return nil, err
		}
	case p.user != "":
		g.user = r.users[p.user]
		if g.user == nil || g.user.Passcode != p.hash {
			return nil, ErrRevoked
		}
	case p.runtime != "":
		g.user = r.holders[p.runtime]
		if g.user == nil && r.closed {
			return nil, ErrLoginRequired
		}
	case r.restricted:
		return nil, errPasscode
	}
	if r.bans(g.user) {
		return nil, refusedUser(g.user.Name, ErrRevoked)
	}
	return g, nil
}

func (r *Rules) bans(u *destinations.User) bool {
	return u != nil && slices.Contains(r.auth.RevokedUsers, u.Name)
}

// evaluateToken fills in a grant whose proof is a token.
func (r *Rules) evaluateToken(g *grant) error {
	if r.verifier == nil {
		return invalidToken("this node is not configured for tokens (auth.jwt)")
	}
	t, err := r.verifier.verify(g.proof)
	if err != nil {
		return err
	}
	return refusedUser(t.User, r.applyClaims(g, t))
}

// applyClaims fills in a grant from the claims of a valid token.
func (r *Rules) applyClaims(g *grant, t *verifiedToken) error {
	if at, removed := r.removed[t.User]; removed && (t.issued == nil || !t.issued.After(at)) {
		return ErrRevoked
	}
	if r.logouts != nil {
		if err := r.logouts.check(t.User, t.issued); err != nil {
			return err
		}
	}
	g.user = &destinations.User{Name: t.User, Names: t.Names, Rights: t.Rights, FromToken: true, Info: t.info}
	g.expires = t.Expires
	g.ignored = t.ignored
	g.signer = t.signer
	if err := g.user.NormalizeRights(r.syntax); err != nil {
		return invalidToken("rights: " + err.Error())
	}
	if configured := r.users[t.User]; configured != nil {
		g.user.Limits = configured.Limits
		if t.Rights == nil {
			g.user.Rights = slices.Clone(configured.Rights)
		}
	}
	a := attributes{t.User, t.claims}
	for i := range r.grants {
		if err := r.grants[i].addTo(g, a); err != nil {
			return invalidToken(err.Error())
		}
	}
	if r.messaging != nil {
		p, err := r.messaging.profile(a)
		if err != nil {
			return invalidToken(err.Error())
		}
		g.profile.Store(p)
	}
	return nil
}

func (r *Rules) checkPasscode(name, passcode string) (proof, error) {
	user := r.users[name]
	if user == nil || user.Passcode == "" {
		_ = bcrypt.CompareHashAndPassword([]byte(r.dummyHash), []byte(passcode))
		return proof{}, errPasscode
	}
	digest := sha256.Sum256([]byte(user.Passcode + passcode))
	if known, ok := r.verified.Load(name); !ok || subtle.ConstantTimeCompare(known.([]byte), digest[:]) != 1 {
		if bcrypt.CompareHashAndPassword([]byte(user.Passcode), []byte(passcode)) != nil {
			return proof{}, errPasscode
		}
		r.verified.Store(user.Name, digest[:])
	}
	return proof{user: user.Name, hash: user.Passcode}, nil
}
