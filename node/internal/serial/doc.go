// Package serial runs a client's slow work off the goroutine that reads its socket. Work for one party, such as a peer
// node, keeps its order, and delays no work for another.
package serial
