package overloadtest

import (
	"net"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/memnet"
)

// Work is counted in bytes that pass the node's own runtime.
const (
	loginWork = 500
	readSize  = 512
)

// A processor limits the node's speed. The logins and the node's own runtime share it, in the order of their calls.
//
// A pause stops all the node's input and output. Its timers still run, which is harsher than a stopped process.
type processor struct {
	speed int // bytes per second

	mu          sync.Mutex
	busyUntil   time.Time
	pausedUntil time.Time
}

// charge adds work, and returns when that will be done.
func (p *processor) charge(bytes int) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	backlog := max(time.Until(p.busyUntil), time.Until(p.pausedUntil), 0)
	p.busyUntil = time.Now().Add(backlog + time.Duration(bytes)*time.Second/time.Duration(p.speed))
	return p.busyUntil
}

func (p *processor) work(bytes int) {
	time.Sleep(time.Until(p.charge(bytes)))
	p.awaitRunning()
}

func (p *processor) pause(length time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pausedUntil = time.Now().Add(length)
}

func (p *processor) awaitRunning() {
	p.mu.Lock()
	end := p.pausedUntil
	p.mu.Unlock()
	time.Sleep(time.Until(end))
}

func (p *processor) wrapPipe(pipe *memnet.Conn) net.Conn { return slowPipe{pipe, p} }

// A slowPipe connects the node's own runtime. A write delays the next read and not its caller, which may hold a mutex:
// a goroutine that waits for one stops the virtual clock.
type slowPipe struct {
	*memnet.Conn
	processor *processor
}

func (s slowPipe) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b[:min(len(b), readSize)])
	if err == nil {
		s.processor.work(n)
	}
	return n, err
}

func (s slowPipe) Write(b []byte) (int, error) {
	s.processor.charge(len(b))
	return s.Conn.Write(b)
}

func (s slowPipe) TryWrite(b []byte) int {
	n := s.Conn.TryWrite(b)
	s.processor.charge(n)
	return n
}
