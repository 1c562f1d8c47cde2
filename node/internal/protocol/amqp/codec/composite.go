package codec

// A Composite is a described list with named fields. Trailing fields that the node does not use are left out.
type Composite interface{ fields(f *fields) }

// Decode fills c from v. Fields of type Value and []byte point into v. The error is an *Error.
func Decode(v Value, c Composite) error {
	f := fields{input: v}
	f.visit(c)
	return f.err
}

// Append appends the encoding of c.
func Append(b []byte, c Composite) []byte {
	f := fields{writing: true, b: b}
	f.visit(c)
	return EndCompound(f.b[:f.end], f.start, f.count)
}

// Encode returns c as a Value.
func Encode(c Composite) Value { return Trusted(Append(nil, c)) }

// visit calls c.fields(f) on the concrete type. A call through the interface would make c and f escape to the heap for
// every frame.
func (f *fields) visit(c Composite) {
	switch c := c.(type) {
	case *Open:
		c.fields(f)
	case *Begin:
		c.fields(f)
	case *Attach:
		c.fields(f)
	case *Flow:
		c.fields(f)
	case *Transfer:
		c.fields(f)
	case *Disposition:
		c.fields(f)
	case *Detach:
		c.fields(f)
	case *End:
		c.fields(f)
	case *Close:
		c.fields(f)
	case *SASLMechanisms:
		c.fields(f)
	case *SASLInit:
		c.fields(f)
	case *SASLChallenge:
		c.fields(f)
	case *SASLResponse:
		c.fields(f)
	case *SASLOutcome:
		c.fields(f)
	case *Source:
		c.fields(f)
	case *Target:
		c.fields(f)
	case *Coordinator:
		c.fields(f)
	case *Rejected:
		c.fields(f)
	case *Modified:
		c.fields(f)
	case *Declare:
		c.fields(f)
	case *Declared:
		c.fields(f)
	case *Discharge:
		c.fields(f)
	case *TransactionalState:
		c.fields(f)
	case *Header:
		c.fields(f)
	case *Properties:
		c.fields(f)
	case *Error:
		c.fields(f)
	default:
		panic("codec: a composite type is missing from visit")
	}
}
