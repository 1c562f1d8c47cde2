package node

import (
	"encoding/binary"
	"time"

	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
)

// remoteGauge returns the gauge of a new socket at another node.
func remoteGauge(measured bool) *pacing.Gauge {
	gauge := new(pacing.Gauge)
	if !measured {
		gauge.Store(pacing.Unlimited)
	}
	return gauge
}

// A progressRecord carries the progress of one socket to other nodes. It has durations, because their clocks may differ.
type progressRecord struct {
	Stamp            uint64
	Still, RoundTrip time.Duration
	_                int64 // a field of the record that nobody reads. protocol(1)
	Rate, Limit      int64
}

// shareProgress sends the measurements of the local socket with this stamp to the other nodes.
func shareProgress(m *mesh.Mesh, stamp uint64, p pacing.Progress) {
	fields := progressRecord{
		Stamp: stamp, Still: min(time.Since(p.MovedAt), time.Hour), RoundTrip: p.RoundTrip,
		Rate: int64(p.Rate), Limit: int64(p.Limit),
	}
	record, _ := binary.Append(nil, binary.BigEndian, fields) // the type has a fixed size
	m.Broadcast(mesh.SocketProgress, record)
}

func readProgress(record []byte) (stamp uint64, p pacing.Progress, err error) {
	var fields progressRecord
	_, err = binary.Decode(record, binary.BigEndian, &fields)
	now := time.Now()
	return fields.Stamp, pacing.Progress{
		MovedAt: now.Add(-fields.Still), RoundTrip: fields.RoundTrip, Rate: int(fields.Rate), Limit: int(fields.Limit),
	}, err
}
