package rooms

import (
	"errors"
	"strconv"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// appendFromOutside serves a client that is no member, and may have only the permission append.
func (s *logService) appendFromOutside(c *logCall, entries []byte) {
	user, err := s.admitFromOutside(c)
	if err == nil {
		isNew := !s.store.Has(c.Room)
		err = s.inOrder(c, isNew || s.store.MayWait(c.Room), func() { s.storeFromOutside(c, user, entries) })
	}
	if err != nil {
		c.reply(roomwire.LogAnswer{}, nil, err)
	}
}

func (s *logService) admitFromOutside(c *logCall) (user string, err error) {
	if c.Do != roomwire.LogAppend && c.Do != roomwire.LogAppendNext {
		return "", errors.New("only an append can come from outside")
	}
	if roomwire.IsDocument(c.Room) {
		return "", &refusal{400, "bad-name", "the log of a Yjs document takes only the updates of its members"}
	}
	login, err := s.gate.loginFor(c.runtime, c.Room)
	if err != nil {
		return "", err
	}
	if err := s.gate.mayAppend(login, c.Room); err != nil {
		return "", err
	}
	c.writes = s.gate.writes(login.User(), s.gate.topic(c.Room))
	return login.User().ID(), login.Allow(len(c.message.Bytes()))
}

// storeFromOutside takes nothing from the request that affects or reveals the entries of others. That includes the
// writer's ID, with which the client could make the log skip another writer's entries as repeats.
func (s *logService) storeFromOutside(c *logCall, user string, entries []byte) {
	q := roomwire.LogRequest{Do: c.Do, Room: c.Room, First: c.First, Limited: !c.writes}
	q.Writer = namedWriter(user, strconv.FormatUint(c.Writer, 10))
	var stored roomwire.LogAnswer
	err := s.mayBeginLog(c.Room)
	if err == nil {
		stored, err = s.store.Append(&q, user, entries)
	}
	answer := roomwire.LogAnswer{Version: stored.Version, MaxEntryBytes: stored.MaxEntryBytes}
	answer.Info = roomwire.LogSummary{Durable: stored.Info.Durable, MaxBytes: stored.Info.MaxBytes}
	s.store.AfterSync(func(failure error) { c.reply(answer, nil, errors.Join(failure, err)) })
}

// mayBeginLog refuses to create a log without a secret if members use one, because that would lock them out.
func (s *logService) mayBeginLog(room string) error {
	if s.store.Has(room) {
		return nil
	}
	switch secret, err := s.hasSecret(s.ctx, room); {
	case err != nil:
		return &refusal{503, "unavailable", err.Error()}
	case secret:
		return errSecretLog
	}
	return nil
}
