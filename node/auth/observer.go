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
}

// A ClaimObserver is an Observer that is also told when a token's rights or names claim is ignored, because its form
// suggests that it is meant for another application.
type ClaimObserver interface {
	ClaimIgnored(c Client, cause error)
}

type noObserver struct{}

func (noObserver) Connections(string, int)          {}
func (noObserver) LoginFailed(Client, error)        {}
func (noObserver) LoginEnded(Client, error)         {}
func (noObserver) LimitReached(Client, *LimitError) {}
func (noObserver) KeysUnavailable(error)            {}
