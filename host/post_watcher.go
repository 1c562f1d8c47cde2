package host

import "context"

// postWatcher holds a callback for a message's outcome, so that no goroutine has to wait for it. The callback
// must not block. It runs on the loop, or in the sender's goroutine if the message never reaches the loop.
type postWatcher struct {
	settled func(error)
	until   context.Context // optional: its end abandons the message
	stop    func() bool     // stops watching until; nil before the loop has the message
}

// watchSender has the message abandoned when its sender stops waiting. The loop calls it as it takes the message, so
// that the abandonment cannot overtake the message itself.
func (p *posted) watchSender(inbox *inbox) {
	if w := p.watcher; w != nil && w.until != nil {
		w.stop = context.AfterFunc(w.until, func() { inbox.put(abandoned{p}) })
	}
}
