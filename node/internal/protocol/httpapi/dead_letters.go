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
	maxSearchedLetters = 10_000
	maxSearchedBytes   = 32 << 20
	// maxLetterText is how many bytes of a body, or of a header, are shown.
	maxLetterText = 1024
)

type deadLetter struct {
	Time        time.Time `json:"time,omitzero"`
	From        string    `json:"from,omitzero"`
	User        string    `json:"user,omitzero"`
	Reason      string    `json:"reason,omitzero"`
	ContentType string    `json:"contentType,omitzero"`
	Size        int       `json:"size"`
	Text        *string   `json:"text,omitzero"`
	Bytes       []byte    `json:"bytes,omitzero"`
}

type deadLetterPage struct {
	Queue    string       `json:"queue,omitzero"`
	Messages []deadLetter `json:"messages"`
	Next     string       `json:"next,omitzero"`
}

// listDeadLetters lists the messages that have failed in a queue or, for a dead-letter queue, all that wait in it.
func (s *Service) listDeadLetters(c *call) *response {
	if refusal := admitListing(c); refusal != nil {
		return refusal
	}
	at, ok := readPosition(c.query.Get("after"))
	if !ok {
		return badCursor()
	}
	found, refusal := s.findQueue(c)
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
		return jsonResponse(deadLetterPage{Messages: []deadLetter{}})
	}
	if !s.viewer(c).MayBrowse(in) {
		return mayNotBrowse(c, in)
	}
	if in.Routing == address.Multicast && in.Queue == "" {
		const format = "the dead letters of %.200s go to %.200s, which keeps none; its subscriptions have them"
		return failure(400, "bad-address", "bad-name", format, c.name, in)
	}
	page, err := searchLetters(s.options.Queues.Broker, in, at, c.limit, wanted)
	if err != nil {
		return unavailable(err.Error())
	}
	return jsonResponse(page)
}

// searchLetters returns up to limit wanted messages of a queue, from a position on.
func searchLetters(
	b broker.Broker, in address.Destination, at broker.Position, limit int, wanted func(*broker.Message) bool,
) (deadLetterPage, error) {
	page := deadLetterPage{Queue: in.String(), Messages: []deadLetter{}}
	bytes := 0
	for searched := 0; searched < maxSearchedLetters && bytes < maxSearchedBytes; searched++ {
		before := at
		read, err := b.Local().ReadPage(broker.QueueName{At: in}, &at, 1)
		if err != nil || len(read) == 0 {
			return page, err
		}
		m := read[0]
		bytes += len(m.Body)
		if !wanted(m) {
			continue
		}
		if len(page.Messages) == limit {
			at = before
			break
		}
		page.Messages = append(page.Messages, describeLetter(m))
	}
	page.Next = formatPosition(at)
	return page, nil
}

func describeLetter(m *broker.Message) deadLetter {
	letter := deadLetter{
		From: beginningOf(m.Header(broker.OriginalAddress)), User: m.User,
		Reason: beginningOf(m.Header(broker.DeadLetterReason)), ContentType: beginningOf(m.ContentType),
		Size: len(m.Body),
	}
	if m.Arrival() != 0 {
		letter.Time = time.Unix(0, m.Arrival()).UTC().Truncate(time.Millisecond)
	}
	start := m.Body[:min(len(m.Body), maxLetterText+utf8.UTFMax)]
	if text := beginningOf(string(start)); utf8.ValidString(text) {
		letter.Text = &text
	} else {
		letter.Bytes = start[:min(len(start), maxLetterText)]
	}
	return letter
}

// beginningOf cuts a text between two characters.
func beginningOf(text string) string {
	if len(text) <= maxLetterText {
		return text
	}
	end := maxLetterText
	for end > maxLetterText-utf8.UTFMax && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end]
}

func formatPosition(at broker.Position) string {
	var packed []byte
	for _, number := range at {
		packed = binary.AppendUvarint(packed, number)
	}
	return base64.RawURLEncoding.EncodeToString(packed)
}

// readPosition is the inverse of formatPosition. The empty text is the start.
func readPosition(text string) (at broker.Position, ok bool) {
	if text == "" {
		return at, true
	}
	packed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return at, false
	}
	for i := range at {
		number, size := binary.Uvarint(packed)
		if size <= 0 {
			return at, false
		}
		at[i] = number
		packed = packed[size:]
	}
	return at, len(packed) == 0
}
