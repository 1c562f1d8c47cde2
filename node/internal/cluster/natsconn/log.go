package natsconn

import (
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

var (
	// storageFailure matches the log lines of a storage failure, for which nats-server has no callback.
	storageFailure = regexp.MustCompile(`(?i)critical write error|will be disabled|disabling jetstream`)
	// routineWarning matches the warnings that come with every start and stop of a cluster, and every start after a
	// crash.
	routineWarning = regexp.MustCompile(
		`Waiting for routing|Stream state outdated|prior state|contact with a meta leader|Metalayer blocking snapshot|` +
			`Plaintext passwords`)
	// replicaFailure matches the log lines of a replica whose files NATS could not open. It never tries again.
	replicaFailure = regexp.MustCompile(
		`(Stream create failed|Error creating filestore).*(storage directory|jetstream[/\\])`)
	// readFailure matches the log lines of a failed system call, after which NATS reports messages or a stream as
	// missing.
	readFailure = regexp.MustCompile(
		`(?:loadBlock error|Error reading|Error recreating stream).*?\b((?:open|read|stat|mkdir|close) .*: .*)`)
	wrongKey = regexp.MustCompile(`(\S+) - rid:\d+ - TLS route handshake error: .*(bad|verify) certificate`)
)

// A serverLog passes the embedded server's log on, and keeps the error that stopped the server or its storage.
type serverLog struct {
	logger    *slog.Logger
	member    bool
	failure   atomic.Pointer[error]
	outage    outage
	unread    atomic.Pointer[failedRead] // the latest
	wrongKeys rate.Sometimes
	sameNames rate.Sometimes
}

type failedRead struct {
	at  time.Time
	err error
}

func line(format string, v []any) string { return "NATS: " + fmt.Sprintf(format, v...) }

func (l *serverLog) Tracef(string, ...any)           {}
func (l *serverLog) Debugf(string, ...any)           {}
func (l *serverLog) Noticef(format string, v ...any) { l.logger.Debug(line(format, v)) }
func (l *serverLog) Fatalf(format string, v ...any)  { l.fail(line(format, v)) }

func (l *serverLog) Warnf(format string, v ...any) {
	text := line(format, v)
	if match := readFailure.FindStringSubmatch(text); match != nil {
		l.unread.Store(&failedRead{time.Now(), errors.New(match[1])})
	}
	l.noteReplicaFailure(text)
	if routineWarning.MatchString(text) {
		l.logger.Debug(text)
	} else {
		l.logger.Warn(text)
	}
}

func (l *serverLog) Errorf(format string, v ...any) {
	text := line(format, v)
	if strings.Contains(text, "trying to connect to route") { // members start and restart one by one
		l.logger.Warn(text)
		return
	}
	if match := wrongKey.FindStringSubmatch(text); match != nil {
		l.wrongKeys.Do(func() {
			l.logger.Error("another member has a different --cluster-secret or --domain", "address", match[1],
				"hint", "while the secret changes, give the previous one as --cluster-old-secret")
		})
		return
	}
	if strings.Contains(text, "has a duplicate name") {
		l.sameNames.Do(func() { l.logger.Error("another running member has the same --cluster-member") })
		return
	}
	l.logger.Error(text)
	l.noteReplicaFailure(text)
	if storageFailure.MatchString(text) {
		l.fail(text)
	}
}

// noteReplicaFailure has a member restarted. A single server gives the error to the client, which asks again.
func (l *serverLog) noteReplicaFailure(text string) {
	if l.member && replicaFailure.MatchString(text) {
		l.fail(text)
	}
}

func (l *serverLog) fail(text string) {
	l.outage.begin()
	l.failure.CompareAndSwap(nil, new(errors.New(text)))
}
