package main

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// idleTime passes between the last connection and the measurement.
const idleTime = 5 * time.Second

// idle measures the growth of resident memory per connection. Each client has one name or one subscription.
func idle() error {
	clients := scaled(10_000)
	printTable(fmt.Sprintf("Memory with %d idle connections", clients),
		"server", "RSS before", "RSS after", "per connection")
	return printRows(func(s subject) (string, error) { return measureIdle(s, clients) },
		hyrouteNative, natsWebSocket, hyrouteMQTT, mosquitto, natsTCP)
}

func measureIdle(s subject, clients int) (string, error) {
	server, err := s.start()
	if err != nil {
		return "", err
	}
	var open closers
	defer open.close()
	defer server.Close()
	time.Sleep(time.Second)
	before, err := server.RSS()
	if err != nil {
		return "", err
	}
	var lost atomic.Bool
	err = inParallel(clients, 16, func(i int) error {
		if s.dial != nil {
			return open.keep(s.subscriber(server, clientID(i)))
		}
		c, err := dialNative(server)
		if open.keep(c, err) != nil {
			return err
		}
		err = c.register(clientID(i), "")
		go func() {
			c.idle()
			lost.Store(true)
		}()
		return err
	})
	if err != nil {
		return "", err
	}
	time.Sleep(idleTime)
	after, err := server.RSS()
	if lost.Load() {
		return "", errors.New("the server closed an idle connection")
	}
	each := float64(after-before) / float64(clients) / 1000
	return fmt.Sprintf("%d MiB | %d MiB | %.1f KB", before>>20, after>>20, each), err
}
