package httpapi

import (
	"io"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// bodyStep is how much of a body must arrive in each BodyTimeout. The slowest link needs a fifth of that time.
	bodyStep = 16 << 10
	// answerStep is how much of a large answer must leave in each writeTimeout.
	answerStep = 64 << 10
)

// A slidingBody restarts the timeouts of a request whenever another bodyStep has arrived.
type slidingBody struct {
	io.ReadCloser
	writeTimeout time.Duration // the server's, which began with the request; 0 for none

	mu        sync.Mutex               // a forwarded body may still be read while the handler drains it or returns
	control   *http.ResponseController // nil once the handler answers
	unrenewed int                      // bytes since the last restart
}

// slideBodyTimeout lets a large body take as long as it keeps arriving. The handler must call end before it answers.
func slideBodyTimeout(w http.ResponseWriter, r *http.Request) (request *http.Request, end func()) {
	if r.ContentLength >= 0 && r.ContentLength <= bodyStep {
		return r, func() {}
	}
	body := &slidingBody{ReadCloser: r.Body, control: http.NewResponseController(w)}
	if server, _ := r.Context().Value(http.ServerContextKey).(*http.Server); server != nil {
		body.writeTimeout = server.WriteTimeout
	}
	request = r.WithContext(r.Context()) // a copy, because the server inspects the type of its own request's body
	request.Body = body
	return request, body.end
}

func (b *slidingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	// After the end of the body, a read deadline would cancel the request.
	if err == nil {
		b.count(n)
	}
	return n, err
}

// count adds n bytes that have arrived, and restarts the timeouts if they complete a step.
func (b *slidingBody) count(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unrenewed += n
	if b.control == nil || b.unrenewed < bodyStep {
		return
	}
	b.unrenewed = 0
	// An embedder's ResponseWriter may have no deadlines.
	_ = b.control.SetReadDeadline(time.Now().Add(BodyTimeout))
	if b.writeTimeout > 0 {
		_ = b.control.SetWriteDeadline(time.Now().Add(b.writeTimeout))
	}
}

func (b *slidingBody) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.control = nil
}

// writeInSteps writes a large answer, with a timeout for each answerStep. It stops if the caller has left.
func writeInSteps(w http.ResponseWriter, body []byte) {
	control := http.NewResponseController(w)
	for part := range slices.Chunk(body, answerStep) {
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
		if _, err := w.Write(part); err != nil {
			return
		}
	}
}
