package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/mistakes"
	"github.com/hyroute/hyroute/internal/pemfile"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

type tokenOptions struct {
	auth.Token
	config, key                      string
	ttl                              time.Duration
	send, consume, browse, manage    []string
	rooms, observeRooms, manageRooms []string
	claims                           []string
	warnings                         []string
}

func tokenCommand() *cobra.Command {
	var o tokenOptions
	c := &cobra.Command{
		Use:   "token",
		Short: "Create a login token",
		Long: "Print a signed JWT that logs a user in to a node. It is signed with the first secret in the node's\n" +
			"configuration, or with --key. Use it as the token of a client, or as the STOMP, MQTT or AMQP password.",
		Example: "  hyroute token --config node.yaml --user alice\n" +
			"  hyroute token --key private.pem --user shop --send 'orders.#' --consume 'orders.#' --ttl 24h",
		Args: argumentCount(0, 0, "no arguments; name the user with --user"),
		RunE: func(c *cobra.Command, _ []string) error {
			token, err := o.sign()
			for _, warning := range o.warnings {
				fmt.Fprintln(c.ErrOrStderr(), "hyroute: warning:", warning)
			}
			if err == nil {
				_, err = fmt.Fprintln(c.OutOrStdout(), token)
			}
			return err
		},
	}
	f := c.Flags()
	f.SortFlags = false
	f.StringVar(&o.User, "user", "", "the `user` that the token logs in (required)")
	f.StringVar(&o.config, "config", "", "node configuration `file` with auth.jwt (default: $HYROUTE_CONFIG)")
	f.StringVar(&o.key, "key", "", "PEM `file` with a private RSA, ECDSA or Ed25519 key to sign with")
	f.DurationVar(&o.ttl, "ttl", time.Hour, "`time` until the token expires")
	f.StringSliceVar(&o.Names, "name", nil, "`names` the user may register, such as 'room-*' (default: the user)")
	f.StringArrayVar(&o.send, "send", nil, "`pattern` of queues and topics to create and send to; repeatable")
	f.StringArrayVar(&o.consume, "consume", nil, "`pattern` of queues and topics to create and consume; repeatable")
	f.StringArrayVar(&o.browse, "browse", nil, "`pattern` of queues and topics to list and peek at; repeatable")
	f.StringArrayVar(&o.manage, "manage", nil, "`pattern` of queues to purge and requeue; repeatable")
	f.StringArrayVar(&o.rooms, "room", nil, "`pattern` of rooms to join, such as 'team.*'; repeatable")
	f.StringArrayVar(&o.observeRooms, "observe-room", nil,
		"`pattern` of rooms to join as a read-only member; repeatable")
	f.StringArrayVar(&o.manageRooms, "manage-room", nil,
		"`pattern` of rooms in which to remove members, erase entries and delete logs; repeatable")
	f.StringArrayVar(&o.claims, "claim", nil, "a further claim as `name=value`; repeat a name for a list")
	f.StringVar(&o.Audience, "audience", "", "the aud `claim` (default: from the configuration)")
	f.StringVar(&o.Issuer, "issuer", "", "the iss `claim` (default: from the configuration)")
	f.StringVar(&o.KeyID, "key-id", "", "`id` of the key in the node's JWKS (kid)")
	return c
}

func (o *tokenOptions) sign() (string, error) {
	if o.User == "" {
		return "", usageError{errors.New("--user is required\nSee: hyroute token --help")}
	}
	if o.ttl <= 0 {
		return "", usageError{fmt.Errorf("--ttl must be positive, got %v", o.ttl)}
	}
	config, err := readDestinations(cmp.Or(o.config, os.Getenv("HYROUTE_CONFIG")))
	if err != nil {
		return "", err
	}
	section := cmp.Or(config.Auth.JWT, &destinations.JWT{})
	key, err := o.signingKey(section.Secret)
	if err != nil {
		return "", err
	}
	o.Audience = cmp.Or(o.Audience, section.Audience)
	o.Issuer = cmp.Or(o.Issuer, section.Issuer)
	o.Expires = time.Now().Add(o.ttl)
	o.ClaimNames = section.Claims
	o.Algorithm = section.Algorithm
	if o.Claims, err = parseClaims(o.claims); err != nil {
		return "", usageError{err}
	}
	o.grant(o.send, destinations.Right{Send: true, CreateAddress: true})
	o.grant(o.consume, destinations.Right{Consume: true, CreateAddress: true})
	o.grant(o.browse, destinations.Right{Browse: true})
	o.grant(o.manage, destinations.Right{Browse: true, Manage: true})
	syntax, err := config.Syntax()
	if err != nil {
		return "", err
	}
	if err := cmp.Or(
		o.grantRooms("--room", o.rooms, syntax, destinations.Right{Send: true, Consume: true}),
		o.grantRooms("--observe-room", o.observeRooms, syntax, destinations.Right{Observe: true}),
		o.grantRooms("--manage-room", o.manageRooms, syntax, destinations.Right{Manage: true}),
	); err != nil {
		return "", usageError{err}
	}
	if err := o.checkRights(o.Rights, syntax); err != nil {
		return "", usageError{err}
	}
	for _, right := range o.Rights {
		if warning := destinations.UserPatternWarning(right.Pattern, syntax); warning != "" {
			o.warnings = append(o.warnings, warning)
		}
	}
	o.warnOfLists()
	return o.Sign(key)
}

// warnOfLists warns of repeatable flags whose value seems to be a list.
func (o *tokenOptions) warnOfLists() {
	for _, value := range slices.Concat(o.send, o.consume, o.browse, o.manage, o.rooms, o.observeRooms, o.manageRooms) {
		o.warnOfList(value)
	}
	for _, claim := range o.claims {
		_, value, _ := strings.Cut(claim, "=")
		o.warnOfList(value)
	}
}

func (o *tokenOptions) warnOfList(value string) {
	if warning := mistakes.InPhrase(value); warning != "" {
		o.warnings = append(o.warnings, fmt.Sprintf("%q %s; repeat a flag for each item", value, warning))
	}
}

func (o *tokenOptions) checkRights(rights []destinations.Right, syntax address.Syntax) error {
	return (&destinations.User{Name: o.User, Rights: rights}).NormalizeRights(syntax)
}

func parseClaims(flags []string) (map[string]any, error) {
	lists := map[string][]string{}
	claims := map[string]any{}
	for _, flag := range flags {
		name, value, ok := strings.Cut(flag, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("--claim %q: expected name=value", flag)
		}
		if slices.Contains([]string{"sub", "exp", "nbf", "iat", "aud", "iss", "rights", "names"}, name) {
			return nil, fmt.Errorf("--claim %q: the command sets %s itself, from other flags", flag, name)
		}
		lists[name] = append(lists[name], value)
		claims[name] = value
		if len(lists[name]) > 1 {
			claims[name] = lists[name]
		}
	}
	return claims, nil
}

func (o *tokenOptions) grant(patterns []string, right destinations.Right) {
	for _, right.Pattern = range patterns {
		o.Rights = append(o.Rights, right)
	}
}

func (o *tokenOptions) grantRooms(flag string, rooms []string, syntax address.Syntax, right destinations.Right) error {
	right.Type = "multicast"
	for _, room := range rooms {
		unescaped := strings.ReplaceAll(room, `\`, "") // escapes do not count towards the length of a room's name
		if err := roomwire.CheckName(cmp.Or(unescaped, room)); err != nil {
			return fmt.Errorf("%s %q: %w", flag, room, err)
		}
		if strings.Contains(room, "/") { // checked here, so that the error quotes the flag's value, not the topic
			if err := o.checkRights([]destinations.Right{{Pattern: room}}, syntax); err != nil {
				return fmt.Errorf("%s %q: %w", flag, room, err)
			}
		}
		o.grant([]string{roomwire.Topic(syntax, room)}, right)
	}
	return nil
}

func (o *tokenOptions) signingKey(secret string) (any, error) {
	if o.key == "" && secret == "" {
		return nil, usageError{errors.New("no signing key: pass --config with auth.jwt.secret, or --key")}
	}
	if o.key == "" {
		return []byte(secret), nil
	}
	file, err := pemfile.Read(o.key)
	if err != nil {
		return nil, err
	}
	keys, err := file.PrivateKeys()
	if err != nil {
		return nil, err
	}
	o.warnings = append(o.warnings, file.Faults...)
	return keys[len(keys)-1], nil
}
