package amqp

import (
	"log/slog"
	"math"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/node/internal/protocol/inbound"
)

// BenchmarkQueue measures the node's work to take, deliver and settle one message, without sockets or a client library.
func BenchmarkQueue(b *testing.B) {
	check := func(_ any, err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	memory := &broker.Memory{}
	resolver, err := destinations.New("localhost", destinations.Config{}, memory)
	check(nil, err)
	s := &Server{Broker: memory, Resolver: resolver, Auth: auth.New(nil, auth.Options{})}
	s.Logger = slog.New(slog.DiscardHandler)
	conn, far := net.Pipe()
	defer conn.Close()
	go s.Serve(far)
	check(conn.Write(slices.Concat([]byte(codec.ProtocolAMQP), encodeFrame(&codec.Open{}), encodeFrame(&codec.Begin{}),
		encodeFrame(&codec.Attach{Target: codec.Encode(&codec.Target{Address: "q"})}),
		encodeFrame(&codec.Attach{Handle: 1, Receiver: true, Source: codec.Encode(&codec.Source{Address: "q"})}),
		encodeFrame(&codec.Flow{IncomingWindow: math.MaxInt32, Handle: codec.Some(1), LinkCredit: codec.Some(1 << 30)}),
	)))
	in := input{buffer: inbound.NewBuffer(conn), limit: maxFrameSize}
	check(in.take(codec.HeaderSize))
	message, out := addressed("q", strings.Repeat("x", 100)), []byte(nil)
	b.ReportAllocs()
	for sent, received := uint32(0), uint32(0); b.Loop(); {
		out = codec.AppendFrame(out, codec.FrameAMQP, 0, &codec.Transfer{DeliveryID: codec.Some(sent)}, message)
		if sent++; sent%100 != 0 {
			continue
		}
		check(conn.Write(out))
		for out = out[:0]; received < sent; {
			f, err := in.next(codec.FrameAMQP)
			if check(nil, err); f.Body.Descriptor() == codec.TypeTransfer {
				accept := codec.Disposition{Receiver: true, First: received, Settled: true, State: codec.Accepted}
				out, received = codec.AppendFrame(out, codec.FrameAMQP, 0, &accept), received+1
			}
		}
	}
}
