//go:build unix

package server

import (
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/openfiles"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// inOwnProcess reports whether this process runs only the calling test. If not, it runs the test in one that does.
func inOwnProcess(t *testing.T) bool {
	const variable = "HYROUTE_TEST_OWN_PROCESS"
	if os.Getenv(variable) != "" {
		return true
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.timeout=5m", "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), variable+"=1")
	if output, err := child.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, output)
	}
	return false
}

func TestClientsBeyondTheOpenFileLimitAreToldWhy(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	const limit, reason = 512, "open-file limit is 512"
	check(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: limit}))
	n := start(t, "")
	contains(t, n.log.String(), "limits.connections is 65536, but the open-file limit of 512")
	early := n.open("")
	connectDevice := func() (*testclient.MQTTConn, error) {
		c := &testclient.MQTTConn{Conn: testclient.NewConn(n.dial(MQTT, "", false))}
		_, err := c.Login("meter", testclient.CleanStart, nil)
		return c, err
	}
	device := must(connectDevice())

	var files []*os.File
	for len(files) == 0 || int(files[len(files)-1].Fd()) < openfiles.Current().ForClients() {
		files = append(files, must(os.Open(os.DevNull)))
	}
	answers := map[string]string{"stomp": reason, "amqp": reason, "mqtt3": "20 0003", "mqtt5": "20 0097"}
	for protocol, want := range answers {
		contains(t, n.login(protocol, "", "").answer, want)
	}
	_, response, err := websocket.Dial(t.Context(), n.URL(), nil)
	if err == nil || response == nil || response.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("a WebSocket got %v", err)
	}
	contains(t, n.get(HTTP, "/api/v1/queues"), reason)
	contains(t, n.get(HTTP, "/readyz"), "200 OK")
	contains(t, n.get(Metrics, "/metrics"), `hyroute_limit_refusals_total{limit="open-file limit"} 6`)
	contains(t, early.register("early"), ok)

	// A returning device frees its place, and gets no refusal, after which it might not try again.
	if _, err := connectDevice(); err != io.EOF {
		t.Errorf("the returning device got %v", err)
	}
	if _, _, err := device.Next(); err != io.EOF {
		t.Errorf("its first connection got %v", err)
	}

	for _, file := range files {
		file.Close()
	}
	n.loginEverywhere("")
}

func TestSilentSurplusConnectionsGiveWay(t *testing.T) {
	const limit = openfiles.Limit(2) // every socket is surplus, and one may be open
	l := &reservingListener{Listener: must(net.Listen("tcp", anyPort)), limit: func() openfiles.Limit { return limit }}
	defer l.Close()
	var clients, accepted []net.Conn
	for range 2 {
		client := must(net.Dial("tcp", l.Addr().String()))
		defer client.Close()
		clients = append(clients, client)
		conn := must(l.Accept())
		defer conn.Close()
		accepted = append(accepted, conn)
	}
	if _, err := accepted[0].Write([]byte("x")); err == nil || asSurplus(accepted[1]) == nil {
		t.Error("the first connection is still open, or the second is not surplus")
	}
	check(t, clients[0].SetDeadline(time.Now().Add(timeouts.Long)))
	if _, err := clients[0].Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the first client got %v", err)
	}
}
