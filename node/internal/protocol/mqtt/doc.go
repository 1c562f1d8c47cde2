// Package mqtt is the broker's front end for MQTT 3.1, 3.1.1 and 5, over TCP or WebSocket. It uses only the packet
// codec of mochi-mqtt; the broker holds the messages of sessions and subscriptions.
//
// Server holds a session for each user and client ID. A session can outlive its connection. It has a subscription for
// each topic filter, and a flight for each unsettled delivery.
//
// The goroutine that calls Server.Serve handles a connection's packets, and a writer goroutine encodes and writes its
// output. Deliveries, timers and permission changes arrive on other goroutines. Server.mu guards the tables of
// sessions, shared subscriptions and client IDs. session.filtersMu guards a session's subscriptions, and session.mu its
// deliveries and its current connection. filtersMu is locked before either of the other two.
package mqtt
