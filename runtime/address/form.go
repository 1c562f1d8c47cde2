package address

import "strings"

// Form records how a client wrote a destination, so that names can be sent back to it in the same notation.
type Form struct {
	syntax  Syntax
	prefix  string
	encoded bool
	levels  bool
	dots    bool // an MQTT client's URI whose path has no slash
}

// IsURI reports whether the client wrote a URI.
func (f Form) IsURI() bool { return f.encoded }

// Write formats a canonical name in the client's notation.
func (f Form) Write(name string) string {
	if !f.levels {
		if !f.encoded {
			return f.prefix + name
		}
		return string(appendEncoded([]byte(f.prefix), name, ""))
	}
	if !f.encoded && f.syntax.Separator == '/' && !strings.ContainsAny(name, `\+#`) {
		return f.prefix + name
	}
	b := []byte(f.prefix)
	between := byte('/')
	if f.dots {
		between = f.syntax.Separator
	}
	for more := true; more; {
		var word string
		word, name, more = f.syntax.next(name)
		if f.encoded {
			b = appendEncoded(b, word, "/+#")
		} else {
			b = appendLevel(b, f.syntax.literal(word))
		}
		if more {
			b = append(b, between)
		}
	}
	return string(b)
}

// appendLevel appends a word as an MQTT topic level. It percent-encodes /, + and #, which a level cannot contain. This
// is the only conversion that parsing does not reverse.
func appendLevel(b []byte, word string) []byte {
	for i := 0; i < len(word); i++ {
		switch word[i] {
		case '/':
			b = append(b, "%2F"...)
		case '+':
			b = append(b, "%2B"...)
		case '#':
			b = append(b, "%23"...)
		default:
			b = append(b, word[i])
		}
	}
	return b
}
