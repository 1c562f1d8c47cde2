package natsconn

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

const clusterSize = 3

// Admit returns an error if a server of this name must not join the cluster. It waits until another member has
// answered, or both others at the cluster's first start.
//
// JetStream gives a vote, but no replica, to any new name that it hears, and treats two servers with one name as the
// same voter. Admit therefore asks through a temporary server without JetStream.
func (e Embedded) Admit(ctx context.Context, newFolder bool) error {
	return e.withProbe(func(j joinCheck, others *survey) error {
		j.newFolder = newFolder
		return j.run(ctx, others)
	})
}

// withProbe runs a task while a temporary server without JetStream is connected to the other members.
func (e Embedded) withProbe(task func(joinCheck, *survey) error) error {
	s, err := e.newServer()
	if err != nil {
		return err
	}
	o := s.options
	system := server.NewAccount(server.DEFAULT_SYSTEM_ACCOUNT)
	password := o.Authorization
	o.ServerName = e.Name + suffixMark + rand.Text()
	o.JetStream = false
	o.Authorization = ""
	o.Accounts = []*server.Account{system}
	o.SystemAccount = system.Name
	o.Users = []*server.User{
		{Username: "system", Password: password, Account: system}, {Username: "node", Password: password},
	}
	if err := s.start(); err != nil {
		return err
	}
	defer s.shutdown()
	j := joinCheck{name: e.Name}
	for user, conn := range map[string]**Conn{"system": &j.system, "node": &j.node} {
		if *conn, err = s.connect(e.Cluster.Domain, nats.UserInfo(user, password)); err != nil {
			return err
		}
		defer (*conn).Close()
	}
	others, err := newSurvey(j.system.NATS, o.ServerName)
	if err != nil {
		return err
	}
	return task(j, others)
}

// A joinCheck decides whether a member may join.
type joinCheck struct {
	name         string
	newFolder    bool
	system, node *Conn
}

func (j joinCheck) run(ctx context.Context, others *survey) error {
	for reported := time.Now(); ctx.Err() == nil; {
		if err := others.update(ctx); err != nil {
			return err
		}
		members := others.members()
		waitingFor := "other members: a cluster needs two, and all three at its first start"
		switch _, isMember := members[peerID(j.name)]; {
		case others.answered(j.name):
			return fmt.Errorf("a cluster member named %s is already running: give each member its own --cluster-member, "+
				"and do not start one that has been replaced", j.name)
		case others.connectedTo(j.name):
			waitingFor = "the other members to drop their connection to another member named " + j.name
		case isMember:
			j.removeStaleVoters(ctx, others.staleVoters())
			return nil
		case len(members) > 0:
			return j.refuse(ctx, members, others)
		case others.allNew(), !j.newFolder && len(others.complete()) > 0:
			return nil
		}
		if time.Since(reported) > reportInterval {
			j.node.Logger.Warn("waiting for " + waitingFor)
			reported = time.Now()
		}
	}
	return ctx.Err()
}

// refuse returns an error that tells the operator which name to use.
func (j joinCheck) refuse(ctx context.Context, members map[string]string, others *survey) error {
	var names, down []string
	for _, id := range slices.Sorted(maps.Keys(members)) {
		name := members[id]
		if name == "" {
			name = cmp.Or(storedName(ctx, j.node, id), "<the lost member's name, from hyroute.json in a backup>")
		}
		names = append(names, name)
		if !others.running(id) {
			down = append(down, name)
		}
	}
	slices.Sort(names)
	advice := "All of them are running, and a cluster cannot have more"
	if len(down) > 0 {
		advice = fmt.Sprintf("To replace a lost member, make sure that it cannot start again, and start this one with "+
			"an empty folder and --cluster-member %s", strings.Join(down, " or "))
	}
	return fmt.Errorf("%s is not a member of this cluster, whose members are %s. %s (docs/cluster.md#replacing-a-member)",
		j.name, strings.Join(names, ", "), advice)
}

// removeStaleVoters removes stopped servers that have a vote but hold no replica. Version 0.2.0 let such servers join.
// stored(0.2.0)
func (j joinCheck) removeStaleVoters(ctx context.Context, ids []string) {
	for _, id := range ids {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		var answer server.JSApiMetaServerRemoveResponse
		reply, err := j.system.NATS.RequestWithContext(ctx, server.JSApiRemoveServer,
			fmt.Appendf(nil, `{"peer_id":%q}`, id))
		cancel()
		if err == nil {
			err = errors.Join(json.Unmarshal(reply.Data, &answer), answer.ToError())
		}
		if err != nil {
			j.node.Logger.Warn("a server that is no member still has a vote; the next start tries again", "error", err)
		} else {
			j.node.Logger.Warn("removed a server that is no member from the cluster", "id", id)
		}
	}
}
