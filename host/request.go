package host

import (
	"context"

	"github.com/hyroute/hyroute/runtime/message"
)

// PostRequest sends a request and does not wait, so that many can be in flight in the order of the calls.
// Sent.Response gives the result. Use Ask for a request with Draft.Progress.
func (r *Runtime) PostRequest(d Draft) *Sent {
	within := d.AnswerWithin
	if within <= 0 {
		within = defaultAnswerTimeout
	}
	return r.post(d, func(c *message.Content, p *posted) {
		c.Request = true
		c.ID = r.lastID.Add(1)
		p.request = c.ID
		p.event.Answer = milliseconds(within)
	})
}

// Response waits for the response to a PostRequest, and returns what Ask would.
func (s *Sent) Response(ctx context.Context) (*Message, error) {
	if _, err := s.Wait(ctx); err != nil {
		return nil, err
	}
	return s.answer, nil
}
