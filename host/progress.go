package host

import "sync"

// progress queues the provisional responses to a request, from the loop to the goroutine that waits in Ask.
type progress struct {
	mu      sync.Mutex
	answers []*Message
	ready   chan struct{} // signalled after each put
}

func newProgress() *progress { return &progress{ready: make(chan struct{}, 1)} }

func (p *progress) put(m *Message) {
	p.mu.Lock()
	p.answers = append(p.answers, m)
	p.mu.Unlock()
	select {
	case p.ready <- struct{}{}:
	default:
	}
}

// drain removes the queued responses and passes them to take, in order.
func (p *progress) drain(take func(*Message)) {
	p.mu.Lock()
	answers := p.answers
	p.answers = nil
	p.mu.Unlock()
	for _, m := range answers {
		take(m)
	}
}
