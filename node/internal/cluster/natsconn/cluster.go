package natsconn

import (
	"errors"
	"net"
	"net/url"
	"strconv"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

const (
	clusterName = "hyroute"
	// copyWindow bounds the bytes in flight to a member that copies a stream. With NATS's default of 64 MiB, pings wait
	// behind the data on a slow link, the route is dropped, and the copy starts again.
	copyWindow = 1 << 20
)

// Cluster configures the routes between embedded servers.
type Cluster struct {
	Listen    string        // host:port for the other members
	Members   []string      // host:port of every member, this one included
	Secret    string        // the same on every member
	OldSecret string        // also accepted, and proved, while Secret changes; may be empty
	Domain    string        // the same too, or the members would look joined and share nothing
	Timeout   time.Duration // until a silent route is dropped; default: that of nats-server
}

// CheckClusterSupport returns an error if an embedded server cannot be a member on this system. On 32 bits, a clustered
// nats-server 2.15 panics at its first statistics, because its field lastMetaSnapTime is not aligned for atomic access.
func CheckClusterSupport() error {
	if strconv.IntSize == 32 {
		return errors.New("--cluster needs a 64-bit system; on this one, run a single node, or use --nats")
	}
	return nil
}

func (c *Cluster) configure(o *server.Options) error {
	host, port, err := net.SplitHostPort(c.Listen)
	if err != nil {
		return err
	}
	o.Cluster = server.ClusterOpts{
		Name: clusterName, Host: host, NoAdvertise: true, PoolSize: 1, TLSTimeout: handshakeTimeout.Seconds(),
		PingInterval: c.Timeout / missedPings, MaxPingsOut: missedPings, WriteDeadline: c.Timeout,
	}
	if o.Cluster.Port, err = strconv.Atoi(port); err != nil {
		return err
	}
	for _, member := range c.Members {
		o.Routes = append(o.Routes, &url.URL{Scheme: "nats-route", Host: member})
	}
	o.JetStreamMaxCatchup = copyWindow
	// NATS tries to connect once a second
	o.ConnectErrorReports = 60
	o.ReconnectErrorReports = 60
	// nats-server starts routes only after its client listener. The token for that port never leaves the process.
	o.DontListen = false
	o.Host = "127.0.0.1"
	o.Port = server.RANDOM_PORT
	o.Cluster.TLSConfig, err = mutualTLS(c.Secret, c.OldSecret, c.Domain)
	return err
}
