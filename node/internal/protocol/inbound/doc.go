// Package inbound has the code for reading from clients that the STOMP and MQTT servers share. A Reader applies the
// login and idle timeouts, and lets another goroutine end the connection. A Charge counts large input against the
// memory budget. A Pipeline confirms forwarded messages in order without blocking reads, and an Input reads
// ahead while the connection waits. A Buffer holds input, and takes no memory while the client is idle.
//
// All five belong to one connection's goroutine. Other goroutines may stop a Reader, and a Pipeline's confirm
// callbacks may run on other goroutines, with the Pipeline's lock held.
package inbound
