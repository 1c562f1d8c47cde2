package fanout

import (
	"encoding/binary"
	"errors"

	"github.com/hyroute/hyroute/internal/feedwire"
)

// A bundle holds packets for the members at one other node. It contains each distinct record once:
//
//	bundle = packet*
//	packet = stamp headerLength header keyLength key count record*
//	record = 0 length bytes | number
//
// Numbers are unsigned LEB128. Records are numbered from 1, in the order in which they first appear.
type bundle struct {
	data    []byte
	feeds   []*Feed
	numbers map[*byte]uint64 // of the records, by the address of their first byte
}

// A bundledPacket is a packet as the member's node reads it from a bundle.
type bundledPacket struct {
	stamp   uint64
	header  feedwire.Header
	key     []byte
	records [][]byte
}

var errMalformedBundle = errors.New("malformed bundle")

func newBundle() *bundle { return &bundle{numbers: map[*byte]uint64{}} }

func (b *bundle) add(p Packet, origin uint64) {
	header := feedwire.Header{Feed: p.Feed.Number, Origin: origin, Index: p.Index, Prompt: p.Prompt}
	var space [32]byte
	b.feeds = append(b.feeds, p.Feed)
	b.addNumber(p.To.Stamp)
	b.addBytes(header.Append(space[:0]))
	b.addBytes(p.Feed.Key)
	b.addNumber(uint64(len(p.Records)))
	for _, record := range p.Records {
		number := b.numbers[&record[0]]
		b.addNumber(number)
		if number == 0 {
			b.numbers[&record[0]] = uint64(len(b.numbers) + 1)
			b.addBytes(record)
		}
	}
}

func (b *bundle) addNumber(n uint64) { b.data = binary.AppendUvarint(b.data, n) }

func (b *bundle) addBytes(field []byte) {
	b.addNumber(uint64(len(field)))
	b.data = append(b.data, field...)
}

// readBundle calls visit for each packet. The packet is valid only during the call.
func readBundle(data []byte, visit func(*bundledPacket)) error {
	r := bundleReader{rest: data}
	var p bundledPacket
	for len(r.rest) > 0 {
		r.packet(&p)
		if r.err == nil {
			visit(&p)
		}
	}
	return r.err
}

// A bundleReader yields zero values after its first error.
type bundleReader struct {
	rest    []byte
	records [][]byte
	err     error
}

func (r *bundleReader) packet(p *bundledPacket) {
	p.stamp = r.number()
	header, _, err := feedwire.ReadHeader(r.bytes())
	if err != nil {
		r.fail()
	}
	p.header = header
	p.key = r.bytes()
	p.records = p.records[:0]
	for count := r.number(); count > 0 && r.err == nil; count-- {
		p.records = append(p.records, r.record())
	}
}

func (r *bundleReader) record() []byte {
	number := r.number()
	if number == 0 {
		r.records = append(r.records, r.bytes())
		number = uint64(len(r.records))
	}
	if number > uint64(len(r.records)) {
		r.fail()
		return nil
	}
	return r.records[number-1]
}

func (r *bundleReader) number() uint64 {
	value, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[size:]
	return value
}

func (r *bundleReader) bytes() []byte {
	size := r.number()
	if size > uint64(len(r.rest)) {
		r.fail()
		return nil
	}
	field := r.rest[:size]
	r.rest = r.rest[size:]
	return field
}

func (r *bundleReader) fail() {
	r.rest = nil
	r.err = errMalformedBundle
}
