package natsconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	missedPings      = 2 // pings in each timeout; a connection that misses them all is dropped
	handshakeTimeout = 10 * time.Second
	attemptTimeout   = 3 * time.Second
	reportInterval   = 10 * time.Second
	retryPause       = 200 * time.Millisecond
)

// A Conn is a connection to NATS on behalf of one domain. It reconnects until it is closed.
type Conn struct {
	NATS      *nats.Conn
	JetStream jetstream.JetStream
	Replicas  int // for every stream and bucket
	Logger    *slog.Logger

	token string // the domain, as NATS allows it in names
	next  *destination
}

func connect(urls, domain string, logger *slog.Logger, options ...nats.Option) (*Conn, error) {
	logger = cmp.Or(logger, slog.New(slog.DiscardHandler))
	next := &destination{}
	nc, err := nats.Connect(urls, append(options,
		nats.Name("hyroute "+domain), nats.MaxReconnects(-1), nats.ReconnectWait(retryPause),
		nats.IgnoreAuthErrorAbort(),
		nats.NoCallbacksAfterClientClose(), nats.ReconnectToServer(next.pick),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { logger.Warn("NATS error", "error", err) }),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) { logger.Warn("disconnected from NATS", "error", err) }),
		nats.ReconnectHandler(func(*nats.Conn) { logger.Warn("reconnected to NATS") }),
	)...)
	if err != nil {
		return nil, err
	}
	js, err := jetstream.New(nc)
	if err != nil {
		nc.Close()
		return nil, err
	}
	c := &Conn{NATS: nc, JetStream: js, Replicas: 1, Logger: logger, token: escape(domain), next: next}
	if nc.ConnectedClusterName() != "" {
		c.Replicas = 3
	}
	return c, nil
}

// escape maps distinct domains to distinct tokens.
func escape(domain string) string {
	var token strings.Builder
	for _, b := range []byte(domain) {
		switch {
		case b >= 'a' && b <= 'z', b >= '0' && b <= '9', b == '-':
			token.WriteByte(b)
		case b == '.':
			token.WriteByte('_')
		default:
			fmt.Fprintf(&token, "X%02x", b)
		}
	}
	return token.String()
}

// Name returns the name of the domain's stream or bucket for a purpose, such as hyroute_example_org_journal.
func (c *Conn) Name(purpose string) string { return "hyroute_" + c.token + "_" + purpose }

// BucketStream returns the name of the stream that holds the domain's bucket for a purpose.
func (c *Conn) BucketStream(purpose string) string { return "KV_" + c.Name(purpose) }

// Subject returns a subject of the domain, such as hyroute.example_org.journal.
func (c *Conn) Subject(suffix string) string { return "hyroute." + c.token + "." + suffix }

// Close closes the connection.
func (c *Conn) Close() { c.NATS.Close() }

// Bucket opens the domain's key-value bucket for the purpose config.Bucket, and creates it if it is missing. It waits
// for JetStream as Retry does.
func (c *Conn) Bucket(ctx context.Context, config jetstream.KeyValueConfig) (jetstream.KeyValue, error) {
	return c.LargeBucket(ctx, config, 0)
}

// LargeBucket is Bucket for a bucket that holds more than a few values. See Share for its size limit.
func (c *Conn) LargeBucket(
	ctx context.Context, config jetstream.KeyValueConfig, share Share,
) (bucket jetstream.KeyValue, err error) {
	config.Bucket = c.Name(config.Bucket)
	config.Replicas = c.Replicas
	reported := time.Now()
	err = Retry(ctx, func(ctx context.Context) error {
		if bucket, err = c.JetStream.KeyValue(ctx, config.Bucket); errors.Is(err, jetstream.ErrBucketNotFound) {
			bucket, err = CreateBucket(ctx, c.JetStream, config, share)
		}
		if Temporary(err) && time.Since(reported) > reportInterval {
			c.Logger.Warn("waiting for JetStream: it needs a majority of its servers, and all at the first start",
				"replicas", c.Replicas, "error", err)
			reported = time.Now()
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("open the NATS bucket %s: %w", config.Bucket, err)
	}
	return bucket, nil
}
