package rooms

import (
	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/delivery"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/auth"
)

// An outcome is the result of serving a packet or a request.
type outcome struct {
	answer roomwire.Answer
	err    error
	stays  bool // the sender is still a member, so its next frame can acknowledge the reply
}

// handle receives the messages to the service's address.
func (s *Service) handle(m *host.Message) {
	if !m.WantsReply() {
		return
	}
	if m.IsBytes() {
		s.handlePacket(m)
		return
	}
	provenJoin := s.handleRequest(m)
	if provenJoin != nil {
		s.handleRequest(provenJoin)
	}
}

func (s *Service) handlePacket(m *host.Message) {
	o := s.withFeeder(m.From, func() (roomwire.Answer, error) {
		last, err := s.publish(m.From, m.Bytes())
		return roomwire.Answer{Last: last}, err
	})
	o.reply(m)
}

// handleRequest answers, holds or forwards a request. After a proof, it returns the join that waited for it, if any.
func (s *Service) handleRequest(m *host.Message) (provenJoin *host.Message) {
	s.gate.proofs.refuseHeld(m.From) // a later request, such as a leave, must not overtake a join
	q, err := readRequest(m)
	if err != nil {
		refuse(m, err)
		return nil
	}
	o := s.withFeeder(m.From, func() (roomwire.Answer, error) { return s.serve(m.From, q) })
	switch {
	case o.err == errNoProof && q.Proof == "" && !s.needsTicket:
		s.gate.proofs.hold(m, q.Address)
	case o.err == nil && o.answer.Service != "" && q.Do == roomwire.Join && q.Forward:
		s.coordinator.forwardJoin(m, q.Room, o.answer)
	default:
		o.reply(m)
	}
	if o.err != nil || q.Do != roomwire.Prove {
		return nil
	}
	return s.gate.proofs.release(q.ID, m.From)
}

// withFeeder runs serve through feeder.Serve. The outcome is auth.ErrDraining if the service is closed.
func (s *Service) withFeeder(from string, serve func() (roomwire.Answer, error)) outcome {
	o := outcome{err: auth.ErrDraining}
	s.feeder.Serve(func() {
		o.answer, o.err = serve()
		o.stays = s.members[from] != nil
	})
	return o
}

func (o outcome) reply(to *host.Message) {
	if o.err != nil {
		refuse(to, o.err)
		return
	}
	to.ReplyDraft(200, host.Draft{Value: o.answer, Internal: delivery.Options{Lazy: o.stays, Sliding: true}})
}
