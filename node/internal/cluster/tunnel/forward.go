package tunnel

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/writer"
)

const (
	writeTimeout  = 30 * time.Second
	lingerTimeout = 500 * time.Millisecond
	idleBuffer    = 1 << 10
)

// Dial starts a link to the listener on a subject. It ends with ctx, or when the listener is silent for the timeout.
func Dial(ctx context.Context, nc *natsconn.Conn, subject string, timeout time.Duration) (*Link, error) {
	l := newLink(ctx, nc, subject+"."+rand.Text(), subject, timeout)
	subscription, err := subscribe(nc.NATS, l.own, l.receive)
	if err != nil {
		l.Close()
		return nil, err
	}
	context.AfterFunc(l.ctx, func() { _ = subscription.Unsubscribe() })
	return l, nil
}

// Forward relays between a client and the listener until either side ends, and then closes the client. A WebSocket
// message that arrives in parts is charged to the memory budget until it is complete.
func (l *Link) Forward(protocol string, client net.Conn, memory *budget.Budget) {
	defer client.Close()
	s := newStream(l, l.lastStream.Add(1))
	defer s.close()
	framed, isFramed := client.(writer.Framed)
	opening, _ := json.Marshal(request{protocol, client.RemoteAddr().String(), isFramed})
	l.send(kindOpen, s.id, opening)
	uploaded := make(chan struct{})
	go func() {
		defer close(uploaded)
		upload(client, s)
	}()
	if isFramed {
		downloadMessages(framed, s, memory)
	} else {
		download(client, s)
	}
	// Wait briefly for the upload. Closing a socket with unread input resets it, and the client would miss the last
	// frame. Also, the last input of a client that has left must still be forwarded.
	halfClosed := false
	if half, ok := client.(interface{ CloseWrite() error }); ok {
		halfClosed = half.CloseWrite() == nil
	}
	if halfClosed || s.ctx.Err() == nil {
		select {
		case <-uploaded:
		case <-time.After(lingerTimeout):
		}
	}
}

func upload(client net.Conn, s *stream) {
	defer s.link.send(kindEOF, s.id, nil)
	for buffer := make([]byte, idleBuffer); ; {
		n, err := client.Read(buffer)
		_, _ = s.write(buffer[:n], kindPart, func() time.Duration { return forever }) // discarded after a close
		if err != nil {
			return
		}
		if n == len(buffer) && n < maxChunk {
			buffer = make([]byte, 2*n)
		}
	}
}

func download(client net.Conn, s *stream) {
	for b, ok := s.read(); ok; b, ok = s.read() {
		_ = client.SetWriteDeadline(time.Now().Add(writeTimeout)) // on a closed connection the write fails too
		if _, err := client.Write(b.bytes); err != nil {
			return
		}
	}
}

func downloadMessages(client writer.Framed, s *stream, memory *budget.Budget) {
	var partial []byte
	defer func() { memory.Release(budget.Buffers, len(partial)) }()
	for b, ok := s.read(); ok; b, ok = s.read() {
		if len(b.ends) > 0 {
			end := b.ends[len(b.ends)-1]
			whole := b.bytes[:end]
			if len(partial) > 0 {
				whole = append(partial, whole...)
				for i := range b.ends {
					b.ends[i] += len(partial)
				}
			}
			if client.WriteEach(whole, b.ends, writeTimeout) != nil {
				return
			}
			memory.Release(budget.Buffers, len(partial))
			partial = nil
			b.bytes = b.bytes[end:]
		}
		if memory.Reserve(budget.Buffers, len(b.bytes), len(partial)) != nil {
			return
		}
		partial = append(partial, b.bytes...)
	}
}
