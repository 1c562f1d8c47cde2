package natsconn

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

const (
	// suffixMark separates a member's name from a random suffix, as in the name of Admit's temporary server.
	suffixMark     = "~"
	surveyInterval = 100 * time.Millisecond
	reportLifetime = 5 * time.Second
)

// A survey collects what the other servers report about the cluster. Its requests work without a leader, and with every
// release.
type survey struct {
	conn    *nats.Conn
	inbox   *nats.Subscription
	self    string
	reports map[string]*report // by server name
}

type report struct {
	jetStream *server.JSInfo
	routes    *server.Routez
	received  time.Time
}

func newSurvey(system *nats.Conn, self string) (*survey, error) {
	inbox, err := system.SubscribeSync(system.NewInbox() + ".*")
	return &survey{system, inbox, self, map[string]*report{}}, err
}

// update asks all servers again, and reads answers for a short time. Late ones count in the next update.
func (s *survey) update(ctx context.Context) error {
	for kind, options := range map[string]string{"JSZ": `{"streams":true}`, "ROUTEZ": ""} {
		reply := strings.TrimSuffix(s.inbox.Subject, "*") + kind
		if err := s.conn.PublishRequest("$SYS.REQ.SERVER.PING."+kind, reply, []byte(options)); err != nil {
			return err
		}
	}
	select {
	case <-time.After(surveyInterval):
	case <-ctx.Done():
	}
	for m, err := s.inbox.NextMsg(0); err == nil; m, err = s.inbox.NextMsg(0) {
		s.add(m)
	}
	maps.DeleteFunc(s.reports, func(_ string, r *report) bool { return time.Since(r.received) > reportLifetime })
	return nil
}

func (s *survey) add(m *nats.Msg) {
	var answer struct {
		Server server.ServerInfo
		Data   json.RawMessage
	}
	if json.Unmarshal(m.Data, &answer) != nil || answer.Server.Name == s.self {
		return
	}
	r := s.reports[answer.Server.Name]
	if r == nil {
		r = &report{}
		s.reports[answer.Server.Name] = r
	}
	// An answer without data leaves the report incomplete.
	r.received = time.Now()
	if strings.HasSuffix(m.Subject, "JSZ") {
		r.jetStream = nil
		_ = json.Unmarshal(answer.Data, &r.jetStream)
	} else {
		r.routes = nil
		_ = json.Unmarshal(answer.Data, &r.routes)
	}
}

func (s *survey) complete() map[string]*report {
	reports := maps.Clone(s.reports)
	maps.DeleteFunc(reports, func(_ string, r *report) bool { return r.jetStream == nil || r.routes == nil })
	return reports
}

func memberName(serverName string) string {
	name, _, _ := strings.Cut(serverName, suffixMark)
	return name
}

// answered says whether a member of that name is running or starting.
func (s *survey) answered(name string) bool {
	for other := range s.reports {
		if memberName(other) == name {
			return true
		}
	}
	return false
}

// connected returns the servers that have answered, and those that they have a route to. A route outlives a crash.
func (s *survey) connected() (names []string) {
	for name, r := range s.complete() {
		names = append(names, name)
		for _, route := range r.routes.Routes {
			names = append(names, route.RemoteName)
		}
	}
	return names
}

func (s *survey) connectedTo(name string) bool { return slices.Contains(s.connected(), name) }

func (s *survey) running(id string) bool {
	return slices.ContainsFunc(s.connected(), func(name string) bool { return peerID(name) == id })
}

// allNew says whether both other members have answered, and neither has stored anything.
func (s *survey) allNew() bool {
	names := map[string]bool{}
	for name, r := range s.complete() {
		names[memberName(name)] = true
		if r.jetStream.Streams > 0 {
			return false
		}
	}
	return len(names) >= clusterSize-1
}

// allServing says whether both other members run JetStream, and have a leader for each of their streams.
func (s *survey) allServing() bool {
	serving := 0
	for _, r := range s.complete() {
		if r.jetStream.Streams > 0 && hasLeaders(r.jetStream) {
			serving++
		}
	}
	return serving >= clusterSize-1
}

// storing returns how many other members run JetStream with their streams.
func (s *survey) storing() (count int) {
	for _, r := range s.complete() {
		if r.jetStream.Streams > 0 {
			count++
		}
	}
	return count
}

func hasLeaders(js *server.JSInfo) bool {
	for _, account := range js.AccountDetails {
		for _, stream := range account.Streams {
			if stream.Cluster == nil || stream.Cluster.Leader == "" {
				return false
			}
		}
	}
	return js.Meta != nil && js.Meta.Leader != ""
}

// members returns the names of the servers that the streams are placed on, by peer id. A name may be unknown.
func (s *survey) members() map[string]string {
	members := map[string]string{}
	add := func(name string, group []*server.PeerInfo) {
		members[peerID(name)] = name
		for _, peer := range group {
			if peerID(peer.Name) == peer.Peer {
				members[peer.Peer] = peer.Name
			} else if _, seen := members[peer.Peer]; !seen {
				members[peer.Peer] = ""
			}
		}
	}
	for name, r := range s.complete() {
		for _, account := range r.jetStream.AccountDetails {
			for _, stream := range account.Streams {
				if stream.Cluster != nil && len(stream.Cluster.Replicas) >= clusterSize-1 {
					add(name, stream.Cluster.Replicas)
				}
			}
		}
	}
	if len(members) > 0 {
		return members
	}
	for name, r := range s.complete() { // a server that restarted alone may know only who can vote
		if js := r.jetStream; js.Streams > 0 && js.Meta != nil && len(js.Meta.Replicas) >= clusterSize-1 {
			add(name, js.Meta.Replicas)
		}
	}
	return members
}

// staleVoters returns the peer ids of stopped servers that have a vote but are not members.
func (s *survey) staleVoters() (ids []string) {
	members := s.members()
	for _, r := range s.complete() {
		if r.jetStream.Meta == nil {
			continue
		}
		for _, peer := range r.jetStream.Meta.Replicas {
			if _, ok := members[peer.Peer]; !ok && !s.running(peer.Peer) && !slices.Contains(ids, peer.Peer) {
				ids = append(ids, peer.Peer)
			}
		}
	}
	return ids
}
