package natsconn

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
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
	Listen  string        // host:port for the other members
	Members []string      // host:port of every member, this one included
	Secret  string        // the same on every member
	Domain  string        // the same too, or the members would look joined and share nothing
	Timeout time.Duration // until a silent route is dropped; default: that of nats-server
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
	o.Cluster.TLSConfig, err = mutualTLS(c.Secret, c.Domain)
	return err
}

// mutualTLS derives one certificate from the secret, which each member presents and demands. A route password alone
// would travel in the clear, as would the messages and passcodes that cross between nodes.
func mutualTLS(secret, domain string) (*tls.Config, error) {
	seed, err := hkdf.Key(sha256.New, []byte(secret), []byte(domain), "hyroute cluster route", ed25519.SeedSize)
	if err != nil {
		return nil, err
	}
	key := ed25519.NewKeyFromSeed(seed)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: clusterName}, DNSNames: []string{clusterName},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, SubjectKeyId: []byte(clusterName),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(certificate)
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: clusterName,
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		RootCAs:      trusted, ClientCAs: trusted, ClientAuth: tls.RequireAndVerifyClientCert,
	}, nil
}
