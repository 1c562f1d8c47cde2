// Package auth signs login tokens, and admits the clients of a node (docs/access.md). A backend needs only [Token].
//
// The rest of the package is for code that adds a protocol to a node. An [Authenticator] checks passcodes, keys and
// tokens against the current [Rules], applies the per-connection and per-user limits, and ends each [Login] that
// expires or is revoked. [Presence] lists the connected users, and [Logouts] refuses the tokens of logged-out users.
package auth

// Locks
//
// Authenticator.mu guards the tables of logins and accounts, and the state of each Login. It is taken after
// Authenticator.reviewing, and before the locks of Presence, Logouts and an account. The rules and each login's
// permissions are behind atomic pointers, so Login.Allow and Login.MayMessage do not take Authenticator.mu. Tokens
// and passcodes are verified without it.
