package roomwire

import (
	"hash/fnv"
	"strconv"
)

// Unordered values are specified in docs/internals/room-protocol.md.
const (
	// EarlyCopies is the Packet.After of copies that may overtake earlier batches. No receiver has that batch.
	EarlyCopies = maxNumber
	// UnorderedTarget is the Packet.Target that tells the node that all batches with a key are unordered.
	UnorderedTarget = 1
	// EarlyEpoch is the Feed.Epoch of records that overtake the feed. No service has it.
	EarlyEpoch = 0
	// EarlyLane carries early copies in a session.
	EarlyLane = "hyroute.unordered"
	// MaxEarlyPackets is how many packets of early copies may be in flight to a receiver.
	MaxEarlyPackets = 4
	// MaxUnordered is the size above which a value keeps its order, because its copies would delay others.
	MaxUnordered = 16 << 10
	// MaxDatagramValue is the size up to which a value and its key fit one IP packet.
	MaxDatagramValue = 1000

	maxDatagram = 1100
)

// DatagramTag identifies the datagrams from one member to another, among those between their runtimes.
func DatagramTag(senderID, targetID string, target uint64) uint64 {
	hash := fnv.New32a()
	hash.Write([]byte(senderID + targetID + strconv.FormatUint(target, 10)))
	return uint64(hash.Sum32() >> 2)
}

// EncodeDatagrams packs batches for the member with the number target. Without batches, it returns a receipt.
func EncodeDatagrams(tag, target uint64, batches []Batch) (datagrams [][]byte) {
	datagram := appendNumbers(nil, tag)
	for i, b := range batches {
		b.View -= target // the difference is shorter
		encoded := b.Append(nil)
		if i > 0 && len(datagram)+len(encoded) > maxDatagram {
			datagrams = append(datagrams, datagram)
			datagram = appendNumbers(nil, tag)
		}
		datagram = append(datagram, encoded...)
	}
	return append(datagrams, datagram)
}

// ReadDatagram decodes a datagram, whose bodies share memory with data. The receiver must add its number to each View.
func ReadDatagram(data []byte) (tag uint64, batches []Batch, err error) {
	r := reader{rest: data}
	tag = r.number()
	for len(r.rest) > 0 {
		batches = append(batches, r.batch())
	}
	return tag, batches, r.err
}
