package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"

	"github.com/hyroute/hyroute/internal/textfile"
	"github.com/hyroute/hyroute/node/destinations"
)

// A certificate is a TLS key pair that is reloaded when its files change. Each handshake checks the files.
type certificate struct {
	files  destinations.TLS
	logger *slog.Logger

	mu      sync.Mutex
	stamps  [2]fileStamp // the state of both files at the last attempt to load them
	current *tls.Certificate
}

type fileStamp struct{ modified, size int64 }

func loadCertificate(files destinations.TLS, logger *slog.Logger) (*certificate, error) {
	if files.Cert == "" || files.Key == "" {
		return nil, errors.New("TLS needs both a certificate and a key: tls.cert and tls.key, or --tls-cert and --tls-key")
	}
	c := &certificate{files: files, logger: logger}
	return c, c.load()
}

func (c *certificate) stat() (stamps [2]fileStamp) {
	for i, name := range []string{c.files.Cert, c.files.Key} {
		if info, err := os.Stat(name); err == nil {
			stamps[i] = fileStamp{info.ModTime().UnixNano(), info.Size()}
		}
	}
	return stamps
}

func (c *certificate) load() error {
	c.stamps = c.stat()
	pair, err := textfile.KeyPair(c.files.Cert, c.files.Key)
	if err != nil {
		return fmt.Errorf("load TLS certificate %s with key %s: %w", c.files.Cert, c.files.Key, err)
	}
	c.current = &pair
	return nil
}

// get returns the current certificate, after reloading it if the files have changed. It keeps the previous certificate
// while the files are unusable, as they are halfway through a renewal.
func (c *certificate) get() *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stat() != c.stamps {
		if err := c.load(); err != nil {
			c.logger.Error("keeping the previous TLS certificate", "error", err)
		} else {
			c.logger.Info("reloaded the TLS certificate", "file", c.files.Cert)
		}
	}
	return c.current
}
