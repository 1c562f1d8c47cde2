package feed

import "slices"

// A Source supplies the records of one feed, and hears what has become of them.
type Source interface {
	// Waiting reports whether a packet is due.
	Waiting() bool
	// Backlog describes what waits. It may close the feed.
	Backlog() Backlog
	// Fill adds waiting records to a packet, and sets its Size and Lazy. It must call Feed.Admit before it takes
	// them. If it returns false, for lack of memory, the feed tries again soon.
	Fill(p *Packet, limit Limit) bool
	// Welcome returns the record that begins the feed, or gives it a new key. number is 0 without a path on the socket.
	Welcome(number uint64, key []byte) []byte
	// Reserve takes the memory for the session's copy of a packet, and reports whether there was enough.
	Reserve(size int) bool
	// Release undoes Reserve. It runs without the lock.
	Release(size int)
	// Post sends a packet in the session, and passes the outcome to Packet.Finish. more says that another message
	// follows at once. It runs without the lock.
	Post(p *Packet, more bool)
	// Arrived says that the client has a packet. reported is true if it has said so on the socket.
	Arrived(p *Packet, reported bool)
	// Finished says that the session has delivered or lost a packet. It is called also after the feed was closed.
	Finished(p *Packet, err error)
}

// A Backlog describes the records that wait in a source.
type Backlog struct {
	Bytes  int
	First  int  // the size of the first record
	Window int  // with so many bytes in flight, the feed sends only probes
	More   bool // there are records beyond Bytes
	Full   bool // the backlog cannot grow, so waiting would not make a fuller packet
	Held   bool // the records must wait for an acknowledgement
	Urgent bool // the records must not wait for a change to the socket
	Bulk   bool // the welcome must not pass what an earlier feed has left on the bulk lane
}

// A Limit says how much a packet may hold.
type Limit struct {
	Full int // the size at which it takes no further record
	Max  int // the size that only its first record may exceed
}

// Admits reports whether a packet of this size takes a further record.
func (l Limit) Admits(size, record int) bool {
	return size == 0 || size < l.Full && size+record <= l.Max
}

// A Packet is a part of a feed.
type Packet struct {
	Index   uint64
	Path    Path
	Records [][]byte // none is empty; equal records of different feeds should share their memory
	Size    int      // of the records that Source.Fill has added
	Lazy    bool     // nobody waits for its acknowledgement
	Confirm bool     // the session may count it as delivered only when the client has applied it
	Content any      // for the source

	feed     *Feed
	inWindow int // what it counts in the shared window
	err      error
}

// Feed returns the packet's feed.
func (p *Packet) Feed() *Feed { return p.feed }

// AppendTo appends the packet's records to its head.
func (p *Packet) AppendTo(head []byte) []byte {
	size := 0
	for _, record := range p.Records {
		size += len(record)
	}
	data := slices.Grow(head, size)
	for _, record := range p.Records {
		data = append(data, record...)
	}
	return data
}

// Finish records the session's outcome for the next round. It needs no lock, and does not block.
func (p *Packet) Finish(err error) {
	p.feed.source.Release(p.Size)
	p.err = err
	p.feed.feeder.finish(p)
}
