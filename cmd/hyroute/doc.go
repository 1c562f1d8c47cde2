// Command hyroute runs a node (serve), sends and receives messages (send, listen), and has tools to administer a node
// and diagnose routing. docs/command.md describes the commands.
//
// Each command is built by a function such as serveCommand. serve, export and import wrap package node/server. The
// client commands share the type connection, which creates a host.Runtime from their flags.
//
// listen and send report runtime events from a separate goroutine. progressBar.mu serialises all output of listen, and
// the problem reports of send, with the progress bar.
package main
