// Package icecheck tries STUN and TURN servers as a client would use them, and says why one does not work.
package icecheck
