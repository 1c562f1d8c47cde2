package codec

// Header is the message section that intermediaries may change. TTL is in milliseconds.
type Header struct {
	Durable       bool
	Priority      Optional
	TTL           Optional
	FirstAcquirer bool
	DeliveryCount uint32
}

func (h *Header) fields(f *fields) {
	f.begin(TypeHeader, "header")
	f.flag(&h.Durable)
	f.optional(&h.Priority, codeUbyte)
	f.optional(&h.TTL, codeUint)
	f.flag(&h.FirstAcquirer)
	f.uint(&h.DeliveryCount)
}

// Properties is the section of standard properties. Times are in Unix milliseconds.
type Properties struct {
	MessageID       Value
	UserID          []byte
	To              Value
	Subject         string
	ReplyTo         string
	CorrelationID   Value
	ContentType     string
	ContentEncoding string
	ExpiryTime      int64
	CreationTime    int64
	GroupID         string
	GroupSequence   Optional
	ReplyToGroupID  string
}

func (p *Properties) fields(f *fields) {
	f.begin(TypeProperties, "properties")
	f.value(&p.MessageID)
	f.binary(&p.UserID)
	f.typed(&p.To, String)
	f.text(&p.Subject, String)
	f.text(&p.ReplyTo, String)
	f.value(&p.CorrelationID)
	f.text(&p.ContentType, Symbol)
	f.text(&p.ContentEncoding, Symbol)
	f.timestamp(&p.ExpiryTime)
	f.timestamp(&p.CreationTime)
	f.text(&p.GroupID, String)
	f.optional(&p.GroupSequence, codeUint)
	f.text(&p.ReplyToGroupID, String)
}
