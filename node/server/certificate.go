package server

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/pemfile"
	"github.com/hyroute/hyroute/node/destinations"
)

// certificateRetry is the time between two attempts to load files that were refused and look unchanged. A new owner or
// a passing I/O error does not show in a fileStamp.
const certificateRetry = time.Second

// A certificate is a TLS key pair that is reloaded when its files change. Each handshake checks the files.
type certificate struct {
	files  destinations.TLS
	logger *slog.Logger

	mu      sync.Mutex
	current *pemfile.KeyPair
	expired bool         // current has expired, and a warning has said so
	stamps  [2]fileStamp // the state of both files at the last attempt to load them
	triedAt time.Time
	refusal string // why that attempt failed, or ""
}

type fileStamp struct {
	modified, size int64
	mode           fs.FileMode
}

func loadCertificate(files destinations.TLS, logger *slog.Logger) (*certificate, error) {
	if files.Cert == "" || files.Key == "" {
		return nil, errors.New("TLS needs both a certificate and a key: tls.cert and tls.key, or --tls-cert and --tls-key")
	}
	c := &certificate{files: files, logger: logger}
	pair, err := c.read()
	if err != nil {
		return nil, err
	}
	c.use(pair)
	return c, nil
}

func (c *certificate) stat() (stamps [2]fileStamp) {
	for i, name := range []string{c.files.Cert, c.files.Key} {
		if info, err := os.Stat(name); err == nil {
			stamps[i] = fileStamp{info.ModTime().UnixNano(), info.Size(), info.Mode()}
		}
	}
	return stamps
}

func (c *certificate) read() (*pemfile.KeyPair, error) {
	c.stamps = c.stat()
	c.triedAt = time.Now()
	pair, err := pemfile.ReadKeyPair(c.files.Cert, c.files.Key)
	if err != nil {
		return nil, fmt.Errorf("load the TLS certificate: %w", err)
	}
	return pair, nil
}

func (c *certificate) use(pair *pemfile.KeyPair) {
	c.current = pair
	c.expired = time.Now().After(pair.Expiry())
	c.refusal = ""
}

func (c *certificate) refuse(err error) {
	if err.Error() != c.refusal {
		c.logger.Error("keeping the previous TLS certificate", "error", err)
	}
	c.refusal = err.Error()
}

// checkRenewal refuses to replace a sound pair by one that clients may reject. If both have faults, the new one is more
// likely to work.
func (c *certificate) checkRenewal(old, next *pemfile.KeyPair) error {
	warnings := next.Warnings(time.Now())
	if next.DropsIssuerOf(old) {
		warnings = append(warnings, c.files.Cert+": the intermediate certificate is missing; give the full chain")
	}
	if len(warnings) == 0 || len(old.Warnings(time.Now())) > 0 {
		return nil
	}
	return errors.New(strings.Join(warnings, "; "))
}

// takeOver applies checkRenewal to a certificate that a reload of the configuration has read.
func (c *certificate) takeOver(old *certificate) {
	previous := old.inUse()
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.checkRenewal(previous, c.current); err != nil {
		c.use(previous)
		c.refuse(err)
	}
}

// inUse returns the current pair without checking the files.
func (c *certificate) inUse() *pemfile.KeyPair {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current
}

// get returns the current pair, after reloading it if the files have changed. It keeps the previous pair while the
// files are faulty, as they are halfway through a renewal.
func (c *certificate) get() *pemfile.KeyPair {
	c.mu.Lock()
	defer c.mu.Unlock()
	retry := c.refusal != "" && time.Since(c.triedAt) >= certificateRetry
	if retry || c.stat() != c.stamps {
		c.reload()
	}
	if !c.expired && time.Now().After(c.current.Expiry()) {
		c.expired = true
		c.logWarnings()
	}
	return c.current
}

func (c *certificate) reload() {
	pair, err := c.read()
	if err == nil {
		err = c.checkRenewal(c.current, pair)
	}
	if err != nil {
		c.refuse(err)
		return
	}
	c.use(pair)
	c.logger.Info("reloaded the TLS certificate", "file", c.files.Cert)
	c.logWarnings()
}

func (c *certificate) logWarnings() {
	for _, warning := range c.current.Warnings(time.Now()) {
		c.logger.Warn(warning)
	}
}
