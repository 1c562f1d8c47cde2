package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
)

type tokenOptions struct {
	auth.Token
	config, key                   string
	ttl                           time.Duration
	send, consume, browse, manage []string
	rooms                         []string
}

func tokenCommand() *cobra.Command {
	var o tokenOptions
	c := &cobra.Command{
		Use:   "token",
		Short: "Create a login token",
		Long: "Print a signed JWT that logs a user in to a node. It is signed with the secret in the node's\n" +
			"configuration, or with --key. Use it as the token of a client, or as the STOMP, MQTT or AMQP password.",
		Example: "  hyroute token --config node.yaml --user alice\n" +
			"  hyroute token --key private.pem --user shop --send 'orders.#' --consume 'orders.#' --ttl 24h",
		Args: exactly(0, 0, "no arguments; name the user with --user"),
		RunE: func(c *cobra.Command, _ []string) error {
			token, err := o.sign()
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
	f.StringVar(&o.key, "key", "", "PEM `file` with a private RSA, P-256 or Ed25519 key to sign with")
	f.DurationVar(&o.ttl, "ttl", time.Hour, "`time` until the token expires")
	f.StringSliceVar(&o.Names, "name", nil, "`names` the user may register, such as 'room-*' (default: the user)")
	f.StringArrayVar(&o.send, "send", nil, "`pattern` of queues and topics to create and send to; repeatable")
	f.StringArrayVar(&o.consume, "consume", nil, "`pattern` of queues and topics to create and consume; repeatable")
	f.StringArrayVar(&o.browse, "browse", nil, "`pattern` of queues and topics to list and peek at; repeatable")
	f.StringArrayVar(&o.manage, "manage", nil, "`pattern` of queues to purge and requeue; repeatable")
	f.StringArrayVar(&o.rooms, "room", nil, "`pattern` of rooms to join, such as 'team.*'; repeatable")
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
	o.Audience, o.Issuer = cmp.Or(o.Audience, section.Audience), cmp.Or(o.Issuer, section.Issuer)
	o.Expires = time.Now().Add(o.ttl)
	o.grant(o.send, destinations.Right{Send: true, CreateAddress: true})
	o.grant(o.consume, destinations.Right{Consume: true, CreateAddress: true})
	o.grant(o.browse, destinations.Right{Browse: true})
	o.grant(o.manage, destinations.Right{Browse: true, Manage: true})
	syntax, err := config.Syntax()
	if err != nil {
		return "", err
	}
	for _, room := range o.rooms {
		if err := roomwire.CheckName(room); err != nil {
			return "", usageError{fmt.Errorf("--room %q: %w", room, err)}
		}
		if strings.Contains(room, "/") && syntax.Separator != '/' {
			const text = `--room %q: permissions cannot name a room with "/"; use %q here and in the room's name`
			return "", usageError{fmt.Errorf(text, room, string(syntax.Separator))}
		}
		o.grant([]string{roomwire.Topic(syntax, room)}, destinations.Right{Type: "multicast", Send: true, Consume: true})
	}
	if err := (&destinations.User{Name: o.User, Rights: o.Rights}).NormalizeRights(syntax); err != nil {
		return "", usageError{err}
	}
	return o.Sign(key)
}

func (o *tokenOptions) grant(patterns []string, right destinations.Right) {
	for _, right.Pattern = range patterns {
		o.Rights = append(o.Rights, right)
	}
}

func (o *tokenOptions) signingKey(secret string) (any, error) {
	if o.key == "" && secret == "" {
		return nil, usageError{errors.New("no signing key: pass --config with auth.jwt.secret, or --key")}
	}
	if o.key == "" {
		return []byte(secret), nil
	}
	text, err := os.ReadFile(o.key)
	if err != nil {
		return nil, err
	}
	// `openssl ecparam -genkey` writes a block of parameters before the key.
	text = text[max(0, bytes.LastIndex(text, []byte("-----BEGIN"))):]
	if key, err := jwt.ParseRSAPrivateKeyFromPEM(text); err == nil {
		return key, nil
	}
	if key, err := jwt.ParseECPrivateKeyFromPEM(text); err == nil {
		return key, nil
	}
	if key, err := jwt.ParseEdPrivateKeyFromPEM(text); err == nil {
		return key, nil
	}
	return nil, fmt.Errorf("%s: expected an unencrypted private RSA, P-256 or Ed25519 key in PEM format", o.key)
}
