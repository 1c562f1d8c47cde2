package amqp

import (
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

// A pendingConsumer is the role of a consumer link whose attach waits for a peer node.
type pendingConsumer struct {
	link     *consumerLink
	answer   codec.Attach
	lastFlow codec.Flow // the client's flow frames so far, merged
}

// attachAtPeer starts a link's consumer on a peer node, and answers the attach when the peer has answered.
func attachAtPeer(l *consumerLink, answer *codec.Attach) error {
	p := &pendingConsumer{link: l}
	if err := codec.Decode(codec.Encode(answer), &p.answer); err != nil { // answer points into the input buffer
		return err
	}
	l.role = p
	l.connection.peers.add([]string{l.source.from.Host}, l.cost, p.start)
	return nil
}

func (p *pendingConsumer) start(err error) {
	l := p.link
	peers := &l.connection.peers
	var consumer broker.Consumer
	if err == nil && l.role != nil {
		peers.unlocked(func() { consumer, err = l.source.consume(l) })
	}
	if err == nil {
		err = l.check()
	}
	if err == nil && l.role != nil {
		l.role = l
		l.consumer = consumer
		l.session.send(&p.answer)
		l.flow(p.lastFlow)
		return
	}
	if l.role != nil {
		l.fail(err)
	}
	if consumer != nil {
		peers.unlocked(consumer.Close)
	}
}

func (p *pendingConsumer) flow(f codec.Flow) {
	if asksForTransaction(f) {
		p.link.fail(errTransactionalAcquisition)
		return
	}
	if f.LinkCredit.Set {
		p.lastFlow.LinkCredit = f.LinkCredit
		p.lastFlow.DeliveryCount = f.DeliveryCount
	}
	p.lastFlow.Drain = f.Drain
	p.lastFlow.Echo = p.lastFlow.Echo || f.Echo
}

// stop answers the attach without a terminus, because the answer must precede the link's end.
func (p *pendingConsumer) stop(bool) {
	p.answer.Source = codec.Value{}
	p.answer.Target = codec.Value{}
	p.link.session.send(&p.answer)
}
