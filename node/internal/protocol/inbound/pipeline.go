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
	s, err := p.add(confirm)
	if err == nil {
		b.Commit(broker.Batch{Sends: []*broker.Message{m}}, func(result error) { p.complete(source, s, result) })
	}
	return err
}

// Confirm is Send for a message that is already delivered, and whose confirmation must not overtake earlier ones.
func (p *Pipeline) Confirm(source *Reader, confirm func(result error) error) error {
	s, err := p.add(confirm)
	if err == nil {
		p.complete(source, s, nil)
	}
	return err
}

// Busy reports whether a message awaits confirmation.
func (p *Pipeline) Busy() bool { return len(p.window) > 0 }

func (p *Pipeline) add(confirm func(error) error) (*pipelinedSend, error) {
	if p.window == nil {
		p.window = make(chan struct{}, pipelineWindow)
	}
	p.window <- struct{}{}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failure != nil {
		<-p.window
		return nil, p.failure
	}
	s := &pipelinedSend{confirm: confirm}
	p.sends = append(p.sends, s)
	p.pending.Add(1)
	return s, nil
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
