package mqtt

import (
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// A principal supplies the permissions for a will. It is either a live login or a storedLogin.
type principal interface {
	// Reevaluate returns the user with its current permissions, or an error if the login is no longer valid.
	Reevaluate() (*destinations.User, error)
}

type storedLogin struct {
	auth    *auth.Authenticator // set for a restored will; may be nil
	user    *destinations.User
	expires time.Time
	claims  []byte // the token's claims; empty in entries that store only the derived permissions
}

func (l storedLogin) Reevaluate() (*destinations.User, error) {
	switch {
	case !l.expires.IsZero() && !time.Now().Before(l.expires):
		return nil, auth.ErrExpired
	case len(l.claims) > 0 && l.auth != nil:
		return l.auth.UserOfClaims(l.claims)
	}
	return l.user, nil
}

// A storedWill is a will with the login as it was at CONNECT.
type storedWill struct {
	name   sessionKey
	login  storedLogin
	packet *packets.Packet
}

// AppendTo implements journal.Value.
func (w *storedWill) AppendTo(b []byte) []byte {
	p := w.packet
	x := &w.packet.Properties
	user := w.login.user
	var rights []destinations.Right // stored only for a token; other users' permissions are in the configuration
	token := user != nil && user.FromToken
	if token {
		rights = user.Rights
	}
	e := journal.Encoder(b).Strings(w.name.user, w.name.client, p.TopicName, x.ContentType, x.ResponseTopic)
	e = e.Bytes(p.Payload).Bytes(x.CorrelationData).Flags(p.FixedHeader.Retain, user != nil, token)
	e = e.Uint(uint64(p.FixedHeader.Qos)).Uint(uint64(x.PayloadFormat))
	e = e.Uint(uint64(x.MessageExpiryInterval)).Uint(uint64(x.WillDelayInterval)).Uint(uint64(len(x.User)))
	for _, u := range x.User {
		e = e.Strings(u.Key, u.Val)
	}
	e = e.Time(w.login.expires).Uint(uint64(len(rights)))
	for _, r := range rights {
		e = e.Strings(r.Pattern, r.Type).Flags(r.Send, r.CreateAddress)
	}
	if token {
		e = e.Bytes(w.login.claims)
	}
	return e
}

func decodeWill(s *Server, e *journal.Entry, d *journal.Decoder) *will {
	p := &packets.Packet{}
	user := &destinations.User{}
	named := false
	w := &will{server: s, packet: p, entry: e}
	x := &p.Properties
	d.Strings(&w.name.user, &w.name.client, &p.TopicName, &x.ContentType, &x.ResponseTopic)
	p.Payload = d.Bytes()
	x.CorrelationData = d.Bytes()
	p.FixedHeader.Remaining = len(e.Data())
	d.Flags(&p.FixedHeader.Retain, &named, &user.FromToken)
	p.FixedHeader.Qos = byte(d.Uint())
	x.PayloadFormat = byte(d.Uint())
	x.MessageExpiryInterval = uint32(d.Uint())
	x.WillDelayInterval = uint32(d.Uint())
	x.User = make([]packets.UserProperty, d.Count())
	for i := range x.User {
		d.Strings(&x.User[i].Key, &x.User[i].Val)
	}
	login := storedLogin{auth: s.Auth, expires: d.Time()}
	user.Name = w.name.user
	user.Rights = make([]destinations.Right, d.Count())
	for i := range user.Rights {
		r := &user.Rights[i]
		d.Strings(&r.Pattern, &r.Type)
		d.Flags(&r.Send, &r.CreateAddress)
	}
	if d.More() {
		login.claims = d.Bytes()
	}
	if named {
		login.user = user
	}
	w.login = login
	w.size = decodedSize(p)
	s.Budget.Charge(budget.Buffers, w.size)
	s.Broker.Local().Admission().Quotas.Charge(w.quotaKey(), w.quotaSize(), nil)
	return w
}

// publishRestored publishes a restored will synchronously, before its client can reconnect. A will for a peer node is
// published in the background, so that startup does not wait for the peer.
func (w *will) publishRestored() {
	if w == nil {
		return
	}
	if to, _ := w.server.Resolver.Read(destinations.MQTT, w.packet.TopicName); to.Host != "" {
		go w.publish()
	} else {
		w.publish()
	}
}
