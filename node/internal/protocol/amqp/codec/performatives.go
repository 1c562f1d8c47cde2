package codec

// Values of Attach.SenderSettleMode.
const (
	SendUnsettled = 0
	SendSettled   = 1
)

// Open negotiates a connection. IdleTimeout is in milliseconds.
type Open struct {
	ContainerID     string
	Hostname        string
	MaxFrameSize    Optional
	ChannelMax      Optional
	IdleTimeout     uint32
	OutgoingLocales Value
	IncomingLocales Value
	Offered         Value
	Desired         Value
	Properties      Value
}

func (o *Open) fields(f *fields) {
	f.begin(TypeOpen, "open")
	f.required().text(&o.ContainerID, String)
	f.text(&o.Hostname, String)
	f.optional(&o.MaxFrameSize, codeUint)
	f.optional(&o.ChannelMax, codeUshort)
	f.uint(&o.IdleTimeout)
	f.value(&o.OutgoingLocales)
	f.value(&o.IncomingLocales)
	f.value(&o.Offered)
	f.value(&o.Desired)
	f.typed(&o.Properties, Map)
}

// Begin starts a session.
type Begin struct {
	RemoteChannel  Optional
	NextOutgoingID uint32
	IncomingWindow uint32
	OutgoingWindow uint32
	HandleMax      Optional
}

func (b *Begin) fields(f *fields) {
	f.begin(TypeBegin, "begin")
	f.optional(&b.RemoteChannel, codeUshort)
	f.required().uint(&b.NextOutgoingID)
	f.required().uint(&b.IncomingWindow)
	f.required().uint(&b.OutgoingWindow)
	f.optional(&b.HandleMax, codeUint)
}

// Attach starts a link. Receiver is the role of the frame's sender.
type Attach struct {
	Name                 string
	Handle               uint32
	Receiver             bool
	SenderSettleMode     Optional
	ReceiverSettleMode   uint8
	Source               Value
	Target               Value
	Unsettled            Value
	IncompleteUnsettled  bool
	InitialDeliveryCount Optional
	MaxMessageSize       uint64
	Offered              Value
	Desired              Value
	Properties           Value
}

func (a *Attach) fields(f *fields) {
	f.begin(TypeAttach, "attach")
	f.required().text(&a.Name, String)
	f.required().uint(&a.Handle)
	f.required().flag(&a.Receiver)
	f.optional(&a.SenderSettleMode, codeUbyte)
	f.ubyte(&a.ReceiverSettleMode)
	f.value(&a.Source)
	f.value(&a.Target)
	f.typed(&a.Unsettled, Map)
	f.flag(&a.IncompleteUnsettled)
	f.optional(&a.InitialDeliveryCount, codeUint)
	f.ulong(&a.MaxMessageSize)
	f.value(&a.Offered)
	f.value(&a.Desired)
	f.typed(&a.Properties, Map)
}

// Flow updates the windows of a session and, with a Handle, the credit of a link.
type Flow struct {
	NextIncomingID Optional
	IncomingWindow uint32
	NextOutgoingID uint32
	OutgoingWindow uint32
	Handle         Optional
	DeliveryCount  Optional
	LinkCredit     Optional
	Available      Optional
	Drain          bool
	Echo           bool
	Properties     Value
}

func (p *Flow) fields(f *fields) {
	f.begin(TypeFlow, "flow")
	f.optional(&p.NextIncomingID, codeUint)
	f.required().uint(&p.IncomingWindow)
	f.required().uint(&p.NextOutgoingID)
	f.required().uint(&p.OutgoingWindow)
	f.optional(&p.Handle, codeUint)
	f.optional(&p.DeliveryCount, codeUint)
	f.optional(&p.LinkCredit, codeUint)
	f.optional(&p.Available, codeUint)
	f.flag(&p.Drain)
	f.flag(&p.Echo)
	f.typed(&p.Properties, Map)
}

// Transfer precedes a message, or a part of one.
type Transfer struct {
	Handle             uint32
	DeliveryID         Optional
	DeliveryTag        []byte
	MessageFormat      Optional
	Settled            bool
	More               bool
	ReceiverSettleMode Optional
	State              Value
	Resume             bool
	Aborted            bool
}

func (t *Transfer) fields(f *fields) {
	f.begin(TypeTransfer, "transfer")
	f.required().uint(&t.Handle)
	f.optional(&t.DeliveryID, codeUint)
	f.binary(&t.DeliveryTag)
	f.optional(&t.MessageFormat, codeUint)
	f.flag(&t.Settled)
	f.flag(&t.More)
	f.optional(&t.ReceiverSettleMode, codeUbyte)
	f.value(&t.State)
	f.flag(&t.Resume)
	f.flag(&t.Aborted)
}

// Disposition gives the state of a range of deliveries.
type Disposition struct {
	Receiver bool
	First    uint32
	Last     Optional
	Settled  bool
	State    Value
}

func (d *Disposition) fields(f *fields) {
	f.begin(TypeDisposition, "disposition")
	f.required().flag(&d.Receiver)
	f.required().uint(&d.First)
	f.optional(&d.Last, codeUint)
	f.flag(&d.Settled)
	f.value(&d.State)
}

// Detach ends a link. Unless Closed is set, a durable terminus is kept.
type Detach struct {
	Handle uint32
	Closed bool
	Error  Value
}

func (d *Detach) fields(f *fields) {
	f.begin(TypeDetach, "detach")
	f.required().uint(&d.Handle)
	f.flag(&d.Closed)
	f.value(&d.Error)
}

// End ends a session.
type End struct {
	Error Value
}

func (e *End) fields(f *fields) {
	f.begin(TypeEnd, "end")
	f.value(&e.Error)
}

// Close ends a connection.
type Close struct {
	Error Value
}

func (c *Close) fields(f *fields) {
	f.begin(TypeClose, "close")
	f.value(&c.Error)
}
