package main

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/hyroute/hyroute/node/server"
)

// storageOptions holds the flags for an embedded cluster or external NATS servers. serve, export and import share them.
type storageOptions struct {
	cluster server.Cluster
	nats    server.NATS
	timeout time.Duration
}

func (o *storageOptions) flags(f *pflag.FlagSet) {
	c := &o.cluster
	n := &o.nats
	f.StringSliceVar(&c.Members, "cluster", nil, "cluster `addresses` of all three members: a:6222,b:6222,c:6222")
	f.StringVar(&c.Listen, "cluster-listen", "", "TCP `address` for the other members, such as :6222")
	f.StringVar(&c.Secret, "cluster-secret", "", "random `text` that the members share; prefer HYROUTE_CLUSTER_SECRET")
	f.StringVar(&c.OldSecret, "cluster-old-secret", "",
		"the previous secret's `text`, while members change to a new one; prefer HYROUTE_CLUSTER_OLD_SECRET")
	f.StringVar(&c.Name, "cluster-member", "", "this member's unique `name` (default: host name and cluster address)")
	f.DurationVar(&o.timeout, "cluster-timeout", 0, "`time` until a silent node counts as failed (default 2s)")
	f.StringSliceVar(&n.URLs, "nats", nil, "`URLs` of existing NATS servers to store and cluster on, instead of --data")
	f.StringVar(&n.Credentials, "nats-creds", "", "NATS credentials `file`")
	f.StringVar(&n.CA, "nats-ca", "", "PEM `file` with the CA of the NATS servers")
	f.StringVar(&n.Cert, "nats-cert", "", "PEM `file` with a client certificate for NATS")
	f.StringVar(&n.Key, "nats-key", "", "PEM `file` with that certificate's private key")
	f.IntVar(&n.Replicas, "nats-replicas", 0, "`copies` of the stored data (default: 3 on a NATS cluster, otherwise 1)")
}

func (o *storageOptions) apply(c *server.Config) {
	for _, list := range [][]string{o.cluster.Members, o.nats.URLs} {
		for i := range list {
			list[i] = strings.TrimSpace(list[i])
		}
	}
	c.Cluster = unlessZero(o.cluster)
	c.NATS = unlessZero(o.nats)
	c.ClusterTimeout = o.timeout
}

func unlessZero[T any](value T) *T {
	if reflect.ValueOf(value).IsZero() {
		return nil
	}
	return &value
}

// checkStorageFlags refuses the values that result from an unset shell variable, quoted or not, and from an unexpanded
// ~ as in --data=~/dir. With such a value, the node would store its data in the wrong place.
func checkStorageFlags(f *pflag.FlagSet) error {
	for _, name := range []string{"data", "cluster", "nats"} {
		switch value := strings.Trim(f.Lookup(name).Value.String(), "[] "); {
		case value == "" && f.Changed(name):
			return usageError{fmt.Errorf("--%s must not be empty", name)}
		case strings.HasPrefix(value, "--"):
			return usageError{fmt.Errorf("--%s needs a value, but another flag follows it", name)}
		case value == "~" || strings.HasPrefix(value, "~/"):
			return usageError{fmt.Errorf("--%s %s: the ~ was not expanded; write the full path", name, value)}
		}
	}
	return nil
}
