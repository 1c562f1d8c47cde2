package natsconn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/time/rate"

	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

const (
	checkInterval   = time.Second
	catchUpInterval = 100 * time.Millisecond // while a replica is not current
	checkTimeout    = 2 * time.Second
)

// Replicas watches whether a member has its own copy of every stream and bucket.
//
// It compares the local sequence with the leader's. NATS's own "current" flag is unreliable: the leader keeps it set
// for a member that has lost its folder, and clears it on a healthy one for every write in flight. Replicas also
// compares the number of messages with the other members, and has a damaged or incomplete copy fetched again.
type Replicas struct {
	Server *Server
	Conn   *Conn
	// Reachable returns an error while the member is cut off. Every replica must then be compared again.
	Reachable func() error
	// Compared is called with the last sequence of a stream, as its leader has it.
	Compared func(stream string, last uint64)

	streams map[string]*progress
	counts  countChecks
	waiting rate.Sometimes // limits the log line of a damaged member
	status  atomic.Pointer[ReplicaStatus]
}

// ReplicaStatus is the result of a check.
type ReplicaStatus struct {
	Current, Total int
	Err            error // why the member is not ready
	Damage         error // why its copy must be fetched again

	following bool // all replicas are current
	checked   time.Time
}

// Status returns the latest result. It is safe for concurrent use.
func (r *Replicas) Status() ReplicaStatus {
	switch status := r.status.Load(); {
	case status == nil:
		return ReplicaStatus{Err: errNotCompared}
	case time.Since(status.checked) > maxLag: // the process was paused
		return ReplicaStatus{Total: status.Total, Err: errNotCompared}
	default:
		return *status
	}
}

var (
	errNotCompared = errors.New("this member has not yet compared its replicas with the others")
	errJournalGap  = errors.New("this member's copy of the journal has a gap")
	errCounting    = errors.New("this member is comparing the number of its messages with the others")
)

// Run checks the replicas until ctx ends.
func (r *Replicas) Run(ctx context.Context) {
	r.waiting.Interval = reportInterval
	for pause := time.Duration(0); ; {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		before := r.Status()
		status, others := r.check(ctx, before.Err == nil)
		r.status.Store(&status)
		pause = checkInterval
		if status.Err != nil {
			pause = catchUpInterval
		}
		if before.Err == nil && status.Err != nil && ctx.Err() == nil {
			r.Conn.Logger.Warn("this member is not ready", "cause", status.Err)
		}
		if before.Err != nil && status.Err == nil {
			r.Server.files.copyIsWhole()
		}
		if status.Damage != nil {
			r.replaceCopy(status.Damage, others)
		}
	}
}

// replaceCopy fetches the member's copy again if mayFetchAgain allows it. Until then the member keeps its vote, which
// the cluster may need, but leads no stream, so that no other member reads or copies from it.
func (r *Replicas) replaceCopy(damage error, others map[string]copyReport) {
	if !mayFetchAgain(r.Server.peerID(), others) {
		r.Server.StepDown()
		r.waiting.Do(func() {
			if allDamaged(others) {
				r.Server.files.reportAllDamaged(damage)
				return
			}
			if anyDamaged(others) && !r.Status().following {
				r.Conn.Logger.Error("two members are damaged; if this lasts for minutes while the third runs, "+
					twoDamagedAdvice+" (docs/cluster.md#a-damaged-member)", "cause", damage)
				return
			}
			r.Conn.Logger.Error("this member will fetch its copy again when both others are up to date (docs/cluster.md#a-damaged-member)", "cause", damage)
		})
		return
	}
	r.status.Store(&ReplicaStatus{Total: len(r.streams), Err: errNotCompared, checked: time.Now()})
	r.counts = nil
	err := r.Server.restart(func() error { return r.Server.files.discardCopy(damage) })
	if err != nil {
		r.Conn.Logger.Error("storage did not restart", "error", err)
	}
}

// check compares the replicas once. It also returns what the other members say about their copies.
func (r *Replicas) check(ctx context.Context, ready bool) (ReplicaStatus, map[string]copyReport) {
	r.list(ctx, ready)
	asked := time.Now()
	leaders := r.askLeaders(ctx)
	local := r.Server.localReplicas()
	now := time.Now()
	stale := r.Reachable() != nil || errors.Is(r.Status().Err, errNotCompared)
	status := ReplicaStatus{Total: len(r.streams), checked: now}
	var behind []string
	for _, name := range slices.Sorted(maps.Keys(r.streams)) {
		p := r.streams[name]
		own := local[name]
		if stale {
			*p = progress{}
		}
		p.observe(own, now)
		if leaders[name] != nil {
			p.setTarget(leaders[name].State.LastSeq, votes(leaders[name].Cluster, r.Server.options.ServerName), asked)
			p.observe(own, now)
			r.Compared(name, leaders[name].State.LastSeq)
		}
		if p.current {
			status.Current++
		} else {
			behind = append(behind, name+" "+p.describe(own))
		}
	}
	others := askMembers(ctx, r.Conn, peersOf(local))
	if r.counts == nil {
		r.counts = countChecks{}
	}
	if allWhole(others) {
		r.Server.files.chosen.Store(false)
	}
	if r.Server.files.chosen.Load() { // a chosen copy may lack messages that the damaged ones have
		r.Server.snapshotStreams()
	} else {
		r.counts.observe(counts(local), others)
		r.counts.reportLosses(r.Server.files.markRunning)
	}
	status.following = status.Total > 0 && len(behind) == 0
	status.Damage = r.Server.files.err()
	switch {
	case status.Damage != nil:
		status.Err = status.Damage
	case status.Total == 0:
		status.Err = errors.New("JetStream has not listed its streams; it needs a majority of the members")
	case len(behind) > 0:
		status.Err = fmt.Errorf("%d of %d replicas are current: %s", status.Current, status.Total,
			strings.Join(behind, "; "))
	case slices.ContainsFunc(slices.Collect(maps.Values(local)), func(own replica) bool { return own.gap }):
		status.Err = errJournalGap
	case !ready && !r.counts.passed():
		status.Err = errCounting
	}
	return status, others
}

func peersOf(local map[string]replica) (ids []string) {
	for _, own := range local {
		ids = append(ids, own.peers...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// list updates the set of streams, unless JetStream has no leader. A new stream does not make a ready member unready.
func (r *Replicas) list(ctx context.Context, ready bool) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	streams := map[string]*progress{}
	names := r.Conn.JetStream.StreamNames(ctx)
	for name := range names.Name() {
		streams[name] = r.streams[name]
		if streams[name] == nil {
			streams[name] = &progress{current: ready}
		}
	}
	if names.Err() == nil && ctx.Err() == nil {
		r.streams = streams
	}
}

func (r *Replicas) askLeaders(ctx context.Context) map[string]*jetstream.StreamInfo {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	return r.Conn.AskLeaders(ctx, slices.Collect(maps.Keys(r.streams)))
}

func votes(group *jetstream.ClusterInfo, name string) bool {
	return group.Leader == name ||
		slices.ContainsFunc(group.Replicas, func(peer *jetstream.PeerInfo) bool { return peer.Name == name })
}

// localReplicas returns what this server holds, by stream name.
func (s *Server) localReplicas() map[string]replica {
	running := s.running.Load()
	filter := &server.RaftzOptions{AccountFilter: server.DEFAULT_GLOBAL_ACCOUNT}
	earlier := running.Raftz(filter)
	info, err := running.Jsz(&server.JSzOptions{
		Account: server.DEFAULT_GLOBAL_ACCOUNT, Streams: true, Config: true, RaftGroups: true,
	})
	later := running.Raftz(filter)
	if err != nil || earlier == nil || later == nil {
		return nil
	}
	replicas := map[string]replica{}
	for _, account := range info.AccountDetails {
		for _, stream := range account.Streams {
			before := (*earlier)[account.Name][stream.RaftGroup]
			after := (*later)[account.Name][stream.RaftGroup]
			peers := slices.Collect(maps.Keys(after.Peers))
			journal := stream.Config != nil && natsfiles.IsJournal(stream.Config)
			replicas[stream.Name] = replica{
				last:      stream.State.LastSeq,
				following: follows(before) && follows(after),
				count:     streamCount{stream.State.Msgs, stream.State.LastSeq, before.Applied, after.Committed, journal},
				gap:       journal && stream.State.NumDeleted > 0,
				expires:   stream.Config == nil || stream.Config.MaxAge > 0 || stream.Config.AllowMsgTTL,
				peers:     slices.DeleteFunc(peers, func(id string) bool { return id == s.peerID() }),
			}
		}
	}
	return replicas
}

// snapshotStreams makes the messages that a chosen copy has lost count as deleted, here and in the copies made from it.
func (s *Server) snapshotStreams() {
	for name, own := range s.localReplicas() {
		if own.following {
			_ = s.running.Load().JetStreamSnapshotStream(server.DEFAULT_GLOBAL_ACCOUNT, name) // the next check repeats it
		}
	}
}

func follows(group server.RaftzGroup) bool {
	return group.PIndex > 0 && !group.CatchingUp && !group.Paused && group.WALError == nil
}
