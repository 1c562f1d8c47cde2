package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/oserror"
	"github.com/hyroute/hyroute/node/server"
	"github.com/hyroute/hyroute/node/turn"
)

func serveCommand() *cobra.Command {
	var o serveOptions
	c := &cobra.Command{
		Use:   "serve",
		Short: "Run a node",
		Long: "Run a node: relay, name registry, queues and topics, and the demo page.\n\n" +
			"Every flag can also be set in the environment: --tls-cert is HYROUTE_TLS_CERT. The command line wins.\n" +
			"SIGHUP reloads the configuration. SIGTERM tells all clients and shuts down.",
		Example: "  hyroute serve\n" +
			"  hyroute serve --listen :443 --domain example.org --config node.yaml --data data \\\n" +
			"    --tls-cert cert.pem --tls-key key.pem --stun\n" +
			"  hyroute serve --config node.yaml --check",
		Args: argumentCount(0, 0, "no arguments (write --stun=ADDRESS and --turn=ADDRESS with an equals sign)"),
		RunE: func(c *cobra.Command, _ []string) error {
			if err := flagsFromEnvironment(c.Flags()); err != nil {
				return err
			}
			if err := checkStorageFlags(c.Flags()); err != nil {
				return err
			}
			log := c.ErrOrStderr()
			if !o.check {
				o.logBuffer = bufferOutput(c.Root())
			}
			config, err := o.config(log)
			if err != nil {
				return err
			}
			inDefaultFolder := chooseStorage(&config, c.Flags())
			if o.check {
				return checkNode(config, c.OutOrStdout())
			}
			return runNode(c, config, inDefaultFolder)
		},
	}
	o.flags(c)
	return c
}

func checkNode(config server.Config, out io.Writer) error {
	warnings, err := server.Check(config)
	if err != nil {
		return err
	}
	for _, warning := range warnings {
		config.Logger.Warn(warning)
	}
	_, err = fmt.Fprintln(out, "The configuration is valid.")
	return err
}

func runNode(c *cobra.Command, config server.Config, inDefaultFolder bool) (err error) {
	ctx := c.Context()
	reload, stop := reloadSignals() // before the node starts, because an unhandled SIGHUP would kill it
	defer stop()
	config.ManageMemory = true
	var s *server.Server
	if inDefaultFolder {
		s, err = startInDefaultFolder(ctx, &config)
	} else {
		s, err = server.StartContext(ctx, config)
	}
	if err != nil && ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return listenProblem(err)
	}
	defer s.Close()
	flushOutput(c, startFlushLimit) // the warnings come before the start-up lines, and later log lines after them
	fmt.Fprintln(c.OutOrStdout(), strings.Join(startupLines(s, config), "\n"))
	flushOutput(c, startFlushLimit)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-reload:
			logReload(config.Logger, config.ConfigFile, s.Reload())
		}
	}
}

func logReload(logger *slog.Logger, file string, err error) {
	if err != nil {
		logger.Error("the configuration stays as it was", "error", err)
	} else {
		logger.Warn("the configuration was read again", "file", file)
	}
}

// startupLines returns the lines that say where the node listens. Scripts parse them, so their wording must not change.
func startupLines(s *server.Server, config server.Config) (lines []string) {
	host := reachable(s.Addr(server.HTTP))
	web := "http://"
	socket := "ws://"
	if strings.HasPrefix(s.URL(), "wss:") {
		web = "https://"
		socket = "wss://"
	}
	if config.Web != nil {
		lines = append(lines, "The page is at "+web+host)
	}
	lines = append(lines, "The Message Node of "+config.Domain+" is at "+cmp.Or(config.PublicURL, socket+host+"/ws"))
	if relay := s.TURN(); relay != nil {
		lines = append(lines, describeTURN(relay))
	}
	if id := s.PeerID(); id != "" {
		lines = append(lines, "Peers know this node by "+id)
	}
	for _, name := range []string{server.STOMP, server.MQTT, server.AMQP, server.STUN} {
		if at := s.Addr(name); at != nil {
			lines = append(lines, strings.ToUpper(name)+" is at "+reachable(at))
		}
	}
	if s.ServesAPI() {
		lines = append(lines, "The HTTP API is at "+web+host+"/api/v1/")
	}
	if at := s.Addr(server.Metrics); at != nil {
		lines = append(lines, "Metrics are at "+web+reachable(at)+"/metrics")
	}
	if config.Pprof {
		lines = append(lines, "Profiles are at "+web+reachable(s.Addr(server.Metrics))+"/debug/pprof/")
	}
	if config.Console != nil {
		lines = append(lines, "The console is at "+web+host+"/console/")
	}
	if config.DataDir != "" {
		lines = append(lines, "The data is stored in "+config.DataDir)
	} else if config.InMemory {
		lines = append(lines, "The data is in memory only, and a restart loses it")
	}
	return lines
}

// listenProblem adds a hint to the common errors from opening a listener.
func listenProblem(err error) error {
	e, ok := errors.AsType[*server.ListenError](err)
	if !ok {
		return err
	}
	flag := "--" + e.Name
	if e.Name == server.HTTP {
		flag = "--listen"
	}
	switch {
	case oserror.IsAddressInUse(err):
		return fmt.Errorf("%s is in use: stop the other program, or choose another address with %s", e.Address, flag)
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("no permission to listen on %s: choose a port above 1023 with %s", e.Address, flag)
	case errors.Is(err, turn.ErrNoAddress):
		return fmt.Errorf("%w: set it with --turn-ip", e.Err)
	}
	return err
}

// reachable returns the host:port at which a browser on this computer reaches a listener. It prefers localhost, because
// browsers offer WebCrypto there even without TLS.
func reachable(address net.Addr) string {
	host, port, err := net.SplitHostPort(address.String())
	if err != nil {
		return address.String()
	}
	if ip := net.ParseIP(host); ip != nil && (ip.IsUnspecified() || ip.IsLoopback()) {
		host = "localhost"
	}
	return net.JoinHostPort(host, port)
}
