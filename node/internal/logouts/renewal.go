package logouts

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	renewalTime = 5 * time.Second
	askInterval = time.Second // a token function may have failed, or the issuer's clock may be behind
)

// Renew is a logout that first gives the user's runtimes time to replace their tokens, so that they stay connected. It
// returns how many connections have done so, and how many it has closed. After auth.ErrUndatedToken nothing has changed.
func (s *Store) Renew(ctx context.Context, user string, ask func(address.Address)) (renewed, closed int, err error) {
	known := s.table.known
	at := known.Next(user)
	state, err := known.Renewal(user, at)
	if err != nil {
		return 0, 0, err
	}
	_ = sleep.For(ctx, min(time.Until(state.ValidFrom), maxWait)) // a token from before would be refused
	ctx, cancel := context.WithTimeout(ctx, renewalTime)
	defer cancel()
	for asked := (time.Time{}); ; {
		state, _ = known.Renewal(user, at) // the logout refuses a token that has no iat
		if time.Since(asked) >= askInterval {
			asked = time.Now()
			for _, runtime := range state.Pending {
				ask(runtime)
			}
		}
		if len(state.Pending) == 0 || sleep.For(ctx, pollInterval) != nil {
			break
		}
	}
	s.table.expireTokens(user, at)
	return state.Renewed, len(state.Pending) + state.Others, s.logOutAt(user, at)
}

// expireTokens returns when all nodes have called auth.Logouts.ExpireTokens.
func (t *Table) expireTokens(user string, at time.Time) {
	t.known.ExpireTokens(user, at)
	if t.mesh != nil {
		t.mesh.Broadcast(mesh.ExpireTokens, binary.BigEndian.AppendUint64(nil, uint64(at.UnixMilli())), []byte(user))
	}
	t.flush()
}

func (t *Table) receiveExpiry(_ *mesh.Peer, record []byte) {
	if len(record) > 8 {
		t.known.ExpireTokens(string(record[8:]), time.UnixMilli(int64(binary.BigEndian.Uint64(record))))
	}
}
