// Package connections lists the clients of a node or a cluster (docs/http-api.md#connections). It keeps no state about
// them: each listing asks the parts of the node. The queue owner makes the list, because it serves the clients of STOMP,
// MQTT and AMQP and knows the logins of all runtimes. It asks the other nodes only to measure the clients of one page.
package connections
