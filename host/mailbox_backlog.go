package host

import "slices"

// This file has what a mailbox does when its messages wait: it names the calls that hold them up, and passes over the
// senders that are too slow for their answers.

// heldUp reports whether some message waits for a busy worker. The caller holds mu.
func (mb *mailbox) heldUp() bool {
	queued := len(mb.queue) - mb.popped
	behind := mb.count - queued - mb.passedOver
	return mb.busy > 0 && (behind > 0 || queued > max(len(mb.workers)-mb.busy, 0))
}

// keepsOthersWaiting reports whether a message could begin if the listener call of this sender returned.
func (mb *mailbox) keepsOthersWaiting(from string) bool {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	return mb.busy == len(mb.workers) && slices.ContainsFunc(mb.queue[mb.popped:], func(m *Message) bool {
		_, paused := mb.paused[m.From]
		return m.From != from && !paused
	})
}

// watchAnswer has the loop check c as soon as messages are held up. It reports true, and does not watch c, if they
// already are.
func (mb *mailbox) watchAnswer(c *call) (heldUp bool) {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	if mb.heldUp() {
		return true
	}
	if mb.answers == nil {
		mb.answers = map[*call]struct{}{}
	}
	mb.answers[c] = struct{}{}
	return false
}

func (mb *mailbox) unwatchAnswer(c *call) {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	delete(mb.answers, c)
}

// noteBacklog has the watched calls checked, and starts the monitor, if messages are held up. The caller holds mu.
func (mb *mailbox) noteBacklog() {
	if !mb.heldUp() {
		return
	}
	if mb.holdUp != nil {
		mb.holdUp.Start()
	}
	for c := range mb.answers {
		c.posted.sent.runtime.inbox.put(answerHoldsUp{c})
	}
	mb.answers = nil
}

// blocker returns the message whose listener call others wait for: that of their sender, or else the one that took the
// last idle worker. It returns nil if there is none.
func (mb *mailbox) blocker() any {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	if !mb.heldUp() {
		return nil
	}
	var latest *worker
	for _, w := range mb.workers {
		if w.message == nil {
			continue
		}
		if len(mb.behind[w.message.key]) > 0 {
			return w.message
		}
		if latest == nil || w.began > latest.began {
			latest = w
		}
	}
	if latest == nil || mb.busy < len(mb.workers) {
		return nil
	}
	return latest.message
}

// pause makes workers pass over the messages of a sender until resume.
func (mb *mailbox) pause(from string) {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	if mb.paused == nil {
		mb.paused = map[string][]*Message{}
	}
	delete(mb.withheld, from)
	if _, already := mb.paused[from]; !already {
		mb.paused[from] = nil
	}
}

// resume puts the messages that were passed over at the front of the queue, before their sender's later ones.
func (mb *mailbox) resume(from string) {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	mb.unpause(from)
}

// withhold begins or ends keeping other runtimes' messages from the workers. Local ones pass, because a running
// listener may need them.
func (mb *mailbox) withhold(on bool) {
	mb.mu.Lock()
	defer mb.mu.Unlock()
	if mb.paused == nil {
		mb.paused = map[string][]*Message{}
	}
	if !on {
		for from := range mb.withheld {
			mb.unpause(from)
		}
		mb.withheld = nil
	} else if mb.withheld == nil {
		mb.withheld = map[string]bool{}
	}
}

// unpause is resume for a caller that holds mu.
func (mb *mailbox) unpause(from string) {
	messages := mb.paused[from]
	delete(mb.paused, from)
	mb.passedOver -= len(messages)
	mb.queue = slices.Insert(mb.queue, mb.popped, messages...)
	mb.noteBacklog()
	mb.wake()
}

// takeUnpaused removes the first message of the queue whose sender is not paused, or returns nil. The caller holds mu.
func (mb *mailbox) takeUnpaused() *Message {
	for mb.popped < len(mb.queue) {
		m := mb.queue[mb.popped]
		mb.queue[mb.popped] = nil
		mb.popped++
		earlier, paused := mb.paused[m.From]
		if !paused {
			if mb.withheld == nil || m.local != 0 {
				return m
			}
			mb.withheld[m.From] = true
		}
		mb.paused[m.From] = append(earlier, m)
		mb.passedOver++
	}
	return nil
}
