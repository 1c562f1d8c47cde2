// Package servers starts the brokers that several benchmarks compare.
package servers

import (
	"net"
	"path/filepath"
	"strings"

	"github.com/hyroute/hyroute/internal/testbed/process"
)

// A Server is a running broker, with the address of each protocol that it serves.
type Server struct {
	process.Process
	MQTT, STOMP, AMQP, NATS, HTTP, Redis string
}

// FreeAddresses returns n distinct unused loopback addresses.
func FreeAddresses(n int) (addresses []string, err error) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		addresses = append(addresses, l.Addr().String())
	}
	return addresses, nil
}

// Port returns the port of host:port.
func Port(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }

// Hyroute starts a node. An empty config means the defaults.
func Hyroute(binary, config string) (*Server, error) {
	binary, err := filepath.Abs(binary)
	if err != nil {
		return nil, err
	}
	at, err := FreeAddresses(3)
	if err != nil {
		return nil, err
	}
	s := &Server{HTTP: at[0], MQTT: at[1], STOMP: at[2]}
	s.Ports = at
	s.Args = []string{binary, "serve", "--no-web", "--listen", s.HTTP, "--mqtt", s.MQTT, "--stomp", s.STOMP}
	if config != "" {
		s.Args, s.Files = append(s.Args, "--config", "node.yaml"), map[string]string{"node.yaml": config}
	}
	return s, s.Start()
}

// Mosquitto starts Mosquitto without the limits that would make it drop messages.
func Mosquitto() (*Server, error) {
	at, err := FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	config := "listener " + Port(at[0]) + " 127.0.0.1\n" +
		"allow_anonymous true\nmax_inflight_messages 0\nmax_queued_messages 0\nlog_type error\nuser root\n"
	s := &Server{MQTT: at[0], Process: process.Process{
		// Go lowers the limit on open files again for the programs that it starts.
		Args:  []string{"sh", "-c", `ulimit -n "$(ulimit -Hn)"; exec mosquitto -c mosquitto.conf`},
		Files: map[string]string{"mosquitto.conf": config},
		Ports: at,
	}}
	return s, s.Start()
}

// Centrifugo starts Centrifugo. settings are further members of its JSON configuration.
func Centrifugo(binary, settings string) (*Server, error) {
	binary, err := filepath.Abs(binary)
	if err != nil {
		return nil, err
	}
	at, err := FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	// Centrifugo sends usage statistics to its makers unless that is turned off.
	config := `{"http_server": {"address": "127.0.0.1", "port": ` + Port(at[0]) + `}, "log": {"level": "error"},` +
		`"usage_stats": {"disabled": true},` + settings + `}`
	s := &Server{HTTP: at[0], Process: process.Process{
		Args:  []string{binary, "--config", "config.json"},
		Files: map[string]string{"config.json": config},
		Ports: at,
	}}
	return s, s.Start()
}

// NATS starts a NATS server with JetStream, as a process of its own.
func NATS(binary string) (*Server, error) {
	binary, err := filepath.Abs(binary)
	if err != nil {
		return nil, err
	}
	at, err := FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	s := &Server{NATS: at[0], Process: process.Process{
		Args:  []string{binary, "--addr", "127.0.0.1", "--port", Port(at[0]), "--jetstream", "--store_dir", "data"},
		Ports: at,
	}}
	return s, s.Start()
}

// Redis starts the redis-server on the PATH, which stores nothing on disk.
func Redis() (*Server, error) {
	at, err := FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	s := &Server{Redis: at[0], Process: process.Process{
		Args:  []string{"redis-server", "--bind", "127.0.0.1", "--port", Port(at[0]), "--save", ""},
		Ports: at,
	}}
	return s, s.Start()
}
