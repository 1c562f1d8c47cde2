package auth

import (
	"errors"
	"fmt"
)

// Reasons why a login is refused or ends. Their texts are meant for the client.
var (
	// ErrDenied matches every error that is caused by the client's credentials.
	ErrDenied = errors.New("login refused")

	ErrLoginRequired = fmt.Errorf("%w: this node requires a token or the key of a configured user", ErrDenied)
	ErrExpired       = fmt.Errorf("%w: the token has expired", ErrDenied)
	ErrRevoked       = fmt.Errorf("%w: the user or its credentials were revoked", ErrDenied)
	ErrUserChanged   = fmt.Errorf("%w: the new token is for a different user", ErrDenied)
	errPasscode      = fmt.Errorf("%w: wrong user name or passcode", ErrDenied)

	ErrTooManyPending = errors.New("too many sockets from this address have not logged in (limits.pendingLogins)")

	ErrDraining    = errors.New("the node is shutting down")
	ErrUnavailable = errors.New("the node cannot load the keys that verify tokens; try again later")
)

func invalidToken(cause string) error { return fmt.Errorf("%w: invalid token: %s", ErrDenied, cause) }

// A userRefusal refuses credentials that are known to be a user's, so that the log can name that user.
type userRefusal struct {
	error
	user string
}

func (e userRefusal) Unwrap() error { return e.error }

// refusedUser adds the verified user to a refusal. user may be empty, and refusal nil.
func refusedUser(user string, refusal error) error {
	if user == "" || refusal == nil {
		return refusal
	}
	return userRefusal{refusal, user}
}

// A LimitError reports that a client reached a configured limit.
type LimitError struct {
	Limit string // the configuration key, such as limits.perUser.connections
	Value int
}

func (e *LimitError) Error() string { return fmt.Sprintf("limit reached: %s is %d", e.Limit, e.Value) }
