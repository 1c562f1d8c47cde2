package server

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/storage/datadir"
	"github.com/hyroute/hyroute/node/internal/storage/durable"
)

const (
	clusterSize           = 3
	minSecret             = 32
	defaultClusterTimeout = 2 * time.Second
)

// Cluster joins the embedded NATS servers of three nodes, each with its own DataDir (docs/cluster.md).
type Cluster struct {
	Members []string // host:port at which each member listens, this one included
	Listen  string   // this member's address for the others
	Secret  string   // at least 32 random characters, the same on all members; authenticates and encrypts their traffic
	Name    string   // unique, and fixed at the first start; default: the host name and Listen

	// OldSecret is the previous Secret, while the members change to a new one. Two members can connect if they have
	// either of their secrets in common.
	OldSecret string
}

// NATS names existing NATS servers with JetStream. All nodes that use them for one domain form a cluster.
type NATS struct {
	URLs        []string // nats:// or tls://; may hold a token, or a user and a password
	Credentials string   // .creds file
	CA          string   // PEM file; default: the system's root certificates
	Cert, Key   string   // PEM files of a client certificate
	Replicas    int      // replicas of new streams; default: 3 on a NATS cluster, otherwise 1
}

func (c *Config) durable() bool   { return c.DataDir != "" || c.NATS != nil }
func (c *Config) clustered() bool { return c.Cluster != nil || c.NATS != nil }

func (c *Config) clusterTimeout() time.Duration {
	return cmp.Or(c.ClusterTimeout, defaultClusterTimeout)
}

// requireStorageChoice refuses a node that would lose what it has confirmed without having been told to.
func (c *Config) requireStorageChoice() error {
	if c.durable() || c.InMemory {
		return nil
	}
	return errors.New("server: set DataDir or NATS to keep messages across restarts, or InMemory to store nothing")
}

func (c *Config) checkStorage() error {
	switch {
	case c.InMemory && (c.durable() || c.Cluster != nil):
		return errors.New("--memory stores nothing; it cannot be combined with --data, --cluster or --nats")
	case c.ClusterTimeout != 0 && !c.clustered():
		return errors.New("--cluster-timeout needs --cluster or --nats")
	case c.ClusterTimeout != 0 && c.ClusterTimeout < time.Second:
		return fmt.Errorf("--cluster-timeout must be at least 1s, got %v", c.ClusterTimeout)
	case c.NATS != nil && len(c.NATS.URLs) == 0:
		return errors.New("the --nats-* flags need --nats URL")
	case c.NATS != nil && (c.DataDir != "" || c.Cluster != nil):
		return errors.New("--nats stores everything on those servers; it cannot be combined with --data or --cluster")
	case c.NATS != nil:
		return c.NATS.check()
	case c.Cluster != nil && len(c.Cluster.Members) == 0 && c.Cluster.OldSecret != "":
		return errors.New("--cluster-old-secret (or HYROUTE_CLUSTER_OLD_SECRET) needs --cluster")
	case c.Cluster != nil && len(c.Cluster.Members) == 0:
		return errors.New("--cluster-listen, --cluster-member and --cluster-secret (or their HYROUTE_ variables) " +
			"need --cluster")
	case c.Cluster != nil && c.DataDir == "":
		return errors.New("a cluster member needs --data")
	case c.Cluster != nil:
		return c.Cluster.check()
	}
	return nil
}

var notInMemberName = regexp.MustCompile(`[^\w-]+`)

func (c *Cluster) check() error {
	distinct := slices.Compact(slices.Sorted(slices.Values(c.Members)))
	if len(c.Members) != clusterSize || len(distinct) != clusterSize {
		return fmt.Errorf("--cluster needs three different addresses, this node's included; got %q", c.Members)
	}
	for _, member := range c.Members {
		if !hasFixedPort(member) || strings.HasPrefix(member, ":") {
			return fmt.Errorf("--cluster: expected host:port, got %q", member)
		}
	}
	switch {
	case !hasFixedPort(c.Listen):
		return fmt.Errorf("--cluster-listen must be this member's address, such as :6222; got %q", c.Listen)
	case len(c.Secret) < minSecret:
		return fmt.Errorf("--cluster-secret needs at least %d characters; create one with `openssl rand -hex 32`",
			minSecret)
	case c.OldSecret != "" && len(c.OldSecret) < minSecret:
		return fmt.Errorf("--cluster-old-secret must be the previous --cluster-secret, which has at least %d characters",
			minSecret)
	case notInMemberName.MatchString(c.Name):
		return fmt.Errorf("--cluster-member may hold letters, digits, - and _; got %q", c.Name)
	}
	return nil
}

// listensOnListedPort reports whether an address in Members has the port of Listen. A mismatch may be a typo, but is
// legitimate behind a port mapping.
func (c *Cluster) listensOnListedPort() bool {
	_, port, _ := net.SplitHostPort(c.Listen)
	return slices.ContainsFunc(c.Members, func(member string) bool { return strings.HasSuffix(member, ":"+port) })
}

func hasFixedPort(address string) bool {
	host, text, _ := net.SplitHostPort(address)
	port, err := strconv.ParseUint(text, 10, 16)
	return err == nil && port > 0 && !strings.ContainsAny(host, " /@")
}

func parseNATSURL(text string) (*url.URL, error) {
	if !strings.Contains(text, "://") {
		text = "nats://" + text
	}
	return url.Parse(text)
}

func (n *NATS) check() error {
	for i, text := range n.URLs {
		u, err := parseNATSURL(text) // err is not reported, because it would show the password
		if err != nil || u.Hostname() == "" || !slices.Contains([]string{"nats", "tls", "ws", "wss"}, u.Scheme) {
			return fmt.Errorf("--nats: URL %d is not nats://host:port or tls://host:port; percent-encode any password",
				i+1)
		}
	}
	if (n.Cert == "") != (n.Key == "") {
		return errors.New("--nats-cert and --nats-key must be set together")
	}
	if n.Replicas < 0 || n.Replicas > 5 {
		return fmt.Errorf("--nats-replicas must be from 1 to 5, got %d", n.Replicas)
	}
	return natsconn.External(*n).CheckFiles()
}

// manifest describes the data folder that this node would create.
func (c *Config) manifest() datadir.Manifest {
	m := datadir.Manifest{Domain: c.Domain}
	if c.Cluster != nil {
		host, _ := os.Hostname() // without a host name, the address alone must distinguish the members
		m.Member = cmp.Or(c.Cluster.Name, notInMemberName.ReplaceAllString(host+":"+c.Cluster.Listen, "-"))
	}
	return m
}

// checkFolder checks the data folder as far as that is possible without locking it.
func (c *Config) checkFolder() error {
	if c.DataDir == "" {
		return nil
	}
	m, err := datadir.Inspect(c.DataDir, c.manifest())
	if err == nil && m.Member != "" && cmp.Or(c.Cluster.Name, m.Member) != m.Member {
		err = fmt.Errorf("it belongs to the cluster member %s, not %s", m.Member, c.Cluster.Name)
	}
	return c.inFolder(err)
}

// inFolder adds the data folder, if there is one, to a storage error.
func (c *Config) inFolder(err error) error {
	if err == nil || c.DataDir == "" {
		return err
	}
	if errors.Is(err, durable.ErrDamaged) {
		err = datadir.AdviseRestore(err)
	}
	// The error names the user, because in a container the node does not run as the operator.
	if user := os.Geteuid(); errors.Is(err, os.ErrPermission) && user >= 0 {
		err = fmt.Errorf("%w; the node runs as user %d, who must own the folder and its files", err, user)
	}
	return fmt.Errorf("data folder %s: %w", c.DataDir, err)
}
