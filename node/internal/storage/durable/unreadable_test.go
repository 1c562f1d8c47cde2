package durable

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
)

func TestAnUnreadableRecordIsNotDamaged(t *testing.T) {
	s := newSite(t, natstest.Single(t))
	s.ReadError = s.server.ReadError
	journal := newStream(s.js, s.Stream, s.Options)
	check(t, journal.createJournal(t.Context(), 1))
	for i := range uint64(6) { // so that NATS reads the first file only on demand
		check(t, journal.put(t.Context(), i+1, make([]byte, 1<<20)))
	}
	s.restart(func() {})
	paths, _ := s.blocks()
	first := paths[0]
	check(t, os.Rename(first, first+".away"))
	check(t, os.Mkdir(first, 0o700))
	journal = newStream(s.js, s.Stream, s.Options)
	_, err := journal.getMessage(t.Context(), 1)
	if err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), first) {
		t.Fatalf("the error must name the file, and no damage: %v", err)
	}

	check(t, os.Remove(first))
	check(t, os.Rename(first+".away", first))
	_, err = journal.getMessage(t.Context(), 1)
	check(t, err)
	_, err = journal.getMessage(t.Context(), 1000)
	fails(t, err, ErrDamaged)
}
