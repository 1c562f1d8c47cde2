package inbound

import (
	"sync"

	"github.com/hyroute/hyroute/node/broker"
)

// pipelineWindow is how many messages of one connection may await confirmation.
const pipelineWindow = 1024

// A Pipeline lets a connection keep reading while its messages are forwarded to peer nodes. Only the connection's own
// goroutine calls its exported methods. The zero value is ready to use.
type Pipeline struct {
	window  chan struct{} // nil until the first Send
	pending sync.WaitGroup

	mu      sync.Mutex
	sends   []*pipelinedSend
	failure error
}

type pipelinedSend struct {
	confirm func(error) error
	done    bool
	result  error
}

// Send forwards a message, and blocks while pipelineWindow messages await confirmation. The confirm callbacks are
// called in the order of the sends, and must not block. If one returns an error, source is stopped with that error, and
// nothing more is sent or confirmed.
func (p *Pipeline) Send(b broker.Broker, source *Reader, m *broker.Message, confirm func(result error) error) error {
	if p.window == nil {
		p.window = make(chan struct{}, pipelineWindow)
	}
	p.window <- struct{}{}
	s := &pipelinedSend{confirm: confirm}
	p.mu.Lock()
	if err := p.failure; err != nil {
		p.mu.Unlock()
		return err
	}
	p.sends = append(p.sends, s)
	p.pending.Add(1)
	p.mu.Unlock()
	broker.Commit(b, broker.Batch{Sends: []*broker.Message{m}}, func(result error) { p.complete(source, s, result) })
	return nil
}

func (p *Pipeline) complete(source *Reader, s *pipelinedSend, result error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.done = true
	s.result = result
	for len(p.sends) > 0 && p.sends[0].done {
		if first := p.sends[0]; p.failure == nil {
			p.failure = first.confirm(first.result)
			if p.failure != nil {
				source.Stop(p.failure)
			}
		}
		p.sends[0] = nil
		p.sends = p.sends[1:]
		<-p.window
		p.pending.Done()
	}
}

// Wait returns when every send is complete, with the error that stopped the source, if any.
func (p *Pipeline) Wait() error {
	if p.window == nil {
		return nil
	}
	p.pending.Wait()
	return p.failure
}
