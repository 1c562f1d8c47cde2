package stubs

import (
	"encoding/json"
	"errors"
	"sync"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// maxQuestions limits the pending requests of one connection. The core times out a job without telling the stub, so the
// oldest request is evicted at the limit.
const maxQuestions = 4096

// codePinMismatch answers a Query whose entry NodeConfig.MayOwn rejects.
const codePinMismatch = 421

// questions maps the message IDs of one connection's pending requests to the core's jobs. Requests that are pending
// when the connection ends are forgotten.
type questions struct {
	mu   sync.Mutex
	next uint64 // the id to use next
	old  uint64 // no id below this one is pending
	jobs map[uint64]question
}

// question is a pending request to the registry or the subscription manager.
type question struct {
	job      uint64
	read     bool // the request is a Query for resource
	resource address.Address
}

func (q *questions) add(job question) uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.jobs == nil {
		q.jobs = map[uint64]question{}
		q.next = firstID
		q.old = firstID
	}
	for len(q.jobs) >= maxQuestions {
		delete(q.jobs, q.old)
		q.old++
	}
	id := q.next
	q.next++
	q.jobs[id] = job
	return id
}

func (q *questions) take(id uint64) (question, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	job, ok := q.jobs[id]
	delete(q.jobs, id)
	return job, ok
}

// asker returns the sender address of requests made for the core. Every response to this address belongs to a job.
func (n *Node) asker() address.Address { return n.config.Runtime.Join("sm") }

func (n *Node) ask(q question, kind message.Type, to string, body any) error {
	l := n.current()
	if l == nil {
		return ErrNotLive
	}
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	e := message.Envelope{ID: l.asked.add(q), Type: kind, From: n.asker().String(), To: to, Body: text}
	if err := l.queue.put(websocket.MessageText, e.Append(nil)); err != nil {
		l.asked.take(e.ID)
		return err
	}
	l.watchdog.expectAnswer()
	return nil
}

// answers reports whether e is a response to a request of the core, and emits Answered if that request is pending.
func (l *link) answers(e message.Envelope) bool {
	if e.To != l.node.asker().String() {
		return false
	}
	q, ok := l.asked.take(e.ID)
	if ok {
		l.answer(q, e.Body)
	}
	return true
}

// answer emits the node's answer to a request.
func (l *link) answer(q question, body []byte) {
	answer := Answered{Job: q.job}
	code, desc := answerCode(body)
	answer.Code = code
	if !q.read && code != 200 && desc != noCode {
		answer.Reason = refusalReason(body)
		answer.Text = desc
	}
	if q.read && answer.Code == 200 {
		prekey := readEntry(body, &answer)
		mayOwn := l.node.config.MayOwn
		if answer.Code == 200 && mayOwn != nil && !mayOwn(answer.Runtime, q.resource) {
			answer = Answered{Job: q.job, Code: codePinMismatch}
		} else if prekey != nil {
			l.node.LearnPrekey(answer.Runtime, *prekey)
		}
	}
	l.node.emit(answer)
}

// entry is the registry's record for an address.
type entry struct {
	Runtime, Status string
	Sessions        json.RawMessage
}

// UnmarshalJSON also accepts a list with one entry, which some nodes send. It matches member names case-sensitively,
// because the entry's owner can add members such as "Runtime", which the node does not check.
func (e *entry) UnmarshalJSON(b []byte) error {
	var list []json.RawMessage
	if json.Unmarshal(b, &list) == nil && len(list) == 1 {
		b = list[0]
	}
	var members map[string]json.RawMessage
	err := json.Unmarshal(b, &members)
	for name, into := range map[string]any{"runtime": &e.Runtime, "status": &e.Status, "sessions": &e.Sessions} {
		if value := members[name]; value != nil {
			err = errors.Join(err, json.Unmarshal(value, into))
		}
	}
	return err
}

// readEntry fills answer from the registry entry in body, and returns the runtime's prekey if the node sent one. It
// sets the code to 408 if the entry is not live, and to 500 if it is malformed.
func readEntry(body []byte, answer *Answered) (prekey *string) {
	var b struct {
		Value  entry   `json:"value"`
		Prekey *string `json:"prekey"`
	}
	if json.Unmarshal(body, &b) != nil {
		answer.Code = 500
		return nil
	}
	if b.Value.Status != "" && b.Value.Status != "live" {
		answer.Code = 408
		return nil
	}
	runtime, err := address.Parse(b.Value.Runtime)
	if err != nil || !runtime.IsRuntime() {
		answer.Code = 500
		return nil
	}
	answer.Runtime = runtime
	switch string(b.Value.Sessions) {
	case "1", "true":
		answer.Sessions = true
	}
	return b.Prekey
}

// The methods below send the core's requests. Each response arrives as an Answered event with the same job. If the
// connection ends first, no event arrives.

// Query asks registry for the entry of resource, unless the node's handshake has the answer.
func (n *Node) Query(job uint64, registry, resource address.Address) error {
	q := question{job: job, read: true, resource: resource}
	if l := n.current(); l != nil {
		body := l.socket.entries.take(resource)
		if body != nil {
			go l.answer(q, body) // the sink may be waiting for the caller
			return nil
		}
	}
	return n.ask(q, message.Read, registry.String(), resourceBody{Resource: resource.String()})
}

// Register creates an entry for a in the node's registry. The entry lapses after expires seconds without a Refresh.
func (n *Node) Register(job uint64, a address.Address, expires uint64) error {
	var body struct {
		Value struct {
			URL      string `json:"url"`
			Runtime  string `json:"runtime"`
			Status   string `json:"status"`
			Expires  uint64 `json:"expires"`
			Sessions int    `json:"sessions"`
		} `json:"value"`
	}
	v := &body.Value
	v.URL, v.Runtime, v.Status, v.Expires, v.Sessions = a.String(), n.config.Runtime.String(), "live", expires, 1
	return n.ask(question{job: job}, message.Create, n.registry(), body)
}

// Refresh renews the registry entry of a.
func (n *Node) Refresh(job uint64, a address.Address) error {
	return n.ask(question{job: job}, message.Update, n.registry(), resourceBody{Resource: a.String(), Method: "refresh"})
}

// Unregister deletes the registry entry of a.
func (n *Node) Unregister(job uint64, a address.Address) error {
	return n.ask(question{job: job}, message.Delete, n.registry(), resourceBody{Resource: a.String()})
}

// Subscribe asks the node to forward the messages that are sent to addresses.
func (n *Node) Subscribe(job uint64, addresses []address.Address) error {
	body := struct {
		Subscribe []string `json:"subscribe"`
	}{texts(addresses)}
	return n.ask(question{job: job}, message.Subscribe, n.subscriptions(), body)
}

// Unsubscribe cancels the subscriptions to addresses.
func (n *Node) Unsubscribe(job uint64, addresses []address.Address) error {
	body := struct {
		Unsubscribe []string `json:"unsubscribe"`
	}{texts(addresses)}
	return n.ask(question{job: job}, message.Unsubscribe, n.subscriptions(), body)
}

type resourceBody struct {
	Resource string `json:"resource"`
	Method   string `json:"method,omitempty"`
}

func (n *Node) registry() string      { return "domain://registry." + n.config.Domain }
func (n *Node) subscriptions() string { return "domain://msg-node." + n.config.Domain + "/sm" }

func texts(addresses []address.Address) []string {
	list := make([]string, len(addresses))
	for i, a := range addresses {
		list[i] = a.String()
	}
	return list
}
