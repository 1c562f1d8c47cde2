package workers

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/clientid"
)

const (
	dialTimeout  = 10 * time.Second
	maxErrorText = 200

	durableHeader      = "Hyroute-Durable"
	onlyListenerHeader = "Hyroute-If-Listening"
	listeningHeader    = "Hyroute-Listening"
)

var noRedirects = &http.Client{
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

var errNotListening = errors.New("the object is no longer listening")

// dialTerms is what a dial tells the object (docs/internals/worker-protocol.md#listening-objects).
type dialTerms struct {
	durable      bool // the node also dials a listening object after a restart
	onlyListener bool // nobody has asked for the object, so it must not be created
}

// dialWorker opens an authenticated socket to an object. The object's name, which a client chose, never becomes part of
// the URL.
func dialWorker(
	ctx context.Context, w *destinations.Worker, domain, name string, terms dialTerms,
) (conn *websocket.Conn, listening bool, err error) {
	c := newCredential(domain, name)
	header := http.Header{
		"Authorization":    {c.header(purposeDial, w.Secret)},
		durableHeader:      {strconv.FormatBool(terms.durable)},
		onlyListenerHeader: {strconv.FormatBool(terms.onlyListener)},
	}
	conn, response, err := websocket.Dial(ctx, w.URL, &websocket.DialOptions{HTTPClient: noRedirects, HTTPHeader: header})
	switch {
	case response != nil && response.StatusCode == http.StatusGone && response.Header.Get(listeningHeader) == "false":
		return nil, false, errNotListening
	case err != nil && response != nil && response.StatusCode != http.StatusSwitchingProtocols:
		return nil, false, describeRefusal(response)
	case err != nil:
		return nil, false, err
	case !c.verify(purposeAccept, w.Secret, response.Header.Get(proofHeader)):
		conn.CloseNow()
		return nil, false, errors.New("the worker did not prove that it has the secret")
	}
	return conn, response.Header.Get(listeningHeader) == "true", nil
}

func describeRefusal(response *http.Response) error {
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorText))
	switch text := strings.TrimSpace(string(body)); {
	case response.StatusCode/100 == 3:
		return fmt.Errorf("the worker answered %s, and redirects are not followed", response.Status)
	case strings.HasPrefix(text, "hyroute: "):
		return fmt.Errorf("the worker answered %s: %s", response.Status, text)
	}
	return fmt.Errorf("the worker answered %s; check its log, and that it calls routeNodeRequest", response.Status)
}

// dialNode opens a socket to the node in memory, logged in as an object.
func dialNode(ctx context.Context, handler http.Handler, name string) (*websocket.Conn, error) {
	conn, _, err := websocket.Dial(ctx, "ws://localhost/ws", &websocket.DialOptions{
		HTTPClient:   &http.Client{Transport: localTransport{handler, clientid.WorkerRemote(name)}},
		Subprotocols: []string{node.Subprotocol},
	})
	return conn, err
}

// localTransport passes a WebSocket upgrade straight to a handler.
type localTransport struct {
	handler http.Handler
	remote  string
}

func (t localTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	request = request.Clone(request.Context())
	request.RemoteAddr = t.remote
	client, server := net.Pipe()
	w := &pipeWriter{conn: server, response: http.Response{Header: http.Header{}, Body: client}}
	t.handler.ServeHTTP(w, request)
	if w.response.StatusCode != http.StatusSwitchingProtocols {
		server.Close()
	}
	return &w.response, nil
}

// pipeWriter is an http.ResponseWriter whose connection is a pipe.
type pipeWriter struct {
	conn     net.Conn
	response http.Response
}

func (w *pipeWriter) Header() http.Header         { return w.response.Header }
func (w *pipeWriter) WriteHeader(status int)      { w.response.StatusCode = status }
func (w *pipeWriter) Write(b []byte) (int, error) { return len(b), nil }

func (w *pipeWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return w.conn, bufio.NewReadWriter(bufio.NewReader(w.conn), bufio.NewWriter(w.conn)), nil
}
