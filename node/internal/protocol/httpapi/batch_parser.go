package httpapi

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/hyroute/hyroute/runtime/jsontext"
	"github.com/hyroute/hyroute/runtime/message"
)

// A batchMessage is one message of a batch, before its value is decoded.
type batchMessage struct {
	target      *target
	name        string
	form        message.Form
	value       []byte // in base64 unless it is JSON or text; nil if the message has none
	options     *call  // nil if the message has no options
	optionBytes int
}

func (m *batchMessage) headers() int {
	if m.options == nil {
		return 0
	}
	return len(m.options.message.Headers)
}

// A batchParser reads a body in one pass, because encoding/json would take longer than publishing the messages. Like
// those of the Scanner, its methods return a description of the problem, or "" on success.
type batchParser struct {
	jsontext.Scanner
	messages []batchMessage
	seen     []string // the options of the last message
	headers  int      // in all messages; limited here, because the budget is charged only after parsing
}

func parseBatch(body []byte) ([]batchMessage, error) {
	if !utf8.Valid(body) {
		return nil, errors.New("the body is not valid UTF-8, as JSON must be")
	}
	p := batchParser{Scanner: jsontext.Scanner{JSON: withoutBOM(body)}}
	p.Space()
	problem := p.object(func(key []byte) string {
		switch {
		case string(key) != "messages" || p.messages != nil:
			return fmt.Sprintf("unexpected member %.40q", key)
		case p.Peek() != '[':
			return p.Unexpected("an array")
		}
		p.messages = make([]batchMessage, 0, min(len(body)/128, maxBatch))
		return p.Container(1, ']', p.message)
	})
	p.Space()
	if problem == "" && p.At < len(body) {
		problem = p.Unexpected("the end")
	} else if problem == "" && p.messages == nil {
		problem = `the body must be {"messages": [...]}`
	}
	if problem != "" {
		return nil, errors.New(problem + p.Where())
	}
	return p.messages, nil
}

func (p *batchParser) object(member func(key []byte) string) string {
	if p.Peek() != '{' {
		return p.Unexpected("an object")
	}
	return p.Container(1, '}', func(int) string {
		key, problem := p.Key()
		if problem != "" {
			return problem
		}
		return member(key.Bytes())
	})
}

func (p *batchParser) text() ([]byte, string) {
	if p.Peek() != '"' {
		return nil, p.Unexpected("a string")
	}
	token, problem := p.Text()
	return token.Bytes(), problem
}

func (p *batchParser) literal() ([]byte, string) {
	start := p.At
	problem := p.Value(jsontext.MaxDepth)
	return p.JSON[start:p.At], problem
}

func (p *batchParser) message(int) string {
	if len(p.messages) == maxBatch {
		return fmt.Sprintf("a batch may have at most %d messages", maxBatch)
	}
	var m batchMessage
	p.seen = p.seen[:0]
	nullValue := false
	problem := p.object(func(key []byte) string {
		if p.Peek() != 'n' || !isMember(string(key)) {
			return p.member(&m, key)
		}
		nullValue = nullValue || string(key) == valueMembers[message.JSON]
		_, problem := p.literal() // serializers write null for the members that are not in use
		return problem
	})
	if nullValue && m.value == nil {
		m.form = message.JSON
		m.value = []byte("null")
	}
	switch {
	case problem != "":
	case m.target == nil:
		problem = "it needs one of topic, queue, address, user, room and log that is not null"
	case m.value == nil:
		problem = "it needs one of value, text, bytes and cbor"
	case m.options != nil && !m.target.options:
		problem = p.seen[0] + " is only for a topic or queue"
	default:
		p.messages = append(p.messages, m)
		return ""
	}
	return fmt.Sprintf("messages[%d]: %s", len(p.messages), problem)
}

// optionMembers are the options of a message to a queue or topic.
var optionMembers = []string{
	"headers", "contentType", "retain", "ttl", "delay", "priority",
	"group", "lastValue", "replyTo", "correlationId", "messageId", "type",
}

func isMember(name string) bool {
	return slices.Contains(optionMembers, name) || slices.Contains(valueMembers[:], name) ||
		slices.ContainsFunc(targets, func(t target) bool { return t.member == name })
}

func (p *batchParser) member(m *batchMessage, key []byte) (problem string) {
	if i := slices.IndexFunc(targets, func(t target) bool { return t.member == string(key) }); i >= 0 {
		if m.target != nil {
			return "it has more than one destination"
		}
		name, problem := p.text()
		m.target = &targets[i]
		m.name = string(name)
		return problem
	}
	switch form := slices.IndexFunc(valueMembers[:], func(name string) bool { return name == string(key) }); {
	case form < 0:
		start := p.At
		problem = p.option(m, string(key))
		m.optionBytes += len(key) + p.At - start
	case m.value != nil:
		problem = "it has more than one value"
	case message.Form(form) == message.JSON:
		m.form = message.JSON
		m.value, problem = p.literal()
	default:
		m.form = message.Form(form)
		m.value, problem = p.text()
	}
	return problem
}

func (p *batchParser) option(m *batchMessage, name string) (problem string) {
	if !slices.Contains(optionMembers, name) {
		return fmt.Sprintf("unknown member %.40q", name)
	}
	if slices.Contains(p.seen, name) {
		return name + " is given more than once"
	}
	p.seen = append(p.seen, name)
	if m.options == nil {
		m.options = &call{}
	}
	var text []byte
	switch request := &m.options.message; name {
	case "headers":
		return p.object(func(key []byte) string {
			if len(key) == 0 {
				return "a header needs a name"
			}
			p.headers++
			if p.headers > maxHeaders {
				return fmt.Sprintf("a batch may have at most %d headers", maxHeaders)
			}
			value, problem := p.text()
			request.Headers = append(request.Headers, [2]string{string(key), string(value)})
			return problem
		})
	case "contentType":
		text, problem = p.text()
		request.ContentType = string(text)
	case "retain":
		text, problem = p.literal()
		request.Retain = string(text) == "true"
		if problem == "" && !request.Retain && string(text) != "false" {
			problem = "retain must be true or false"
		}
		return problem
	case "ttl", "delay", "priority":
		text, problem = p.literal()
		if n, err := strconv.ParseFloat(string(text), 64); err == nil { // some languages write 1000.0
			text = strconv.AppendFloat(nil, n, 'f', -1, 64)
		}
	default:
		text, problem = p.text()
	}
	if err := m.options.setOption(name, string(text)); problem == "" && err != nil {
		problem = fmt.Sprintf("%s %v, got %.40s", name, err, text)
	}
	return problem
}
