package rooms_test

import (
	"bytes"
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/hyroute/hyroute/host"
)

// lookupCounter counts the node's answers to lookups of prekeys.
type lookupCounter struct {
	net.Conn
	count *atomic.Int64
}

func (c lookupCounter) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.count.Add(int64(bytes.Count(p[:n], []byte(`"code":200,"peer":`))))
	return n, err
}

func TestMembersGetEachOthersPrekeysFromTheList(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, "")
	var lookups atomic.Int64
	o := host.Options{NoDirect: true, Encryption: host.EncryptionRequire}
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return lookupCounter{conn, &lookups}, err
	}
	var runtimes []*host.Runtime
	for range 3 {
		o.Listener = func(*host.Message) {}
		r := must(host.Connect(s.ctx, s.node.Load().URL(), o))
		t.Cleanup(func() { r.Close() })
		must(r.Join(s.ctx, roomName, host.JoinOptions{}))
		for _, other := range runtimes {
			check(t, r.Send(s.ctx, other.Address(), "hello"))
		}
		runtimes = append(runtimes, r)
	}
	if n := lookups.Load(); n > 0 {
		t.Errorf("%d lookups", n)
	}
}
