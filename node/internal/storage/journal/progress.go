package journal

import "sync"

// progress counts the stored records, and notifies the callers that wait for one.
type progress struct {
	mu        sync.Mutex
	changed   sync.Cond
	stored    uint64
	err       error
	callbacks []callback
	calling   bool
}

type callback struct {
	record uint64
	done   func(error)
}

func (p *progress) advance() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stored++
	p.changed.Broadcast()
}

func (p *progress) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = err
	p.changed.Broadcast()
}

func (p *progress) wait(record uint64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.stored < record && p.err == nil {
		p.changed.Wait()
	}
	return p.err
}

func (p *progress) notify(record uint64, done func(error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.callbacks = append(p.callbacks, callback{record, done})
	if !p.calling {
		p.calling = true
		go p.call()
	}
}

func (p *progress) call() {
	for batch := p.take(); len(batch) > 0; batch = p.take() {
		for _, c := range batch {
			c.done(p.wait(c.record))
		}
	}
}

func (p *progress) take() (batch []callback) {
	p.mu.Lock()
	defer p.mu.Unlock()
	batch = p.callbacks
	p.callbacks = nil
	p.calling = len(batch) > 0
	return batch
}
