// Package amqp serves queues and topics to AMQP 1.0 clients, including JMS through Qpid JMS (docs/amqp.md).
//
// Server.Serve runs a connection, which has sessions, which have links. A producerLink receives messages from the
// client, and a consumerLink sends messages to it. Package codec handles the wire format, and package convert
// translates messages to and from the broker's.
//
// Each connection has a reading and a writing goroutine. They share connection.mu for all protocol state, and neither
// holds it during network I/O. The broker and timers reach a connection only through its mailbox, whose events the
// writing goroutine handles with connection.mu held. Neither waits for a peer node: such calls run as peerTasks.
package amqp
