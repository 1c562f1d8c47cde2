package httpapi

import (
	"encoding/base64"
	"encoding/binary"
	"time"
	"unicode/utf8"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	// Many queues share a dead-letter queue, so one call searches only so far for those of one.
	maxSearchedMessages = 10_000
	maxSearchedBytes    = 32 << 20
	// maxScheduled is how many scheduled messages are listed. Each page must read all that are due before its own.
	maxScheduled = 1000
	// maxShownText is how many bytes of a body, or of a header, are shown.
	maxShownText = 1024
)

type listedMessage struct {
	Time        time.Time `json:"time,omitzero"`
	Due         time.Time `json:"due,omitzero"`
	From        string    `json:"from,omitzero"`
	User        string    `json:"user,omitzero"`
	Reason      string    `json:"reason,omitzero"`
	ContentType string    `json:"contentType,omitzero"`
	Size        int       `json:"size"`
	Text        *string   `json:"text,omitzero"`
	Bytes       []byte    `json:"bytes,omitzero"`
}

type messagePage struct {
	Queue    string          `json:"queue,omitzero"`
	Messages []listedMessage `json:"messages"`
	Next     string          `json:"next,omitzero"`
}

// findMessages returns the queue in the call's path, and where the page begins.
func (s *Service) findMessages(c *call) (found foundQueue, at messageCursor, refusal *response) {
	if refusal := admitListing(c); refusal != nil {
		return found, at, refusal
	}
	at, ok := readCursor(c.query.Get("after"))
	if !ok {
		return found, at, badCursor()
	}
	found, refusal = s.findQueue(c)
	return found, at, refusal
}

// listWaiting lists the messages that wait in a queue, in the order of their delivery.
func (s *Service) listWaiting(c *call) *response {
	found, at, refusal := s.findMessages(c)
	if refusal != nil {
		return refusal
	}
	viewer := s.viewer(c)
	// A subscription can also collect topics that the caller may not browse, and temporary ones, which are secret.
	r := s.messageReader(c, found.name, func(m *broker.Message) bool {
		return found.name.Subscription == (broker.ID{}) || !m.To.Temporary && viewer.MayBrowse(m.To)
	})
	var err error
	if at.scheduled == 0 {
		err = r.read(at)
	}
	if err == nil && r.page.Next == "" {
		err = r.readScheduled(max(at.scheduled, 1))
	}
	if err != nil {
		return unavailable(err.Error())
	}
	return jsonResponse(r.page)
}

// listDeadLetters lists the messages that have failed in a queue or, for a dead-letter queue, all that wait in it.
func (s *Service) listDeadLetters(c *call) *response {
	found, at, refusal := s.findMessages(c)
	if refusal != nil {
		return refusal
	}
	in := found.inspection.DeadLetter
	wanted := func(m *broker.Message) bool { return m.FailedIn(found.name) }
	// A queue in which dead letters are retried has failures of its own.
	onlyCollects := found.inspection.TakesDeadLetters && found.inspection.Failed == 0
	if onlyCollects && found.name.At != (address.Destination{}) {
		in = found.name.At
		wanted = func(*broker.Message) bool { return true }
	}
	if in == (address.Destination{}) {
		return jsonResponse(messagePage{Messages: []listedMessage{}})
	}
	if !s.viewer(c).MayBrowse(in) {
		return mayNotBrowse(c, in)
	}
	if in.Routing == address.Multicast && in.Queue == "" {
		const format = "the dead letters of %.200s go to %.200s, which keeps none; its subscriptions have them"
		return failure(400, "bad-address", "bad-name", format, c.name, in)
	}
	r := s.messageReader(c, broker.QueueName{At: in}, wanted)
	r.page.Queue = in.String()
	if err := r.read(at); err != nil {
		return unavailable(err.Error())
	}
	return jsonResponse(r.page)
}

// A messageReader makes a page of the wanted messages of one queue.
type messageReader struct {
	broker *broker.Memory
	queue  broker.QueueName
	limit  int
	wanted func(*broker.Message) bool
	page   messagePage
}

func (s *Service) messageReader(c *call, queue broker.QueueName, wanted func(*broker.Message) bool) *messageReader {
	page := messagePage{Messages: []listedMessage{}}
	return &messageReader{s.options.Queues.Broker.Local(), queue, c.limit, wanted, page}
}

// add lists a message if it is wanted. It reports false if the page has no room for it.
func (r *messageReader) add(m *broker.Message, due time.Time) bool {
	if !r.wanted(m) {
		return true
	}
	if len(r.page.Messages) == r.limit {
		return false
	}
	listed := describeMessage(m)
	listed.Due = due
	if r.queue.Subscription != (broker.ID{}) {
		listed.From = m.To.String()
	}
	r.page.Messages = append(r.page.Messages, listed)
	return true
}

// read adds the messages that are not scheduled, from a cursor on.
func (r *messageReader) read(at messageCursor) error {
	bytes := 0
	for searched := 0; searched < maxSearchedMessages && bytes < maxSearchedBytes; searched++ {
		before := at
		read, err := r.broker.ReadPage(r.queue, &at.position, 1)
		if err != nil || len(read) == 0 {
			return err
		}
		bytes += len(read[0].Body)
		if !r.add(read[0], time.Time{}) {
			at = before
			break
		}
	}
	r.page.Next = at.String()
	return nil
}

// readScheduled adds the scheduled messages, from the one with a number on. The first has the number 1.
func (r *messageReader) readScheduled(from int) error {
	count := min(from+r.limit, maxScheduled)
	read, err := r.broker.ReadScheduled(r.queue, count)
	next := from
	for next <= len(read) && r.add(read[next-1], time.UnixMilli(read[next-1].DeliverAt).UTC()) {
		next++
	}
	if next <= len(read) || len(read) == count && count < maxScheduled {
		r.page.Next = messageCursor{scheduled: next}.String()
	}
	return err
}

func describeMessage(m *broker.Message) listedMessage {
	listed := listedMessage{
		From: beginningOf(m.Header(broker.OriginalAddress)), User: m.User,
		Reason: beginningOf(m.Header(broker.DeadLetterReason)), ContentType: beginningOf(m.ContentType),
		Size: len(m.Body),
	}
	if m.Arrival() != 0 {
		listed.Time = time.Unix(0, m.Arrival()).UTC().Truncate(time.Millisecond)
	}
	start := m.Body[:min(len(m.Body), maxShownText+utf8.UTFMax)]
	if text := beginningOf(string(start)); utf8.ValidString(text) {
		listed.Text = &text
	} else {
		listed.Bytes = start[:min(len(start), maxShownText)]
	}
	return listed
}

// beginningOf cuts a text between two characters.
func beginningOf(text string) string {
	if len(text) <= maxShownText {
		return text
	}
	end := maxShownText
	for end > maxShownText-utf8.UTFMax && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end]
}

// A messageCursor says where a page begins.
type messageCursor struct {
	position  broker.Position
	scheduled int // once the other messages are listed, the number of the next scheduled one
}

func (at messageCursor) String() string {
	var packed []byte
	for _, number := range append(at.position[:], uint64(at.scheduled)) {
		packed = binary.AppendUvarint(packed, number)
	}
	return base64.RawURLEncoding.EncodeToString(packed)
}

// readCursor is the inverse of String. The empty text is the start.
func readCursor(text string) (at messageCursor, ok bool) {
	if text == "" {
		return at, true
	}
	packed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return at, false
	}
	for i := range at.position {
		number, size := binary.Uvarint(packed)
		if size <= 0 {
			return at, false
		}
		at.position[i] = number
		packed = packed[size:]
	}
	scheduled, size := binary.Uvarint(packed)
	at.scheduled = int(scheduled)
	return at, size > 0 && size == len(packed) && scheduled <= maxScheduled
}
