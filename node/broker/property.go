package broker

import (
	"fmt"
	"math"
	"slices"
	"strconv"
)

// A PropertyType says how to read the text of a Header. JMS calls a header a property, and these are its types.
type PropertyType uint8

// The property types.
const (
	Untyped PropertyType = iota // text that a selector may also read as a number or a boolean
	StringProperty
	BooleanProperty
	ByteProperty
	ShortProperty
	IntProperty
	LongProperty
	FloatProperty
	DoubleProperty
)

var propertyTypeNames = []string{"", "string", "boolean", "byte", "short", "int", "long", "float", "double"}

// String returns the type's name in JMS, or "" for Untyped.
func (t PropertyType) String() string { return propertyTypeNames[t] }

func (t PropertyType) parse(text string) (any, error) {
	switch t {
	case BooleanProperty:
		return strconv.ParseBool(text)
	case ByteProperty:
		n, err := strconv.ParseInt(text, 10, 8)
		return int8(n), err
	case ShortProperty:
		n, err := strconv.ParseInt(text, 10, 16)
		return int16(n), err
	case IntProperty:
		n, err := strconv.ParseInt(text, 10, 32)
		return int32(n), err
	case LongProperty:
		return strconv.ParseInt(text, 10, 64)
	case FloatProperty:
		f, err := strconv.ParseFloat(text, 32)
		return float32(f), err
	case DoubleProperty:
		return strconv.ParseFloat(text, 64)
	}
	return text, nil
}

func formatProperty(value any) (string, PropertyType) {
	switch v := value.(type) {
	case string:
		return v, StringProperty
	case bool:
		return strconv.FormatBool(v), BooleanProperty
	case int8:
		return fmt.Sprint(v), ByteProperty
	case int16, uint8:
		return fmt.Sprint(v), ShortProperty
	case int32, uint16:
		return fmt.Sprint(v), IntProperty
	case int64, uint32, int:
		return fmt.Sprint(v), LongProperty
	case uint64:
		if v > math.MaxInt64 {
			return fmt.Sprint(v), DoubleProperty
		}
		return fmt.Sprint(v), LongProperty
	case float32:
		return formatFloat(float64(v), 32), FloatProperty
	case float64:
		return formatFloat(v, 64), DoubleProperty
	}
	return fmt.Sprint(value), StringProperty
}

// formatFloat formats a number so that Go, Java and JavaScript can all parse it.
func formatFloat(f float64, bits int) string {
	switch size := math.Abs(f); {
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	case size >= 1e-6 && size < 1e21:
		return strconv.FormatFloat(f, 'f', -1, bits)
	}
	return strconv.FormatFloat(f, 'g', -1, bits)
}

// AddProperty appends a typed header. Unsigned integers are widened; a value that is neither a boolean nor a number
// becomes a string.
func (m *Message) AddProperty(key string, value any) {
	m.Headers = append(m.Headers, Header{Key: key})
	m.setProperty(len(m.Headers)-1, value)
}

func (m *Message) setProperty(i int, value any) {
	for len(m.Types) <= i {
		m.Types = append(m.Types, Untyped)
	}
	m.Headers[i].Value, m.Types[i] = formatProperty(value)
}

// DeclareType sets the type of Headers[i] by its JMS name, and rewrites the header's text in that type's usual form. It
// fails if the name is unknown, or if the text is not a valid value of the type.
func (m *Message) DeclareType(i int, name string) error {
	h := m.Headers[i]
	t := slices.Index(propertyTypeNames, name)
	if t <= 0 {
		return fmt.Errorf("property %.80q: the type %.40q is not one of %v", h.Key, name, propertyTypeNames[1:])
	}
	value, err := PropertyType(t).parse(h.Value)
	if err != nil {
		return fmt.Errorf("property %.80q: %.40q is not a valid %s", h.Key, h.Value, name)
	}
	m.setProperty(i, value)
	return nil
}

// PropertyType returns the type of Headers[i].
func (m *Message) PropertyType(i int) PropertyType {
	if i < len(m.Types) {
		return m.Types[i]
	}
	return Untyped
}

// Property returns the value of Headers[i]: a string, bool, int8, int16, int32, int64, float32 or float64. Text that is
// not valid for the header's type is returned as a string.
func (m *Message) Property(i int) any {
	if value, err := m.PropertyType(i).parse(m.Headers[i].Value); err == nil {
		return value
	}
	return m.Headers[i].Value
}
