package node

import (
	"encoding/json"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/internal/static"
	"github.com/hyroute/hyroute/runtime/address"
)

const cataloguePath = "/.well-known/protocolstub/"

// A catalogue tells clients how to reach this node: its URL and its ICE servers.
type catalogue struct {
	config   *Config
	external *atomic.Pointer[[]Issuer]
}

func newCatalogue(c *Config) catalogue {
	external := new(atomic.Pointer[[]Issuer])
	external.Store(new([]Issuer))
	return catalogue{c, external}
}

// SetExternalIssuers sets the issuers for further ICE servers, beside Config.Issuer. Connected clients get the new
// servers within Limits.PingEvery.
func (n *Node) SetExternalIssuers(issuers []Issuer) {
	n.catalogue.setExternal(slices.Clone(issuers))
}

func (c catalogue) setExternal(issuers []Issuer) { c.external.Store(&issuers) }

// externalIssuers returns a new pointer after each change.
func (c catalogue) externalIssuers() *[]Issuer { return c.external.Load() }

// issuers returns all issuers, in the order of their servers.
func (c catalogue) issuers() (all []Issuer) {
	if c.config.Issuer != nil {
		all = append(all, c.config.Issuer)
	}
	return append(all, *c.external.Load()...)
}

// A stubDescriptor describes how to reach this node, in the format of reTHINK's catalogue.
type stubDescriptor struct {
	Name        string `json:"name"`
	Constraints struct {
		Browser bool `json:"browser"`
	} `json:"constraints"`
	Configuration struct {
		URL        string          `json:"url"`
		Domain     string          `json:"domain"`
		ICEServers json.RawMessage `json:"iceServers"`
		ICEExpires int             `json:"iceExpires,omitempty"` // seconds until the credentials expire
	} `json:"configuration"`
}

func (c catalogue) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !static.ReadOnly(w, r) {
		return
	}
	if r.URL.Path != cataloguePath+"default.json" {
		http.NotFound(w, r)
		return
	}
	var d stubDescriptor
	d.Name = "default"
	d.Constraints.Browser = true
	d.Configuration.URL = c.socketURL(r)
	d.Configuration.Domain = c.config.Domain
	list, lifetime := c.iceServers(userCatalogue, c.stunURL(r))
	d.Configuration.ICEServers = list
	d.Configuration.ICEExpires = int(lifetime / time.Second)
	body, err := json.Marshal(d)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-cache")
	h.Set("X-Content-Type-Options", "nosniff")
	// Pages of other origins may look up where this node is; nothing here depends on who asks.
	h.Set("Access-Control-Allow-Origin", "*")
	w.Write(body)
}

func (c catalogue) socketURL(r *http.Request) string {
	if c.config.URL != "" {
		return c.config.URL
	}
	if r.TLS != nil {
		return "wss://" + r.Host + "/ws"
	}
	return "ws://" + r.Host + "/ws"
}

// ICEServer is one entry of RTCConfiguration.iceServers. Clients get all of its fields, so Credential is a password
// that they may know, and never a TURN server's shared secret. An [Issuer] keeps such a secret.
type ICEServer struct {
	URLs       []string `json:"urls"`
	Username   string   `json:"username,omitempty"`
	Credential string   `json:"credential,omitempty"`
}

// An Issuer issues time-limited credentials for an ICE server. Its methods must be safe for concurrent use.
type Issuer interface {
	// Issue returns the server with credentials for a user, and the time for which they are valid.
	Issue(user string) (ICEServer, time.Duration)
}

// A stunServer is an Issuer that also serves STUN at the node's host name. Clients need that entry because the TURN URL
// contains a single IP address, which clients of the other IP version cannot reach.
type stunServer interface {
	STUNPort() int // 0: no STUN service
}

// User names passed to the Issuer for clients that have no runtime key.
const (
	userCatalogue = "catalogue" // all readers of the catalogue
	userUnsigned  = "unsigned"  // all runtimes whose ID is not a key fingerprint
)

// iceServers returns a user's ICE servers as JSON, and the shortest lifetime of their credentials, which is 0 if none
// expires. If the node requires a login, readers of the catalogue get no credentials.
func (c catalogue) iceServers(user, stun string) (list []byte, lifetime time.Duration) {
	servers := append([]ICEServer{}, c.config.ICEServers...)
	if stun != "" && c.config.STUNPort != 0 {
		servers = append(servers, ICEServer{URLs: []string{stun}})
	}
	if user == userCatalogue && !c.config.Auth.AllowsAnonymous() {
		servers = slices.DeleteFunc(servers, func(s ICEServer) bool { return s.Username != "" || s.Credential != "" })
	} else {
		for _, issuer := range c.issuers() {
			issued, valid := issuer.Issue(user)
			servers = append(servers, issued)
			if lifetime == 0 || valid > 0 && valid < lifetime {
				lifetime = valid
			}
		}
	}
	if stun != "" && c.config.STUNPort == 0 { // the issuer's STUN server goes last, so the TURN entry keeps its index
		servers = append(servers, ICEServer{URLs: []string{stun}})
	}
	list, _ = json.Marshal(servers) // marshalling strings cannot fail
	return list, lifetime
}

// stunURL returns the URL of the node's STUN server for the client that sent r, or "" if there is none.
func (c catalogue) stunURL(r *http.Request) string {
	port := c.config.STUNPort
	if server, ok := c.config.Issuer.(stunServer); ok && port == 0 {
		port = server.STUNPort()
	}
	if port == 0 {
		return ""
	}
	u, err := url.Parse(c.socketURL(r))
	if err != nil {
		return ""
	}
	return "stun:" + net.JoinHostPort(u.Hostname(), strconv.Itoa(port))
}

// settings sends one client its ICE servers and limits, at the open and whenever they change.
type settings struct {
	client       *client
	stun         string // URL of the node's STUN server for this client, or empty
	told         atomic.Pointer[issuedICE]
	toldExternal atomic.Pointer[[]Issuer] // the external issuers when the servers were last sent
	toldBulk     atomic.Int64             // limits.bulkRelay as last sent to the client
}

func newSettings(c *client, stun string) settings { return settings{client: c, stun: stun} }

// appendICE appends the JSON members that list the runtime's ICE servers, each preceded by a comma.
func (st *settings) appendICE(b []byte, runtime address.Address) []byte {
	user := userUnsigned
	if address.IsRuntimeID(runtime.ID()) {
		user = runtime.ID()
	}
	st.toldExternal.Store(st.client.node.catalogue.externalIssuers()) // first, so that a change in between is sent later
	list, lifetime := st.client.node.catalogue.iceServers(user, st.stun)
	st.told.Store(nil)
	b = append(append(b, `,"iceServers":`...), list...)
	if lifetime > 0 {
		b = strconv.AppendInt(append(b, `,"iceExpires":`...), int64(lifetime/time.Second), 10)
		st.told.Store(&issuedICE{st.client.node.config.Clock.Now(), lifetime})
	}
	return b
}

// renew sends an open client new ICE servers when they are due, and limits.bulkRelay if it has changed.
func (st *settings) renew() {
	c := st.client
	s := c.session.Load()
	if s == nil || !c.usesFrames {
		return
	}
	if st.iceIsDue() {
		c.update(st.appendICE([]byte(`{"code":200`), s.route.url))
	}
	if st.bulkRelay() != st.toldBulk.Load() {
		c.update(st.appendLimits([]byte(`{"code":200`)))
	}
}

// iceIsDue reports whether the issuers have changed, or half of the lifetime of the client's credentials has passed.
func (st *settings) iceIsDue() bool {
	n := st.client.node
	if external := st.toldExternal.Load(); external != nil && external != n.catalogue.externalIssuers() {
		return true
	}
	told := st.told.Load()
	return told != nil && n.config.Clock.Now().Sub(told.at) >= told.lifetime/2
}

// bulkRelay returns the client's limits.bulkRelay, capped at JavaScript's largest safe integer.
func (st *settings) bulkRelay() int64 { return min(int64(st.client.login.Load().BulkRelay()), 1<<53-1) }

// issuedICE records when a client was sent ICE credentials, and their lifetime.
type issuedICE struct {
	at       time.Time
	lifetime time.Duration
}

// appendLimits appends the JSON member with the client's limits.bulkRelay, unless that limit is 0 and was 0 before.
func (st *settings) appendLimits(b []byte) []byte {
	rate := st.bulkRelay()
	before := st.toldBulk.Swap(rate)
	if before == 0 && rate == 0 {
		return b
	}
	return append(strconv.AppendInt(append(b, `,"limits":{"bulkRelay":`...), rate, 10), '}')
}
