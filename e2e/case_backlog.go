//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hyroute/hyroute/e2e/internal/queueclient"
	"github.com/hyroute/hyroute/internal/sleep"
)

func init() {
	standaloneCases = append(standaloneCases, standaloneCase{"backlog", "stomp", busy, backlogCase})
}

const (
	backlogBody  = 1 << 10
	backlogKills = 2
)

// backlogCase lets an absent subscriber collect many times the memory budget, across kills and beside a live one.
func backlogCase(ctx context.Context, t *trial) error {
	budget, total, limit := int64(256<<20), int64(5<<30), 40*time.Minute
	if t.settings.short {
		budget, total, limit = 96<<20, 256<<20, 5*time.Minute
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	// The system's temporary folder may be in memory.
	folder, err := os.MkdirTemp(filepath.Dir(t.settings.hyroute), "backlog-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	config := filepath.Join(folder, "node.yaml")
	if err := os.WriteFile(config, fmt.Appendf(nil, "limits: {memory: %dMiB}", budget>>20), 0o600); err != nil {
		return err
	}
	t.node.arguments = []string{"--data", filepath.Join(folder, "data"), "--stomp", durableSTOMP, "--config", config}
	t.node.Timeout = limit // a restart reads the whole backlog
	if err := t.node.start(ctx); err != nil {
		return err
	}
	topic := &queueclient.Numbered{Address: durableSTOMP, Topic: "news", Count: total / backlogBody, Size: backlogBody}
	b := backlogRun{trial: t, topic: topic}
	b.live = &queueclient.Subscriber{Numbered: topic, Name: "live"}
	b.absent = &queueclient.Subscriber{Numbered: topic, Name: "absent"}
	err = b.fillAndDrain(ctx)
	return errors.Join(err, b.notePeak(), b.judge(budget), t.node.stop())
}

type backlogRun struct {
	*trial
	topic        *queueclient.Numbered
	live, absent *queueclient.Subscriber
	peakRSS      int64
	longestLag   int64 // confirmed messages that the live subscriber did not have yet
}

func (b *backlogRun) fillAndDrain(ctx context.Context) error {
	for _, s := range []*queueclient.Subscriber{b.live, b.absent} {
		if err := untilSuccess(ctx, func() error { return s.Create(ctx) }); err != nil {
			return err
		}
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// reconnecting repeats a client's work after each kill. A wrong answer ends the case.
	reconnecting := func(work func(context.Context) error) error {
		return untilSuccess(ctx, func() error {
			err := work(ctx)
			if _, wrong := errors.AsType[*queueclient.WrongFrame](err); wrong {
				fail(err)
			}
			return err
		})
	}
	begun := time.Now()
	err := both(
		func() error {
			return both(
				func() error { return reconnecting(b.topic.Publish) },
				func() error { return reconnecting(b.live.Receive) },
			)
		},
		func() error {
			err := b.killMeanwhile(ctx)
			if err != nil {
				fail(err)
			}
			return err
		},
	)
	if err != nil {
		return errors.Join(context.Cause(ctx), err)
	}
	b.seen["fillMs"], begun = time.Since(begun).Milliseconds(), time.Now()
	err = b.absent.Receive(ctx)
	b.seen["drainMs"] = time.Since(begun).Milliseconds()
	return err
}

// killMeanwhile kills the node at even shares of the messages, and follows the live subscriber until all are confirmed.
func (b *backlogRun) killMeanwhile(ctx context.Context) error {
	var restarts []int64
	for kill := int64(1); ; kill++ {
		for b.topic.Confirmed.Load() < b.topic.Count*kill/(backlogKills+1) {
			b.longestLag = max(b.longestLag, b.topic.Confirmed.Load()-b.live.Received.Load())
			if err := sleep.For(ctx, 20*time.Millisecond); err != nil {
				return err
			}
		}
		if kill > backlogKills {
			b.seen["restartMs"] = restarts
			return nil
		}
		if err := b.notePeak(); err != nil {
			return err
		}
		away, err := b.node.again(ctx, 0)
		if err != nil {
			return err
		}
		restarts = append(restarts, (away.to - away.from).Milliseconds())
	}
}

// notePeak reads the highest resident memory of the running node, as the kernel recorded it.
func (b *backlogRun) notePeak() error {
	if b.node.PID() == 0 {
		return nil
	}
	peak, err := b.node.PeakRSS()
	b.peakRSS = max(b.peakRSS, peak)
	return err
}

func (b *backlogRun) judge(budget int64) (err error) {
	b.line.Sent, b.line.Received = int(b.topic.Confirmed.Load()), int(b.absent.Received.Load())
	b.seen["peakMiB"], b.seen["longestLag"] = b.peakRSS>>20, b.longestLag
	b.seen["repeatedAfterKills"] = b.absent.Repeated.Load()
	// STOMP repeats what a kill left unconfirmed, and nothing else may come twice.
	if repeated := b.absent.Repeated.Load(); repeated > backlogKills*queueclient.Window {
		err = fmt.Errorf("%d messages came twice", repeated)
	}
	if b.peakRSS >= 2*budget {
		err = errors.Join(err, fmt.Errorf("the node used %d MiB with a budget of %d", b.peakRSS>>20, budget>>20))
	}
	if b.longestLag*backlogBody > budget {
		err = errors.Join(err, fmt.Errorf("the live subscriber fell %d messages behind", b.longestLag))
	}
	return err
}
