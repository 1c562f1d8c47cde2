package auth

// A Client identifies a connection in logs. In a failed login, User is that of a token with a valid signature, or else
// the unverified name that the client gave beside its password.
type Client struct{ Protocol, Remote, User string }

// An Observer receives events for logs and metrics. Its methods must be quick and must not call the Authenticator.
type Observer interface {
	Connections(protocol string, change int)
	LoginFailed(c Client, cause error)
	LoginEnded(c Client, cause error)
	LimitReached(c Client, limit *LimitError)
	KeysUnavailable(cause error)
	// ClaimIgnored reports a token's rights or names claim whose form suggests that it is for another application.
	ClaimIgnored(c Client, cause error)
	// Refused reports that a client lacks a permission for a name.
	Refused(c Client, name, permission string)
	// RefusedJoin is Refused for a join, which other permissions than the missing one would allow too.
	RefusedJoin(c Client, topic, permission string)
	// Removed reports that the node has ended a connection, or the membership in a room if that is not empty.
	Removed(c Client, room, reason string)
}

type noObserver struct{}

func (noObserver) Connections(string, int)            {}
func (noObserver) LoginFailed(Client, error)          {}
func (noObserver) LoginEnded(Client, error)           {}
func (noObserver) LimitReached(Client, *LimitError)   {}
func (noObserver) KeysUnavailable(error)              {}
func (noObserver) ClaimIgnored(Client, error)         {}
func (noObserver) Refused(Client, string, string)     {}
func (noObserver) RefusedJoin(Client, string, string) {}
func (noObserver) Removed(Client, string, string)     {}
