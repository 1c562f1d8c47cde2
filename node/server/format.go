package server

import (
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/web"
)

var formatInfo = prometheus.NewDesc(namespace+"_storage_format_info",
	"The journal's format, and this node's release.", []string{"format", "release"}, nil)

func formatMetric() prometheus.Metric {
	return prometheus.MustNewConstMetric(formatInfo, prometheus.GaugeValue, 1, strconv.Itoa(journal.Format), web.Version())
}

// announceFormat says which journal format this node reads, until conn closes. A queue owner of release 0.9.0 stores no
// events, and offloads and erases nothing, until all members have answered. protocol(1)
func announceFormat(conn *natsconn.Conn, m *mesh.Mesh) error {
	answer := fmt.Appendf(nil, "%x %d %s", m.ID(), journal.Format, web.Version())
	_, err := conn.NATS.Subscribe(conn.Subject("journal-format"), func(question *nats.Msg) {
		_ = question.Respond(answer) // the owner asks again
	})
	return err
}
