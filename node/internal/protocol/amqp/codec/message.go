package codec

import "iter"

// An Envelope is a message, split into what an intermediary may change and what it must keep.
type Envelope struct {
	Header      Header
	Annotations Value  // the message annotations: a map, or null
	Bare        []byte // the bare message, followed by the footer if there is one
}

// A Message is a view of a valid encoded message.
type Message struct {
	Envelope
	Properties  Properties
	Application Value      // the application properties: a map, or null
	BodyType    Descriptor // TypeData, TypeSequence or TypeValue; Unknown without a body
	Body        Value      // the content of the first body section
	BodyCount   int        // the number of body sections
}

// Parse validates a message and fills m, which must be zero. The error is an *Error.
func (m *Message) Parse(b []byte) error {
	for last := Unknown; len(b) > 0; {
		section, rest, err := Split(b)
		if err != nil {
			return err
		}
		d, content := section.Described()
		if d < TypeHeader || d > TypeFooter {
			return malformed("a message contains a value that is not a section")
		}
		repeats := d == m.BodyType && d != TypeValue
		if d < last || (d == last || m.BodyCount > 0 && d != TypeFooter) && !repeats {
			return malformed("message section 0x%x is repeated or out of order", uint64(d))
		}
		if err := m.add(d, section, content); err != nil {
			return err
		}
		if d >= TypeProperties && m.Bare == nil {
			m.Bare = b
		}
		b = rest
		last = d
		if d == TypeFooter && m.BodyCount == 0 {
			last = TypeApplicationProperties // tolerate a footer before the body
		}
	}
	return nil
}

func (m *Message) add(d Descriptor, section, content Value) error {
	want := Map
	switch d {
	case TypeHeader:
		return Decode(section, &m.Header)
	case TypeProperties:
		return Decode(section, &m.Properties)
	case TypeMessageAnnotations:
		m.Annotations = content
	case TypeApplicationProperties:
		m.Application = content
	case TypeData, TypeSequence, TypeValue:
		m.BodyCount++
		if m.BodyCount == 1 {
			m.BodyType = d
			m.Body = content
		}
		want = [...]Kind{Binary, List, content.Kind()}[d-TypeData]
	}
	if content.Kind() != want && !content.IsNull() {
		return malformed("message section 0x%x has the wrong type", uint64(d))
	}
	return nil
}

// Bodies iterates over the content of the body sections.
func (m *Message) Bodies() iter.Seq[Value] {
	return func(yield func(Value) bool) {
		for b := m.Bare; len(b) > 0; {
			var section Value
			section, b = next(b)
			if d, content := section.Described(); d == m.BodyType && !yield(content) {
				return
			}
		}
	}
}

// OpenEnvelope splits a message that has passed Parse, without reading its bare message again.
func OpenEnvelope(b []byte) (e Envelope) {
	for len(b) > 0 {
		if b[1] == codeSmallUlong && Descriptor(b[2]) >= TypeProperties {
			e.Bare = b
			return e
		}
		section, rest := next(b)
		switch d, content := section.Described(); d {
		case TypeHeader:
			_ = Decode(section, &e.Header) // Parse has checked it
		case TypeMessageAnnotations:
			e.Annotations = content
		case TypeDeliveryAnnotations: // dropped, because they apply to one hop only
		default:
			e.Bare = b
			return e
		}
		b = rest
	}
	return e
}
