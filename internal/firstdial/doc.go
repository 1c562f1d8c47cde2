// Package firstdial lets this module's commands limit how long host.Connect waits for a silent node. After that time
// the runtime starts without its node and keeps dialling, as it does when the node refuses the connection.
package firstdial
