package stubs

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
)

// maxProxyAnswer bounds the header of a proxy's answer to CONNECT, in bytes.
const maxProxyAnswer = 64 << 10

// proxyFor returns the proxy that HTTPS_PROXY, HTTP_PROXY and NO_PROXY name for a node's URL, or nil.
func proxyFor(node string) (*url.URL, error) {
	target, err := url.Parse(node)
	if err != nil {
		return nil, err
	}
	target.Scheme = "http"
	if usesTLS(node) {
		target.Scheme = "https"
	}
	return http.ProxyFromEnvironment(&http.Request{URL: target})
}

// tunnelRefusal is a proxy's answer to CONNECT that is not a success.
type tunnelRefusal struct {
	code   int
	status string
}

func (r *tunnelRefusal) Error() string {
	text := "the proxy answered CONNECT with " + r.status
	if r.code == http.StatusProxyAuthRequired {
		text += " (check the user:password@ in its URL)"
	}
	return text
}

// tunnel returns a DialFunc that connects through an HTTP proxy with CONNECT. The function uses attempt instead of its
// own context argument, because the context that net/http passes to a dialer outlives the request.
func tunnel(attempt context.Context, proxy *url.URL, dial DialFunc) DialFunc {
	return func(_ context.Context, network, address string) (net.Conn, error) {
		port := "80"
		if proxy.Scheme == "https" {
			port = "443"
		}
		raw, err := dial(attempt, network, net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), port)))
		if err != nil {
			return nil, err
		}
		conn := raw
		if proxy.Scheme == "https" {
			conn = tls.Client(raw, &tls.Config{ServerName: proxy.Hostname()})
		}
		stop := context.AfterFunc(attempt, func() { raw.Close() })
		err = requestTunnel(conn, address, proxy.User)
		if !stop() {
			err = attempt.Err()
		}
		if err != nil {
			raw.Close()
			return nil, err
		}
		return conn, nil
	}
}

func requestTunnel(conn net.Conn, address string, user *url.Userinfo) error {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{}}
	if user != nil {
		password, _ := user.Password()
		login := base64.StdEncoding.EncodeToString([]byte(user.Username() + ":" + password))
		request.Header.Set("Proxy-Authorization", "Basic "+login)
	}
	if err := request.Write(conn); err != nil {
		return err
	}
	// Discarding the buffered reader loses no data: in HTTP and TLS, the server sends nothing before the client does.
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxProxyAnswer)), request)
	if err != nil {
		return fmt.Errorf("read the proxy's answer to CONNECT: %w", err)
	}
	if response.StatusCode/100 != 2 {
		return &tunnelRefusal{response.StatusCode, response.Status}
	}
	return nil
}
