//go:build linux

package main

import (
	"context"

	"github.com/hyroute/hyroute/bench/internal/centrifugo"
	"github.com/hyroute/hyroute/host"
)

// A subject is a server program, with the way to start it and to be its client.
type subject struct {
	name, binary string
	start        func(ctx context.Context, s *site, l layout) error
	publisher    func(ctx context.Context, c *crowd, address, topic string) (publishFunc, error)
	subscribe    func(ctx context.Context, c *crowd, address, topic string, t *tally) error
}

func hyrouteSubject(name, binary string) subject {
	return subject{name, binary, startHyroute, hyroutePublisher, subscribeToHyroute}
}

func currentSubject() subject { return hyrouteSubject("hyroute", *hyroutePath) }

// hyrouteSubjects returns the current binary first.
func hyrouteSubjects() []subject {
	if *otherPath == "" {
		return []subject{currentSubject()}
	}
	return []subject{currentSubject(), hyrouteSubject("The other hyroute", *otherPath)}
}

func allSubjects() []subject {
	if *centrifugoPath == "" {
		return hyrouteSubjects()
	}
	rival := subject{"Centrifugo", *centrifugoPath, startCentrifugo, centrifugoPublisher, subscribeToCentrifugo}
	return append(hyrouteSubjects(), rival)
}

func hyroutePublisher(ctx context.Context, c *crowd, address, topic string) (publishFunc, error) {
	// Without the crowd's network, so that an outage spares the publisher.
	runtime, err := c.connect(ctx, address, nil)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, text string) error { return runtime.Topic(topic).Publish(ctx, text) }, nil
}

func subscribeToHyroute(ctx context.Context, c *crowd, address, topic string, t *tally) error {
	runtime, err := c.connect(ctx, address, c.network.dial)
	if err != nil {
		return err
	}
	go countWarnings(c.ctx, runtime, t)
	_, err = runtime.Topic(topic).Subscribe(ctx, func(m *host.Delivered) error {
		t.receive(m.Text())
		return nil
	})
	return err
}

func countWarnings(ctx context.Context, runtime *host.Runtime, t *tally) {
	for event := range runtime.Events(ctx) {
		if _, missed := event.(host.Missed); missed {
			t.warn()
		}
	}
}

func centrifugoPublisher(ctx context.Context, _ *crowd, address, topic string) (publishFunc, error) {
	publish := func(ctx context.Context, text string) error { return centrifugo.Publish(ctx, address, topic, text) }
	// Subscribers that create a channel's history together get different epochs.
	return publish, publish(ctx, "the history exists")
}

func subscribeToCentrifugo(ctx context.Context, c *crowd, address, topic string, t *tally) error {
	subscriber, err := centrifugo.Connect(ctx, address, c.network.dial)
	if err != nil {
		return err
	}
	err = subscriber.Subscribe(ctx, topic, t.receive)
	if err != nil {
		return err
	}
	go func() { c.fail(subscriber.Listen(c.ctx)) }()
	return nil
}
