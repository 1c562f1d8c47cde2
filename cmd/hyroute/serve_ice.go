package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

// iceOptions holds the flags for external STUN and TURN servers.
type iceOptions struct {
	servers            []string
	secret, secretFile string
}

const iceForms = "stun:host:port, turn:host:port with --ice-secret, or turn:host:port,user,password"

func (o *iceOptions) flags(f *pflag.FlagSet) {
	f.StringArrayVar(&o.servers, "ice", nil, "external `server`: "+iceForms+" (clients get this password); repeatable")
	f.StringVar(&o.secret, "ice-secret", "",
		"the TURN server's shared secret as `text`; clients get only credentials that expire; prefer HYROUTE_ICE_SECRET")
	f.StringVar(&o.secretFile, "ice-secret-file", "", "`file` with that secret, read again at SIGHUP")
}

func (o *iceOptions) apply(c *server.Config) error {
	hasSecret := o.secret != "" || o.secretFile != ""
	shared := destinations.TURNServer{Secret: o.secret, SecretFile: o.secretFile}
	for _, text := range o.servers {
		parts := strings.Split(text, ",")
		kind, _, _ := strings.Cut(parts[0], ":")
		isTURN := kind == "turn" || kind == "turns"
		switch {
		case (kind == "stun" || kind == "stuns") && len(parts) == 1:
			c.ICEServers = append(c.ICEServers, node.ICEServer{URLs: parts})
		case isTURN && len(parts) == 3:
			c.ICEServers = append(c.ICEServers, node.ICEServer{
				URLs: parts[:1], Username: parts[1], Credential: parts[2],
			})
		case isTURN && len(parts) == 1 && hasSecret:
			shared.URLs = append(shared.URLs, text)
		default:
			return fmt.Errorf("--ice %s: expected %s", withoutCredentials(parts[0]), iceForms)
		}
	}
	if !hasSecret {
		return nil
	}
	if len(shared.URLs) == 0 {
		return errors.New("--ice-secret and --ice-secret-file need --ice turn:host:port, without a user and a password")
	}
	c.TURNServers = append(c.TURNServers, shared)
	return nil
}

// withoutCredentials cuts the user information and the query from a URL for an error, since they may hold a secret.
func withoutCredentials(url string) string {
	if at := strings.LastIndex(url, "@"); at >= 0 {
		url = "...@" + url[at+1:]
	}
	url, _, _ = strings.Cut(url, "?")
	return url
}
