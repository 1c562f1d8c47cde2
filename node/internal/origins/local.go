package origins

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// webSchemes are those of pages that anyone can publish. The others belong to installed software: files, extensions and
// the shells of apps.
var webSchemes = []string{"http", "https", "ws", "wss", "ftp", "ipfs", "ipns", "blob", "data", "about"}

var forwardingHeaders = []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip"}

// IsLocalPage reports whether the origin of a request is a page of this computer.
func IsLocalPage(r *http.Request) bool {
	page, err := originOf(r)
	return err == nil && (!slices.Contains(webSchemes, page.Scheme) || isLoopback(hostname(page.Host)))
}

// IsOwnHost reports whether the origin of a request is the host that it asks for. That holds for the node's own pages,
// and for the libraries that send an origin. The caller must also check HasLocalName.
func IsOwnHost(r *http.Request) bool {
	page, err := originOf(r)
	return err == nil && hostname(page.Host) == hostname(r.Host)
}

func originOf(r *http.Request) (*url.URL, error) {
	header := r.Header.Get("Origin")
	if !strings.Contains(header, "://") {
		header = "http://" + header // a library's bare host, or "null", which any site gets from a sandboxed frame
	}
	return url.Parse(header)
}

// HasLocalName reports whether no stranger can own the host name in a request. Whoever owns a name can point it to
// loopback, and a page of that name then has the node's origin (DNS rebinding). domain is the operator's own name.
func HasLocalName(r *http.Request, domain string) bool {
	name := hostname(r.Host)
	isCertified := r.TLS != nil
	return !isPublicName(name) || isCertified || name == hostname(domain)
}

func isPublicName(name string) bool {
	_, err := netip.ParseAddr(name)
	isAddress := err == nil
	isPrivate := !strings.Contains(name, ".") || strings.HasSuffix(name, ".internal") // as in host.docker.internal
	return !isLoopback(name) && !isAddress && !isPrivate
}

// MayBeProxied reports whether a request has any sign of a proxy that publishes the node. A development server that
// passes requests on unchanged, from a local name, leaves none.
func MayBeProxied(r *http.Request) bool {
	namesAnotherServer := localAddress(r).IsValid() && isPublicName(hostname(r.Host)) && !namesOwnPort(r)
	return isRelayed(r) || isForwarded(r) || namesAnotherServer
}

// isRelayed looks for the signs of a proxy that no page can set.
func isRelayed(r *http.Request) bool { return r.Header.Get("Via") != "" || !r.ProtoAtLeast(1, 1) }

func isForwarded(r *http.Request) bool {
	return slices.ContainsFunc(forwardingHeaders, func(name string) bool { return r.Header.Get(name) != "" })
}

// IsProxied reports whether a request shows that it came through a proxy, in a way that a page cannot imitate.
func IsProxied(r *http.Request) bool {
	forwarded := isForwarded(r)
	if isRelayed(r) || forwarded && IsWebSocket(r) {
		return true
	}
	// A page can add forwarding headers to a fetch, but its browser names the port that it dials.
	endsTLS := r.TLS == nil && strings.EqualFold(r.Header.Get("Origin"), "https://"+r.Host)
	return (forwarded || endsTLS) && !namesOwnPort(r)
}

// IsWebSocket reports whether a request asks for a WebSocket. A page cannot add the key to any other request.
func IsWebSocket(r *http.Request) bool { return r.Header.Get("Sec-Websocket-Key") != "" }

// ArrivedOnLoopback reports whether the connection of a request was made to a loopback address.
func ArrivedOnLoopback(r *http.Request) bool { return localAddress(r).Addr().IsLoopback() }

// ArrivedBeyondLoopback reports whether it was made to another IP address. A Unix socket is neither.
func ArrivedBeyondLoopback(r *http.Request) bool {
	return localAddress(r).IsValid() && !ArrivedOnLoopback(r)
}

func localAddress(r *http.Request) netip.AddrPort {
	if at, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok {
		return at.AddrPort()
	}
	return netip.AddrPort{}
}

func namesOwnPort(r *http.Request) bool {
	named := cmp.Or((&url.URL{Host: r.Host}).Port(), "80")
	return named == strconv.Itoa(int(localAddress(r).Port()))
}

func isLoopback(name string) bool {
	ip, _ := netip.ParseAddr(name)
	return name == "localhost" || strings.HasSuffix(name, ".localhost") || ip.IsLoopback() || ip.IsUnspecified()
}

func hostname(host string) string {
	name := (&url.URL{Host: host}).Hostname()
	return strings.TrimSuffix(strings.ToLower(name), ".")
}
