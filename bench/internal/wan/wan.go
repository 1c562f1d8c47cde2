//go:build linux

// Package wan joins a server and its clients by links with delay, loss and a limited rate. It forwards IP packets
// between TUN devices, so TCP and WebRTC react with their own congestion control, and the kernel needs no netem.
package wan

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/hyroute/hyroute/internal/testbed/lan"
)

// ServerIP is the address of the caller's own network namespace. The clients have the next ones.
const ServerIP = "10.98.0.1"

// Network has the server halfway between the clients, so the relayed and the direct path are equally long.
type Network struct {
	Clients []*lan.End
	Bytes   atomic.Int64 // of all IP packets that were sent
	devices []*os.File   // the server's, then the clients'
	link    atomic.Pointer[Link]
	running sync.WaitGroup
}

// New creates the network, at first without delay or loss. Call it once, inside the sandbox of package lan.
func New(clients int) (*Network, error) {
	n := new(Network)
	n.Set(Link{})
	names := []string{"wan"}
	for i := range clients {
		client := &lan.End{Name: fmt.Sprintf("wan-%c", 'a'+i), IP: fmt.Sprint("10.98.0.", 2+i)}
		n.Clients = append(n.Clients, client)
		names = append(names, client.Name)
	}
	for _, name := range names {
		device, err := openTUN(name)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("wan: /dev/net/tun: %w", err), n.Close())
		}
		n.devices = append(n.devices, device)
	}
	if err := n.configure(); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	for from := range n.devices {
		n.running.Go(func() { n.forward(from) })
	}
	return n, nil
}

// Set changes the link for all later packets.
func (n *Network) Set(l Link) { n.link.Store(&l) }

// UseCongestionControl selects the algorithm of later TCP connections on this network; "" is the system's default.
// It also forgets what the kernel has learned from earlier ones.
func (n *Network) UseCongestionControl(name string) error {
	route := "route replace 10.98.0.0/24 dev %s"
	if name != "" {
		route += " congctl " + name
	}
	commands := []string{fmt.Sprintf(route, "wan"), "tcp_metrics flush all"}
	for _, c := range n.Clients {
		in := "-n " + c.Name + " "
		commands = append(commands, in+fmt.Sprintf(route, "eth0"), in+"tcp_metrics flush all")
	}
	return ip(commands)
}

// Close stops forwarding. The namespaces end with the sandbox.
func (n *Network) Close() (err error) {
	for _, device := range n.devices {
		err = errors.Join(err, device.Close())
	}
	n.running.Wait()
	return err
}

func (n *Network) configure() error {
	const up = " txqueuelen 10000 up" // long enough to lose nothing while this process waits for a core
	commands := []string{"addr add " + ServerIP + "/24 dev wan", "link set wan" + up}
	for _, c := range n.Clients {
		in := "-n " + c.Name
		commands = append(commands, "netns add "+c.Name, "link set "+c.Name+" netns "+c.Name+" name eth0",
			in+" link set lo up", in+" addr add "+c.IP+"/24 dev eth0", in+" link set eth0"+up, in+" route add default dev eth0")
	}
	return ip(commands)
}

func ip(commands []string) error {
	for _, command := range commands {
		if out, err := exec.Command("ip", strings.Fields(command)...).CombinedOutput(); err != nil {
			return fmt.Errorf("wan: ip %s: %w: %s", command, err, out)
		}
	}
	return nil
}

// forward routes the IPv4 packets of one device. Multicast goes to all, because browsers find each other by mDNS.
func (n *Network) forward(from int) {
	lines, uplink := map[int]*line{}, new(time.Time)
	for to, device := range n.devices {
		if to != from {
			l := newLine(from == 0 || to == 0)
			l.uplink = uplink
			defer close(l.packets)
			lines[to] = l
			n.running.Go(func() { l.deliver(device) })
		}
	}
	for buffer := make([]byte, mtu); ; {
		size, err := n.devices[from].Read(buffer)
		if err != nil {
			return
		}
		if size < 20 || buffer[0]>>4 != 4 {
			continue
		}
		n.Bytes.Add(int64(size))
		for to, l := range lines {
			if destination := buffer[16:20]; destination[0] == 224 || int(destination[3]) == to+1 {
				l.send(*n.link.Load(), buffer[:size])
			}
		}
	}
}

func openTUN(name string) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), name), nil
}
