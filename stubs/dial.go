package stubs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/coder/websocket"
)

// DialFunc opens the TCP connection to a node. It has the signature of net.Dialer.DialContext.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// A pingHandler is given the payload of each ping, and reports whether the WebSocket should answer it.
type pingHandler = func(ctx context.Context, payload []byte) bool

// upgrade opens a WebSocket to a node. dial makes the TCP connection, which may be to a proxy.
func upgrade(ctx context.Context, node string, dial DialFunc, onPing pingHandler) (*websocket.Conn, error) {
	proxy, err := proxyFor(node)
	var conn *websocket.Conn
	if err == nil {
		conn, err = upgradeThrough(ctx, node, proxy, dial, onPing)
	}
	switch {
	case err == nil:
		return conn, nil
	case proxy != nil:
		return nil, fmt.Errorf("stubs: connect to %s through the proxy %s: %w", node, proxy.Host, err)
	}
	return nil, fmt.Errorf("stubs: connect to %s: %w", node, err)
}

// upgradeThrough opens the WebSocket through proxy, or directly if proxy is nil. With an HTTP proxy it uses a CONNECT
// tunnel even for ws: URLs, because most proxies remove the Upgrade header from a plain request.
func upgradeThrough(
	ctx context.Context, node string, proxy *url.URL, dial DialFunc, onPing pingHandler,
) (*websocket.Conn, error) {
	plain := &http.Transport{Proxy: http.ProxyURL(proxy), DialContext: dial}
	if proxy == nil || proxy.Scheme != "http" && proxy.Scheme != "https" { // net/http speaks SOCKS
		return requestUpgrade(ctx, node, plain, onPing)
	}
	conn, err := requestUpgrade(ctx, node, &http.Transport{DialContext: tunnel(ctx, proxy, dial)}, onPing)
	if _, refused := errors.AsType[*tunnelRefusal](err); refused && !usesTLS(node) {
		// Some proxies allow tunnels only to port 443, but do pass an upgrade.
		conn, plainErr := requestUpgrade(ctx, node, plain, onPing)
		if plainErr == nil {
			return conn, nil
		}
	}
	return conn, err
}

func requestUpgrade(
	ctx context.Context, node string, transport *http.Transport, onPing pingHandler,
) (*websocket.Conn, error) {
	defer transport.CloseIdleConnections()
	client := &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	options := &websocket.DialOptions{HTTPClient: client, Subprotocols: []string{Subprotocol}, OnPingReceived: onPing}
	conn, response, err := websocket.Dial(ctx, node, options)
	if err == nil {
		return conn, nil
	}
	if response != nil {
		return nil, fmt.Errorf("the server answered %s%s", response.Status, hint(node, response))
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err // the wrappers only repeat the URL
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		err = fmt.Errorf("%w (the server does not use TLS; try ws://)", err)
	}
	return nil, err
}

func usesTLS(node string) bool {
	scheme, _, _ := strings.Cut(strings.ToLower(node), ":")
	return scheme == "wss" || scheme == "https"
}

// hint returns the likely cause of an HTTP response that is not a WebSocket upgrade, as a suffix for the error text.
// web/src/transport/upgrade-hint.ts gives the same hints.
func hint(node string, response *http.Response) string {
	const checkPath = "check the path; a node listens at /ws"
	html := strings.Contains(strings.ToLower(response.Header.Get("Content-Type")), "html")
	var text string
	switch code := response.StatusCode; {
	case code == http.StatusUpgradeRequired, code == http.StatusSwitchingProtocols:
		text = "a proxy probably removed the WebSocket upgrade headers; it must pass Upgrade and Connection"
	case code == http.StatusProxyAuthRequired:
		text = "a proxy wants a login; put user:password@ in its URL in HTTPS_PROXY or HTTP_PROXY"
	case code == http.StatusNetworkAuthenticationRequired:
		text = "a captive portal wants a login; open any web page in a browser"
	case code == http.StatusBadGateway, code == http.StatusGatewayTimeout:
		text = "a proxy could not reach the node"
	case code == http.StatusNotFound, code == http.StatusOK && !html:
		text = checkPath
	case code == http.StatusOK:
		text = "an HTML page, perhaps of a captive portal or a proxy; otherwise " + checkPath
	case code >= 300 && code < 400:
		text = redirectHint(node, response.Header.Get("Location"))
	case code == http.StatusBadRequest && !usesTLS(node):
		text = "if the server uses TLS, try wss://"
	case html:
		text = "an HTML page, which a node does not send; a proxy or a captive portal is in the way"
	default:
		return ""
	}
	return " (" + text + ")"
}

// redirectHint names only the host of the target, because a portal's URL may identify the user.
func redirectHint(node, location string) string {
	from, _ := url.Parse(node) // cannot fail: the URL was just used for a request
	to, err := from.Parse(location)
	switch {
	case err != nil || location == "":
		return "a redirect, perhaps of a captive portal or a proxy"
	case to.Hostname() == from.Hostname() && to.Scheme == "https" && !usesTLS(node):
		return "the server uses TLS; try wss://"
	}
	return "a redirect to " + to.Host + ", perhaps of a captive portal or a proxy that wants a login"
}
