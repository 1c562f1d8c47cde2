package mqtt

import (
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// will is the message to publish for a client that disconnects abnormally. Exactly one of publish and discard must be
// called; both accept a nil will.
type will struct {
	server *Server
	login  principal
	name   sessionKey
	entry  *journal.Entry
	packet *packets.Packet // a PUBLISH
	size   int             // reserved from the budget
}

// smallWill is the size up to which a will is exempt from the storage quota and may use the disk's reserve. Neither a
// full disk nor a used-up quota then keeps its client from connecting to consume.
const smallWill = 1 << 10

// newWill admits the will of a CONNECT. A durable node stores it, and publishes it after a crash.
func newWill(s *Server, login *auth.Login, name sessionKey, p *packets.Packet) (*will, error) {
	x := &p.Connect
	if err := readUserProperties(x.WillProperties.User, &broker.Message{}); err != nil {
		return nil, err
	}
	if _, err := replyTo(&x.WillProperties, s.Resolver, login.User()); err != nil {
		return nil, err
	}
	w := &will{server: s, login: login, name: name, size: decodedSize(p), packet: &packets.Packet{
		FixedHeader: packets.FixedHeader{Qos: x.WillQos, Retain: x.WillRetain, Remaining: p.FixedHeader.Remaining},
		TopicName:   x.WillTopic, Payload: x.WillPayload, Properties: x.WillProperties,
	}}
	if err := s.Budget.Reserve(budget.Buffers, w.size, 0); err != nil {
		return nil, err
	}
	admission := s.Broker.Local().Admission()
	request := journal.Request{QuotaKey: w.quotaKey(), Quota: w.quotaSize(), Reserve: w.quotaSize() == 0}
	stored := &storedWill{name, storedLogin{user: login.User(), expires: login.Expires()}, w.packet}
	if admission.Journal() != nil {
		stored.login.claims = login.Claims()
		request.Disk = entrySize + len(stored.AppendTo(nil))
	}
	ticket, err := admission.Admit(request)
	if err != nil {
		s.Budget.Release(budget.Buffers, w.size)
		return nil, err
	}
	admission.Quotas.Charge(w.quotaKey(), w.quotaSize(), nil)
	w.entry = ticket.AddValue(journal.MQTTWill, stored)
	return w, nil
}

func (w *will) quotaKey() journal.QuotaKey { return journal.QuotaKey{User: w.name.user} }

// quotaSize returns the bytes that the will counts against its user's storage quota.
func (w *will) quotaSize() int {
	p := w.packet
	x := &w.packet.Properties
	size := len(p.TopicName) + len(p.Payload) + len(x.ContentType) + len(x.ResponseTopic) + len(x.CorrelationData)
	for _, u := range x.User {
		size += 2 + len(u.Key) + len(u.Val)
	}
	if size <= smallWill {
		return 0
	}
	return size
}

// release returns the will's memory to the budget and its size to the storage quota.
func (w *will) release() {
	w.server.Budget.Release(budget.Buffers, w.size)
	w.server.Broker.Local().Admission().Quotas.Charge(w.quotaKey(), -w.quotaSize(), nil)
}

func (w *will) delay() time.Duration {
	if w == nil {
		return 0
	}
	return time.Duration(w.packet.Properties.WillDelayInterval) * time.Second
}

// publish sends the will with its user's current permissions. The message's expiry interval starts at this call.
func (w *will) publish() {
	if w == nil {
		return
	}
	j := w.server.Broker.Local().Journal()
	w.release()
	if j.Err() != nil {
		return // the will stays stored, and the next node to open the journal publishes it
	}
	defer j.Delete(w.entry)
	p := publisher{server: w.server}
	resolver := w.server.Resolver
	defer p.clear()
	if w.entry != nil { // a crash must not publish it twice
		p.record = func() *journal.Entry {
			j.Delete(w.entry)
			return nil
		}
	}
	user, err := w.login.Reevaluate()
	if err == nil {
		user, err = resolver.Current(user)
	}
	var m *broker.Message
	if err == nil {
		m, err = newMessage(w.packet, w.name.origin(), resolver, user)
	}
	if err == nil {
		m.LastWill = true
		err = p.send(w.packet.TopicName, m, user)
	}
	if err != nil {
		w.refused()
	}
}

func (w *will) refused() { w.server.drop(drops.Refused, w.packet.TopicName) }

func (w *will) discard() {
	if w != nil {
		w.server.Broker.Local().Journal().Delete(w.entry)
		w.release()
	}
}
