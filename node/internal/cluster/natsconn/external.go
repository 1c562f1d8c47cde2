package natsconn

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// External describes NATS servers that someone else runs.
type External struct {
	URLs        []string // may hold a token, or a user and a password
	Credentials string   // .creds file
	CA          string   // PEM file; default: the system's
	Cert, Key   string   // PEM files of a client certificate
	Replicas    int      // default: 3 on a cluster, otherwise 1
}

// options returns NATS options that read the files again for each connection, so that renewed credentials are used.
func (e External) options() (options []nats.Option) {
	if e.Credentials != "" {
		options = append(options, credentialsFile(e.Credentials).option())
	}
	var certificate nats.TLSCertHandler
	var roots nats.RootCAsHandler
	if e.Cert != "" {
		certificate = e.clientCertificate
	}
	if e.CA != "" {
		roots = e.rootCAs
	}
	if certificate != nil || roots != nil {
		options = append(options, nats.ClientTLSConfig(certificate, roots))
	}
	return options
}

// CheckFiles returns an error if the credentials or certificates cannot be loaded.
func (e External) CheckFiles() error {
	for _, option := range e.options() {
		if err := option(&nats.Options{}); err != nil {
			return err
		}
	}
	return nil
}

// Connect connects to one of the servers. The connection moves to another when its server is silent for the timeout.
func (e External) Connect(domain string, timeout time.Duration, logger *slog.Logger) (*Conn, error) {
	options := append(e.options(),
		nats.SetCustomDialer(strictDialer{timeout}), nats.FlusherTimeout(timeout),
		nats.Timeout(timeout), nats.PingInterval(timeout/missedPings), nats.MaxPingsOutstanding(missedPings))
	c, err := connect(strings.Join(e.URLs, ","), domain, logger, options...)
	if err == nil {
		err = requireJetStream(c, timeout/4)
	}
	if err != nil {
		hosts := make([]string, len(e.URLs))
		for i, url := range e.URLs {
			hosts[i] = url[strings.LastIndex(url, "@")+1:]
		}
		return nil, fmt.Errorf("connect to NATS at %s: %w", strings.Join(hosts, ","), err)
	}
	if e.Replicas == 0 && c.Replicas > 1 && standalone(c, timeout) {
		c.Replicas = 1
	}
	c.Replicas = cmp.Or(e.Replicas, c.Replicas)
	return c, nil
}

// standalone says whether JetStream runs on one server although that has a cluster name, as a leaf server does. It asks
// for something that only a cluster can do, with a stream that does not exist.
func standalone(c *Conn, timeout time.Duration) bool {
	var answer server.ApiResponse
	reply, err := c.NATS.Request(fmt.Sprintf(server.JSApiStreamLeaderStepDownT, c.Name("none")), nil, timeout)
	return err == nil && json.Unmarshal(reply.Data, &answer) == nil &&
		server.IsNatsErr(answer.Error, server.JSClusterRequiredErr)
}

// requireJetStream closes a connection whose account has no JetStream. It ignores other errors, which may be caused by
// an election.
func requireJetStream(c *Conn, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := c.JetStream.AccountInfo(ctx)
	if errors.Is(err, jetstream.ErrJetStreamNotEnabled) || errors.Is(err, jetstream.ErrJetStreamNotEnabledForAccount) {
		c.Close()
		return errors.New("JetStream is not enabled for this account")
	}
	return nil
}

// strictDialer closes a connection when a write to it fails. The NATS client would keep it, and block on it again.
// Its ReconnectOnFlusherError does not cover the writes that Publish and pings make themselves.
type strictDialer struct{ timeout time.Duration }

func (d strictDialer) Dial(network, address string) (net.Conn, error) {
	conn, err := net.DialTimeout(network, address, d.timeout)
	if err != nil {
		return nil, err
	}
	return strictConn{conn}, nil
}

type strictConn struct{ net.Conn }

func (c strictConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil {
		c.Close()
	}
	return n, err
}
