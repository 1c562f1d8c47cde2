package destinations

import (
	"fmt"
	"time"
)

// Auth is the auth section of the configuration: who may connect (docs/access.md). Package auth enforces it.
type Auth struct {
	Anonymous    *bool    `yaml:"anonymous"`    // admit clients without a login; see Config.AllowsAnonymous
	JWT          *JWT     `yaml:"jwt"`          // nil: tokens are refused
	PublicNames  []string `yaml:"publicNames"`  // names that any client may register; default: all, unless JWT is set
	RevokedUsers []string `yaml:"revokedUsers"` // refused whatever their credentials

	Grants    []Grant         `yaml:"grants"`    // permissions and names for users with a token, beyond its claims
	Messaging []MessagingRule `yaml:"messaging"` // who may message whom; nil: everyone
}

// A Condition holds for a user if each of the named claims has one of the listed values.
type Condition map[string][]string

// A Grant gives permissions and names to users with a token. A {claim} in either stands for that claim's value.
type Grant struct {
	When   Condition  `yaml:"when"` // empty: all users with a token
	Rights []Right    `yaml:"rights"`
	Names  []string   `yaml:"names"`
	Limits UserLimits `yaml:"limits"`
}

// A MessagingRule lets two users exchange messages, in both directions, if one meets From and the other To.
type MessagingRule struct {
	From Condition `yaml:"from"` // empty: every client
	To   Condition `yaml:"to"`   // empty: every client; a {claim} stands for that claim of the From user
}

// HasLogins reports whether queues, topics and rooms need a login.
func (c *Config) HasLogins() bool {
	return len(c.Users) > 0 || c.Auth.JWT != nil || !c.AllowsAnonymous()
}

// AllowsAnonymous reports whether a runtime may open without a login. By default it may only if nobody can log in.
func (c *Config) AllowsAnonymous() bool {
	if c.Auth.Anonymous != nil {
		return *c.Auth.Anonymous
	}
	return len(c.Users) == 0 && c.Auth.JWT == nil
}

// IsLocal reports whether nothing says who may use the node. Package server then serves only its own computer, so
// anonymous clients are the operator's, and have the permission manage.
func (c *Config) IsLocal() bool { return c.Auth.Anonymous == nil && !c.HasLogins() }

// JWT says which login tokens are accepted. At least one of Secret, PublicKey and JWKS must be set.
type JWT struct {
	Secret string `yaml:"secret" list:"MoreSecrets"` // for HS256, HS384 or HS512, at least 32 bytes

	PublicKey string `yaml:"publicKey"` // PEM file with public keys or certificates
	JWKS      string `yaml:"jwks"`      // file or URL of a JSON Web Key Set
	Audience  string `yaml:"audience"`  // required aud, or without one client_id; default: none, or the domain
	Issuer    string `yaml:"issuer"`    // required iss; default: any
	Algorithm string `yaml:"algorithm"` // required alg; default: the key's own, or else any for its type
	Claims    Claims `yaml:"claims"`

	MaxAge time.Duration `yaml:"maxAge"` // a token expires this long after its iat at the latest; default: only at exp

	// MoreSecrets are accepted beside Secret. If the file gives secret as a list, they are the items after the first.
	// The field is a pointer so that JWT stays comparable.
	MoreSecrets *[]string `yaml:"-"`
}

// Secrets returns Secret and MoreSecrets, or nil if Secret is empty.
func (j JWT) Secrets() []string {
	switch {
	case j.Secret == "":
		return nil
	case j.MoreSecrets == nil:
		return []string{j.Secret}
	}
	return append([]string{j.Secret}, *j.MoreSecrets...)
}

// SecretKey returns the configuration key of the secret at a place in the list.
func (j JWT) SecretKey(place int) string {
	if j.MoreSecrets == nil {
		return "auth.jwt.secret"
	}
	return fmt.Sprintf("auth.jwt.secret[%d]", place)
}

// Claims names the claims that describe a user. All but User may be "off".
type Claims struct {
	User   string `yaml:"user"`   // default: sub
	Rights string `yaml:"rights"` // default: rights
	Names  string `yaml:"names"`  // default: names
	Info   string `yaml:"info"`   // default: info
}

// TLS names the PEM files with which every TCP listener serves TLS.
type TLS struct {
	Cert string `yaml:"cert"`
	Key  string `yaml:"key"`
}

// Limits is the limits section of the configuration. A field that is zero has its default.
type Limits struct {
	Memory        int   `yaml:"memory" unit:"bytes"`
	Disk          int   `yaml:"disk" unit:"bytes"` // for the journal
	Connections   int   `yaml:"connections"`       // of all protocols together
	FailedLogins  int   `yaml:"failedLogins"`      // per minute, IP address and user name
	PendingLogins int   `yaml:"pendingLogins"`     // sockets of one IP address that have not logged in
	PerConnection Quota `yaml:"perConnection"`
	PerUser       Quota `yaml:"perUser"` // anonymous clients count as one user per IP address

	// BulkRelay is how many bytes per second a connection may relay where that is faster than its direct path.
	BulkRelay int `yaml:"bulkRelay" unit:"bytes"`

	Names           int `yaml:"names"` // of one runtime
	RegistryEntries int `yaml:"registryEntries"`
	EntrySize       int `yaml:"entrySize" unit:"bytes"`
	JSONMessageSize int `yaml:"jsonMessageSize" unit:"bytes"`
	RelayBuffer     int `yaml:"relayBuffer" unit:"bytes"` // frames waiting for one runtime
	SendBuffer      int `yaml:"sendBuffer" unit:"bytes"`  // everything waiting for one runtime

	MessageSize     int           `yaml:"messageSize" unit:"bytes"`     // a STOMP body, MQTT packet or AMQP message
	TransactionSize int           `yaml:"transactionSize" unit:"bytes"` // open transactions of one client
	SessionExpiry   time.Duration `yaml:"sessionExpiry"`                // of an offline MQTT session

	// SubscriptionExpiry is how long a non-durable subscription of a JavaScript or Go client outlasts its connection.
	SubscriptionExpiry time.Duration `yaml:"subscriptionExpiry"`
}

// Quota limits one connection or one user.
type Quota struct {
	Connections       int `yaml:"connections"` // per user only
	Subscriptions     int `yaml:"subscriptions"`
	MessagesPerSecond int `yaml:"messagesPerSecond"`
	BytesPerSecond    int `yaml:"bytesPerSecond" unit:"bytes"`
	Storage           int `yaml:"storage" unit:"bytes"` // per user only
}
