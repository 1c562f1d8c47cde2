package message

import (
	"strconv"
	"unicode/utf8"

	"github.com/hyroute/hyroute/runtime/jsontext"
)

// maxKeys limits the keys of a message other than those in fieldNames. The parser stores each to detect duplicates.
const maxKeys = 32

// Parse parses one message. It ignores keys other than id, type, from, to, body, user and info, and rejects duplicate
// keys. The error is an *Error. Even then the fields that could be parsed are set, so that the caller can respond.
func Parse(b []byte) (Envelope, error) {
	p := parser{Scanner: jsontext.Scanner{JSON: b}}
	if err := p.message(); err != nil {
		return p.envelope, err
	}
	return p.envelope, nil
}

// The fields, in the order in which a missing one is reported.
const (
	fieldID = iota
	fieldType
	fieldFrom
	fieldTo
	fieldBody
	fieldNone
)

var fieldNames = [...]string{"id", "type", "from", "to", "body"}

type parser struct {
	jsontext.Scanner
	envelope Envelope
	seen     [maxKeys]string
	keys     int
	has      [len(fieldNames)]bool
	err      *Error // the first invalid field; parsing continues after it
}

func (p *parser) fail(field, problem string) {
	if p.err == nil {
		p.err = &Error{Field: field, Problem: problem}
	}
}

func (p *parser) message() error {
	if !utf8.Valid(p.JSON) {
		return &Error{Field: "json", Problem: "not UTF-8"}
	}
	field := "json"
	p.Space()
	if p.At == len(p.JSON) {
		return &Error{Field: field, Problem: "empty"}
	}
	if p.Peek() != '{' {
		return &Error{Field: field, Problem: p.Unexpected("an object") + p.Where()}
	}
	problem := p.Container(jsontext.MaxDepth, '}', func(depth int) string {
		field = "json"
		key, problem := p.Key()
		if problem != "" {
			return problem
		}
		name := key.Bytes()
		known := fieldNone
		for i, n := range fieldNames {
			if string(name) == n {
				known = i
				field = n
			}
		}
		if problem := p.once(name, known); problem != "" {
			return problem
		}
		if string(name) == "user" && p.Peek() == '"' {
			user, problem := p.Text()
			if problem == "" {
				p.envelope.User = string(user.Bytes())
			}
			return problem
		}
		if string(name) == "info" {
			start := p.At
			problem := p.Value(depth)
			if problem == "" {
				p.envelope.Info = string(p.JSON[start:p.At])
			}
			return problem
		}
		return p.field(known, depth)
	})
	if problem != "" {
		return &Error{Field: field, Problem: problem + p.Where()}
	}
	p.Space()
	if p.At < len(p.JSON) {
		return &Error{Field: "json", Problem: "bytes left over after the message" + p.Where()}
	}
	for i, n := range fieldNames {
		if !p.has[i] && i != fieldBody {
			p.fail(n, "missing")
		}
	}
	if p.err != nil {
		return p.err
	}
	return nil
}

// once records a key, and returns an error text if it is a duplicate or there are too many keys.
func (p *parser) once(name []byte, known int) string {
	if known != fieldNone {
		if p.has[known] {
			return "appears twice"
		}
		p.has[known] = true
		return ""
	}
	for _, other := range p.seen[:p.keys] {
		if string(name) == other {
			return "key " + jsontext.Quote(string(name)) + " appears twice"
		}
	}
	if p.keys == maxKeys {
		return "more than " + strconv.Itoa(maxKeys) + " other keys"
	}
	p.seen[p.keys] = string(name)
	p.keys++
	return ""
}

func (p *parser) field(known, depth int) string {
	start := p.At
	first := p.Peek()
	var text jsontext.Token
	var problem string
	if first == '"' {
		text, problem = p.Text()
	} else {
		problem = p.Value(depth)
	}
	if problem != "" || known == fieldNone {
		return problem
	}
	raw := p.JSON[start:p.At]
	if known == fieldBody {
		if first != '{' {
			p.fail("body", "not an object")
			return ""
		}
		p.envelope.Body = raw
		return ""
	}
	if first == '"' {
		raw = text.Bytes()
	} else if known != fieldID {
		p.fail(fieldNames[known], "not a string")
		return ""
	}
	p.set(known, raw)
	return ""
}

func (p *parser) set(known int, value []byte) {
	e := &p.envelope
	switch known {
	case fieldID:
		id, ok := decimal(value)
		if !ok {
			p.fail("id", "not an integer from 0 to 2^53-1, nor one in a string")
			return
		}
		e.ID = id
	case fieldType:
		e.Type = TypeNamed(value)
		if e.Type == None {
			p.fail("type", "unknown: "+jsontext.Quote(string(value)))
		}
	case fieldFrom:
		e.From = string(value)
		if e.From == "" {
			p.fail("from", "empty")
		}
	case fieldTo:
		e.To = string(value)
		if e.To == "" {
			p.fail("to", "empty")
		}
	}
}

// decimal reads digits without sign or leading zeros.
func decimal(b []byte) (uint64, bool) {
	if len(b) == 0 || len(b) > 16 || len(b) > 1 && b[0] == '0' {
		return 0, false
	}
	var n uint64
	for _, c := range b {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + uint64(c-'0')
	}
	return n, n <= MaxID
}
