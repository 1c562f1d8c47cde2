package host

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
)

// guessMarker is an empty file in a store whose runtime has never reached its node, so its domain may still change.
const guessMarker = "domain-guessed"

// The limits for parked messages are the same as for messages that wait in the core.
const (
	maxParked      = 16384
	maxParkedBytes = 4 << 20
)

// domainGuess is the state of a runtime that started before its node and had to guess the domain. The core would
// refuse addresses in the real domain as foreign, so messages and endpoints that may be in it are parked here until the
// node answers. The loop owns it.
type domainGuess struct {
	active      bool
	wrong, real string // the guessed and the real domain; set once the guess has turned out wrong

	messages  []parked
	bytes     int
	endpoints []*Endpoint
}

// parked is a message that waits until the domain is known.
type parked struct {
	posted    *posted
	stopTimer func()
}

func storeHasGuess(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, guessMarker))
	return err == nil
}

// markGuess records in the store, if there is one, whether its domain is a guess.
func markGuess(dir string, guessed bool) error {
	if dir == "" {
		return nil
	}
	name := filepath.Join(dir, guessMarker)
	if guessed {
		return os.WriteFile(name, nil, 0o600)
	}
	if err := os.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// correct moves an address from a wrongly guessed domain to the real one. The application may have built it from
// Domain or Address before the node answered.
func (g *domainGuess) correct(a address.Address) address.Address {
	if g.wrong == "" || a.Domain() != g.wrong {
		return a
	}
	scheme, rest, _ := strings.Cut(a.String(), "://")
	host, _, _ := strings.Cut(rest, "/")
	moved, err := address.Parse(scheme + "://" + strings.TrimSuffix(host, g.wrong) + g.real + rest[len(host):])
	if err != nil {
		return a
	}
	return moved
}

// undecided reports whether a is foreign under the guess, but may be in the node's real domain.
func (g *domainGuess) undecided(r *Runtime, a address.Address) bool {
	if !g.active {
		return false
	}
	domain := a.Domain()
	return domain != "" && domain != r.domain && r.options.Nodes[domain] == "" && mayServe(domain, r.node)
}

// park holds a message until the domain is known. The message fails if a limit is reached or its deadline passes.
func (g *domainGuess) park(l *loop, p *posted) {
	if len(g.messages) == maxParked || g.bytes > maxParkedBytes &&
		g.bytes-g.messages[0].posted.event.Size > maxParkedBytes {
		p.fail(l.outbox.rejection(p, TooMany, false))
		return
	}
	expire := task(func(l *loop) {
		cause := l.runtime.links.get(l.runtime.domain).err
		g.fail(p, &Error{Code: NoMessageNode, To: p.event.To.String(), Err: cause})
	})
	g.bytes += p.event.Size
	stop := l.runtime.clock.after(l.outbox.timeLeft(p), func() { l.runtime.inbox.put(expire) })
	g.messages = append(g.messages, parked{p, stop})
}

// fail rejects p if it is parked, and reports whether it was.
func (g *domainGuess) fail(p *posted, err error) bool {
	i := slices.IndexFunc(g.messages, func(entry parked) bool { return entry.posted == p })
	if i < 0 {
		return false
	}
	g.messages[i].stopTimer()
	g.messages = slices.Delete(g.messages, i, i+1)
	g.bytes -= p.event.Size
	p.fail(err)
	return true
}

// end stops guessing, and returns the parked messages and endpoints.
func (g *domainGuess) end() (messages []*posted, endpoints []*Endpoint) {
	for _, entry := range g.messages {
		entry.stopTimer()
		messages = append(messages, entry.posted)
	}
	endpoints = g.endpoints
	*g = domainGuess{wrong: g.wrong, real: g.real}
	return messages, endpoints
}
