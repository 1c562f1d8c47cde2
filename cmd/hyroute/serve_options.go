package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/logbuffer"
	"github.com/hyroute/hyroute/node/server"
	"github.com/hyroute/hyroute/web"
)

// builtPage is the directory in which `make build` puts the demo page.
const builtPage = "web/dist"

// consoleFolder is the console's directory in builtPage. It is hidden, so that it is not served with the demo page.
const consoleFolder = ".console"

// serveOptions holds the flags of serve, and converts them to a server.Config.
type serveOptions struct {
	server.Config
	turn                     turnOptions
	storage                  storageOptions
	ice                      iceOptions
	proxies                  []string
	web, logFormat, logLevel string
	noWeb, verbose, check    bool
	console                  bool
	logBuffer                *logbuffer.Buffer // nil: the log is written directly
}

func (o *serveOptions) flags(c *cobra.Command) {
	f := c.Flags()
	f.SortFlags = false
	f.StringVar(&o.Listen, "listen", "127.0.0.1:8080", "`address` for HTTP and WebSocket; :8080 means all interfaces")
	f.StringVar(&o.Domain, "domain", "localhost", "`domain` in the addresses of this node's clients")
	f.StringVar(&o.ConfigFile, "config", "", "YAML `file` with logins, limits, queues and topics (docs/configuration.md)")
	f.StringVar(&o.DataDir, "data", "",
		"`folder` that keeps queues, topics and logs across restarts (default: "+dataRoot+"/DOMAIN-PORT)")
	f.BoolVar(&o.InMemory, "memory", false, "store nothing, so that a restart loses all messages and logs")
	f.BoolVar(&o.Anonymous, "anonymous", false,
		"admit everyone without a login; beyond loopback or behind a proxy, a node needs this or logins")
	f.BoolVar(&o.check, "check", false, "validate the flags and the configuration, then exit")
	f.StringVar(&o.TLS.Cert, "tls-cert", "", "PEM `file` with the certificate chain; turns on TLS for all TCP listeners")
	f.StringVar(&o.TLS.Key, "tls-key", "", "PEM `file` with the certificate's private key")
	f.StringVar(&o.STOMP, "stomp", "", "TCP `address` for STOMP, such as :61613 (WebSocket needs no flag)")
	f.StringVar(&o.MQTT, "mqtt", "", "TCP `address` for MQTT, such as :1883 (WebSocket needs no flag)")
	f.StringVar(&o.AMQP, "amqp", "", "TCP `address` for AMQP 1.0 and JMS, such as :5672 (WebSocket needs no flag)")
	f.BoolVar(&o.API, "api", false, "serve the HTTP API for backends at /api/v1/ (docs/http-api.md)")
	f.BoolVar(&o.console, "console", false, "serve a read-only console at /console/ (docs/console.md)")
	f.StringVar(&o.Metrics, "metrics", "", "`address` for Prometheus metrics, such as 127.0.0.1:9090")
	f.StringVar(&o.QueueMetrics, "queue-metrics", "", "report the depth of each queue that matches this `pattern`")
	f.BoolVar(&o.Pprof, "pprof", false, "serve Go's profiles at /debug/pprof/ on the --metrics address")
	f.StringVar(&o.PublicURL, "public-url", "",
		"WebSocket `URL` as clients see it behind a proxy: wss://example.org/ws")
	f.StringSliceVar(&o.proxies, "trusted-proxies", nil, "IP `addresses` or networks whose X-Forwarded-For is trusted")
	f.StringSliceVar(&o.Origins, "origins", nil,
		"`hosts` whose pages may connect, such as *.example.org or localhost:5173 "+
			"(default: all, but only local pages on loopback without logins)")
	f.StringVar(&o.STUN, "stun", "", "answer STUN on this UDP `address`, so that clients behind NAT can connect directly")
	f.Lookup("stun").NoOptDefVal = turnPort
	o.ice.flags(f)
	o.turn.flags(c)
	o.storage.flags(f)
	f.StringVar(&o.web, "web", "", "serve static files from this `folder` (default: the built-in page, or "+builtPage+")")
	f.BoolVar(&o.noWeb, "no-web", false, "serve no page")
	f.BoolVar(&o.AllowUnsigned, "allow-unsigned", false, "accept clients without a key, such as reTHINK (insecure)")
	f.DurationVar(&o.OfflineAfter, "offline-after", 40*time.Second, "`time` until a silent client counts as offline")
	f.DurationVar(&o.RoomGrace, "room-grace", 4*time.Second, "`time` until a disconnected room member counts as gone")
	f.DurationVar(&o.DrainDelay, "drain-delay", 0, "`time` to keep serving after SIGTERM while /readyz fails")
	f.StringVar(&o.logFormat, "log-format", "text", "log `format`: text or json")
	f.StringVar(&o.logLevel, "log-level", "warn", "log `level`: debug, info, warn or error")
	f.BoolVar(&o.verbose, "verbose", false, "same as --log-level debug")
}

func (o *serveOptions) config(log io.Writer) (server.Config, error) {
	var err error
	o.storage.apply(&o.Config)
	o.TURN, err = o.turn.config()
	if err = cmp.Or(err, o.checkValues(), o.ice.apply(&o.Config), o.readProxies(), o.openLog(log)); err != nil {
		return server.Config{}, usageError{err}
	}
	if o.console {
		o.Console, err = consoleFiles()
		if err != nil {
			return server.Config{}, err
		}
	}
	if o.noWeb {
		return o.Config, nil
	}
	if o.Web, err = pageFiles(o.web); err != nil && o.web == "" {
		o.Logger.Warn("the demo page is not built in; everything else is served (`make dist` or --web adds it)")
		err = nil
	}
	return o.Config, err
}

func (o *serveOptions) checkValues() error {
	if o.Listen == "" || o.Domain == "" {
		return errors.New("--listen and --domain must not be empty")
	}
	if o.OfflineAfter < time.Second {
		return fmt.Errorf("--offline-after must be at least 1s, got %v", o.OfflineAfter)
	}
	if o.QueueMetrics != "" && o.Metrics == "" {
		return errors.New("--queue-metrics needs --metrics")
	}
	if o.Pprof && o.Metrics == "" {
		return errors.New("--pprof needs --metrics, the listener that serves the profiles")
	}
	if o.DrainDelay < 0 {
		return fmt.Errorf("--drain-delay must not be negative, got %v", o.DrainDelay)
	}
	u, err := url.Parse(o.PublicURL)
	if o.PublicURL != "" && (err != nil || u.Scheme != "ws" && u.Scheme != "wss" || u.Host == "") {
		return fmt.Errorf("--public-url %s: expected ws://host/ws or wss://host/ws", o.PublicURL)
	}
	return nil
}

func (o *serveOptions) readProxies() error {
	for _, text := range o.proxies {
		text = strings.TrimSpace(text)
		network, err := netip.ParsePrefix(text)
		if ip, notIP := netip.ParseAddr(text); notIP == nil {
			network, err = ip.Prefix(ip.BitLen())
		}
		if err != nil {
			return fmt.Errorf("--trusted-proxies %s: expected an IP address or a network such as 10.0.0.0/8", text)
		}
		o.TrustedProxies = append(o.TrustedProxies, network)
	}
	return nil
}

func (o *serveOptions) openLog(w io.Writer) error {
	var level slog.Level
	if level.UnmarshalText([]byte(o.logLevel)) != nil {
		return fmt.Errorf("--log-level must be debug, info, warn or error, got %q", o.logLevel)
	}
	if o.verbose {
		level = slog.LevelDebug
	}
	switch options := (&slog.HandlerOptions{Level: level}); strings.ToLower(o.logFormat) {
	case "text":
		o.Logger = slog.New(slog.NewTextHandler(w, options))
	case "json":
		o.Logger = slog.New(slog.NewJSONHandler(w, options))
	default:
		return fmt.Errorf("--log-format must be text or json, got %q", o.logFormat)
	}
	if o.logBuffer != nil {
		o.Logger = o.logBuffer.Logger(o.Logger)
	}
	return nil
}

// consoleFiles returns the files of the console, which come with the demo page whatever --web names.
func consoleFiles() (fs.FS, error) {
	files, err := pageFiles("")
	if err != nil {
		return nil, errors.New("--console: the console is not built into this binary; " +
			"use a release or the binary of `make dist`, or start in a checkout after `make build`")
	}
	return fs.Sub(files, consoleFolder)
}

// pageFiles returns the files of the demo page and the WebAssembly module from folder. If folder is "", it returns the
// embedded files, or those in builtPage if none are embedded.
func pageFiles(folder string) (fs.FS, error) {
	if folder == "" {
		if files := web.Files(); files != nil {
			return files, nil
		}
		folder = builtPage
	}
	if _, err := os.Stat(folder + "/index.html"); err != nil {
		return nil, fmt.Errorf("there is no page in %s: index.html is missing (`make build` builds the demo page)",
			folder)
	}
	return os.DirFS(folder), nil
}
