package address

import (
	"strings"
	"unicode/utf8"
)

// A Dialect describes how the clients of one protocol write destinations. Syntax must be set, and is the same for all
// dialects of a node. The zero values of the other fields give the client libraries' dialect, as in queue("orders").
type Dialect struct {
	Syntax   Syntax
	Levels   bool     // MQTT: / separates levels, + and # are wildcards, and $share is understood
	Brackets bool     // OpenWire: > matches the remaining words, and # is an ordinary character
	Plain    bool     // ? is an ordinary character, except in URIs
	Prefixes []Prefix // the longest matching prefix applies
	Longest  int      // maximum length of a name in bytes; 0 means 65535
}

// Prefix is a name prefix, such as /queue/, that determines the type of the destination after it.
type Prefix struct {
	Text      string
	Routing   Routing
	Temporary bool
}

// A Reading is the result of parsing a destination in a dialect.
type Reading struct {
	Destination // Routing is Unrouted if the text does not specify it
	Pattern     bool
	Group       string // the group of an MQTT shared subscription
	Form        Form
}

// Write formats a canonical name as clients of this dialect write it, without a prefix.
func (d *Dialect) Write(name string) string {
	return Form{syntax: d.Syntax, levels: d.Levels}.Write(name)
}

const longestName = 65535

// Queue parses a queue's name or URI as an application writes it: foo, queue://foo and queue:///foo are the same queue.
// The error is a *DestinationError.
func Queue(text string) (Destination, error) { return parseAs(text, Anycast) }

// Topic is like Queue, but parses a topic.
func Topic(text string) (Destination, error) { return parseAs(text, Multicast) }

func parseAs(text string, routing Routing) (Destination, error) {
	r, err := (&Dialect{Syntax: DefaultSyntax}).Read(text)
	if err != nil {
		return Destination{}, err
	}
	if r.Routing != Unrouted && r.Routing != routing {
		return Destination{}, &DestinationError{Code: TypeConflict}
	}
	r.Routing = routing
	return r.Destination, nil
}

// Read parses a destination. The caller must already have removed the protocol's own escaping. The error is a
// *DestinationError.
func (d *Dialect) Read(text string) (r Reading, err error) {
	if text == "" {
		return r, malformedName("empty-name")
	}
	if err := d.check(text, d.Levels); err != nil {
		return r, err
	}
	r.Form = Form{syntax: d.Syntax, levels: d.Levels}
	if d.Levels {
		if text, r.Group, err = cutShare(text); err != nil {
			return r, err
		}
	}
	path := text
	query := ""
	if rest, ok := r.scheme(text); ok {
		r.Form.encoded = true
		path, query, _ = strings.Cut(rest, "?")
		qualified := len(text) - len(rest) + len(path)
		if err := r.host(&path); err != nil {
			return r, err
		}
		r.Form.prefix = text[:qualified-len(path)]
	} else {
		path = d.prefix(text, &r)
		if !d.Plain && !d.Levels {
			path, query, _ = strings.Cut(path, "?")
		}
	}
	if path == "" {
		return r, malformedName("empty-name")
	}
	if r.Parameters, err = readParameters(query); err != nil {
		return r, err
	}
	if !d.Levels || r.Routing != Unrouted { // in a plain MQTT topic, :: is ordinary text
		if path, r.Queue, err = cutQueue(path); err != nil {
			return r, err
		}
	}
	if r.Form.encoded {
		if r.Queue, err = d.decode(r.Queue); err != nil {
			return r, err
		}
	}
	r.Form.dots = d.Levels && r.Form.encoded && strings.IndexByte(path, '/') < 0
	if r.Name, r.Pattern, err = d.name(path, r.Form.encoded); err != nil {
		return r, err
	}
	// MQTT allows control characters in topics, so a topic's URI may encode them. They are invalid anywhere else.
	if hasControl(r.Queue) || hasControl(r.Parameters) || r.Routing == Anycast && hasControl(r.Name) {
		return r, malformedName("control-char")
	}
	if r.Pattern && r.Queue != "" {
		return r, malformedName("wildcard-with-fqqn")
	}
	return r, nil
}

// check validates the length and encoding of text. controls allows control characters other than NUL.
func (d *Dialect) check(text string, controls bool) error {
	longest := d.Longest
	if longest == 0 {
		longest = longestName
	}
	if len(text) > longest {
		return malformedName("too-long")
	}
	if !utf8.ValidString(text) {
		return malformedName("invalid-utf8")
	}
	if strings.IndexByte(text, 0) >= 0 || !controls && hasControl(text) {
		return malformedName("control-char")
	}
	return nil
}

func hasControl(text string) bool {
	for _, c := range text {
		if c < ' ' || c >= 0x7f && c < 0xa0 {
			return true
		}
	}
	return false
}

// cutShare removes a leading $share/GROUP/ and returns the filter and the group.
func cutShare(text string) (filter, group string, err error) {
	rest, ok := strings.CutPrefix(text, "$share/")
	if !ok {
		return text, "", nil
	}
	group, filter, _ = strings.Cut(rest, "/")
	if group == "" || filter == "" || strings.ContainsAny(group, "+#") {
		return "", "", malformedName("bad-share")
	}
	return filter, group, nil
}

// scheme parses one of the four destination schemes, ignoring case, and returns the text after "://".
func (r *Reading) scheme(text string) (rest string, ok bool) {
	colon := strings.IndexByte(text, ':')
	if colon < 5 || !strings.HasPrefix(text[colon:], "://") {
		return "", false
	}
	switch lower(text[:colon]) {
	case "queue":
		r.Routing = Anycast
	case "topic":
		r.Routing = Multicast
	case "temp-queue":
		r.Routing = Anycast
		r.Temporary = true
	case "temp-topic":
		r.Routing = Multicast
		r.Temporary = true
	default:
		return "", false
	}
	return text[colon+3:], true
}

// prefix applies the longest matching prefix to r, and returns the text after it.
func (d *Dialect) prefix(text string, r *Reading) string {
	longest := -1
	for i := range d.Prefixes {
		if p := &d.Prefixes[i]; strings.HasPrefix(text, p.Text) &&
			(longest < 0 || len(p.Text) > len(d.Prefixes[longest].Text)) {
			longest = i
		}
	}
	if longest < 0 {
		return text
	}
	p := &d.Prefixes[longest]
	r.Routing = p.Routing
	r.Temporary = p.Temporary
	r.Form.prefix = p.Text
	return text[len(p.Text):]
}

// cutQueue splits ADDRESS::QUEUE. queue is empty if path has no "::".
func cutQueue(path string) (name, queue string, err error) {
	i := strings.IndexByte(path, ':')
	if i >= 0 {
		i = strings.Index(path, "::")
	}
	if i < 0 {
		return path, "", nil
	}
	name = path[:i]
	queue = path[i+2:]
	if name == "" || queue == "" || queue[0] == ':' || strings.Contains(queue, "::") {
		return "", "", malformedName("bad-fqqn")
	}
	return name, queue, nil
}

// name converts a path to a canonical name, and reports whether it contains a wildcard.
func (d *Dialect) name(path string, encoded bool) (name string, pattern bool, err error) {
	if d.Levels && !encoded {
		return d.levels(path)
	}
	if d.Levels {
		return d.uriLevels(path)
	}
	if encoded {
		if path, err = d.decode(path); err != nil {
			return "", false, err
		}
	}
	if d.Brackets {
		path = d.brackets(path)
	}
	name, pattern = d.Syntax.canonical(path)
	return name, pattern, nil
}

// levels converts an MQTT topic name or filter to a canonical name.
func (d *Dialect) levels(path string) (name string, pattern bool, err error) {
	s := d.Syntax
	if name, ok := s.convertPlainLevels(path); ok {
		return name, false, nil
	}
	var short [64]byte
	b := short[:0]
	for start, i := 0, 0; i <= len(path); i++ {
		if i < len(path) && path[i] != '/' {
			continue
		}
		level := path[start:i]
		switch {
		case level == "+":
			b = append(b, s.One)
			pattern = true
		case level == "#" && i == len(path):
			b = append(b, s.Any)
			pattern = true
		case strings.IndexByte(level, '+') >= 0 || strings.IndexByte(level, '#') >= 0:
			return "", false, malformedName("bad-wildcard")
		default:
			b = s.appendLiteral(b, level)
		}
		if i < len(path) {
			b = append(b, s.Separator)
		}
		start = i + 1
	}
	return string(b), pattern, nil
}

// uriLevels converts the path of a URI from an MQTT client. The path is read as in other dialects, except that a slash
// is also a separator, and + and # are wildcards.
func (d *Dialect) uriLevels(path string) (name string, pattern bool, err error) {
	b := make([]byte, 0, len(path))
	for more := true; more; {
		var level string
		level, path, more = strings.Cut(path, "/")
		if level == "+" {
			level = string(d.Syntax.One)
		} else if level == "#" {
			level = string(d.Syntax.Any)
		} else if level, err = d.decode(level); err != nil {
			return "", false, err
		}
		b = append(b, level...)
		if more {
			b = append(b, d.Syntax.Separator)
		}
	}
	name, pattern = d.Syntax.canonical(string(b))
	return name, pattern, nil
}

// convertPlainLevels is the fast path of levels. It reports false if path contains a character with a special meaning.
func (s Syntax) convertPlainLevels(path string) (name string, ok bool) {
	var short [64]byte
	b := short[:0]
	for i := 0; i < len(path); i++ {
		c := path[i]
		switch {
		case c == '/':
			c = s.Separator
		case c == s.Separator || c == s.One || c == s.Any || c == '+' || c == '#' || c == '\\':
			return "", false
		}
		b = append(b, c)
	}
	if s.Separator == '/' {
		return path, true
	}
	return string(b), true
}

// brackets replaces OpenWire's trailing > with the multi-word wildcard, and escapes words that look like that wildcard.
func (d *Dialect) brackets(path string) string {
	words := d.Syntax.Split(path)
	for i, word := range words {
		switch {
		case word == ">" && i == len(words)-1:
			words[i] = string(d.Syntax.Any)
		case len(word) == 1 && word[0] == d.Syntax.Any:
			words[i] = `\` + word
		}
	}
	return strings.Join(words, string(d.Syntax.Separator))
}

// decode removes one layer of percent-encoding and validates the result.
func (d *Dialect) decode(s string) (string, error) {
	i := strings.IndexByte(s, '%')
	if i < 0 {
		return s, nil
	}
	b := append(make([]byte, 0, len(s)), s[:i]...)
	for ; i < len(s); i++ {
		c := s[i]
		if c == '%' {
			if i+2 >= len(s) {
				return "", malformedName("bad-percent")
			}
			high, ok := digit(s[i+1])
			low, lowOK := digit(s[i+2])
			if !ok || !lowOK {
				return "", malformedName("bad-percent")
			}
			c = high<<4 | low
			i += 2
		}
		b = append(b, c)
	}
	s = string(b)
	return s, d.check(s, true)
}

func digit(c byte) (byte, bool) {
	switch {
	case c >= '0' && c <= '9':
		return c - '0', true
	case c|0x20 >= 'a' && c|0x20 <= 'f':
		return c | 0x20 - 'a' + 10, true
	}
	return 0, false
}
