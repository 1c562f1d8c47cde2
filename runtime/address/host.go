package address

import "strings"

// host moves the text before the first slash of path into r.Host. A path without a slash has no host.
func (r *Reading) host(path *string) error {
	host, rest, ok := strings.Cut(*path, "/")
	if !ok {
		return nil
	}
	*path = rest
	if host == "" {
		return nil
	}
	if strings.IndexByte(host, '@') >= 0 {
		return malformedName("userinfo")
	}
	if !validHost(host) {
		return malformedName("bad-host")
	}
	r.Host = lower(host)
	return nil
}

// validHost accepts a host name, an IPv4 address or a bracketed IPv6 address, with an optional port.
func validHost(host string) bool {
	name := host
	port := ""
	hasPort := false
	punctuation := "-."
	if strings.HasPrefix(host, "[") {
		end := strings.IndexByte(host, ']')
		if end < 3 {
			return false
		}
		name = host[1:end]
		port = host[end+1:]
		if port != "" && port[0] != ':' {
			return false
		}
		port, hasPort = strings.CutPrefix(port, ":")
		punctuation = ":."
	} else {
		name, port, hasPort = strings.Cut(host, ":")
	}
	if name == "" || hasPort && !validPort(port) {
		return false
	}
	for i := 0; i < len(name); i++ {
		c := name[i] | 0x20
		if !(c >= 'a' && c <= 'z' || name[i] >= '0' && name[i] <= '9' || strings.IndexByte(punctuation, name[i]) >= 0) {
			return false
		}
	}
	return true
}

func validPort(port string) bool {
	n := 0
	for i := 0; i < len(port); i++ {
		if port[i] < '0' || port[i] > '9' || n > 65535 {
			return false
		}
		n = 10*n + int(port[i]-'0')
	}
	return n >= 1 && n <= 65535
}
