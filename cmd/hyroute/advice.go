package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/terminal"
	"github.com/hyroute/hyroute/stubs"
)

// advice maps an error code to a hint that tells the user how to fix the problem.
var advice = map[host.Code]string{
	host.NoMessageNode:      "Start a node with `hyroute serve`, or give its URL with --node.",
	host.NotFound:           "Check the address and that the receiver is running. `hyroute listen` prints its address.",
	host.NoListener:         "The receiving program is running but does not listen at this address.",
	host.NoSuchRuntime:      "The receiving program has exited or lost its connection, or the runtime:// address is wrong.",
	host.NameTaken:          "Choose another name, or use its owner's --key. A name is released 10 seconds after its owner dies.",
	host.Superseded:         "Two programs cannot use the same --key at once.",
	host.Expired:            "The receiver did not accept the message in time. Try a longer --timeout.",
	host.BadAddress:         "An address looks like hyperty://localhost/name.",
	host.UnsupportedAddress: "The address belongs to a node or another program, or names a queue or topic (docs/destinations.md).",
	host.NoAnswer:           "The receiver has the message but did not reply.",
	host.NotEncrypted:       "If one program has --encryption off, the other needs --encryption prefer.",
	host.PinMismatch:        "Compare --pin with the fingerprint that the receiver's `hyroute listen --json` prints.",
	host.Unauthorized:       "Log in with --token, --token-file or HYROUTE_TOKEN. `hyroute token` creates a token.",
}

// explain formats an error for the terminal, and appends a hint if there is one.
func explain(err error) string {
	var e *host.Error
	if !errors.As(err, &e) {
		return terminal.Block(err.Error())
	}
	text := terminal.Line(strings.TrimPrefix(err.Error(), "host: ")) // escaped, because it may quote a peer's reply
	if errors.Is(err, host.ErrForeignDomain) {
		return text + "\nCheck --node and --domain, or add the other domain's node with --nodes."
	}
	if e.Code == host.NoMessageNode && strings.Contains(text, "x509:") {
		return text + "\nCheck the node's certificate. To trust a private CA on Linux, set SSL_CERT_FILE to its PEM file."
	}
	if e.Code == host.NoMessageNode && strings.Contains(text, "proxy") {
		return text + "\nSee docs/troubleshooting.md for proxies and captive portals."
	}
	if errors.Is(err, stubs.ErrOldNode) { // it has its own advice
		return text
	}
	if hint := advice[e.Code]; hint != "" && e.Answer == nil {
		text += "\n" + hint
	}
	return text
}

// warn prints one line on standard error.
func warn(c *cobra.Command, format string, arguments ...any) {
	c.PrintErrln("hyroute:", terminal.Line(fmt.Sprintf(format, arguments...)))
}
