package main

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/hyroute/hyroute/bench/internal/servers"
)

const (
	fewFilters       = 1000
	filtersPerClient = 5000
	publishBatch     = 500
	churnEvery       = 10 // publishes for each subscribe and unsubscribe
	maxPublishTime   = 8 * time.Second
)

// wildcards measures the server's CPU time for a publish to a new topic that matches one of many filters.
func wildcards() error {
	many := max(scaled(100_000), fewFilters)
	printTable("CPU per publish, by number of wildcard subscriptions", "server",
		fmt.Sprint(fewFilters), fmt.Sprint(many), "ratio",
		fmt.Sprint(fewFilters, " with churn"), fmt.Sprint(many, " with churn"), "ratio")
	return printRows(func(s subject) (string, error) {
		var cells []string
		for _, churn := range []bool{false, true} {
			low, err := publishCost(s, fewFilters, churn)
			if err != nil {
				return "", err
			}
			high, err := publishCost(s, many, churn)
			if err != nil {
				return "", err
			}
			cells = append(cells, fmt.Sprintf("%.1f µs | %.1f µs | %.2f", low, high, high/low))
		}
		return strings.Join(cells, " | "), nil
	}, hyrouteMQTT, mosquitto, natsTCP)
}

func deviceFilter(i int) string {
	if i%2 == 0 {
		return fmt.Sprintf("dev/%d/#", i)
	}
	return fmt.Sprintf("dev/%d/+/state", i)
}

// subscribeAll makes the subscriptions, and returns the client that has the first ones.
func subscribeAll(s subject, server *servers.Server, filters int, open *closers) (first client, err error) {
	var c client
	for i := range filters {
		if i%filtersPerClient == 0 {
			if c, err = s.dial(server, clientID(i)); open.keep(c, err) != nil {
				return nil, err
			}
		}
		if i == 0 {
			first = c
		}
		if c.subscribe(deviceFilter(i)); (i+1)%publishBatch == 0 || i+1 == filters {
			if _, err := c.roundTrip(); err != nil {
				return nil, err
			}
		}
	}
	return first, nil
}

// publishCost returns microseconds per publish on a fresh server. Every message must arrive.
func publishCost(s subject, filters int, churn bool) (float64, error) {
	server, err := s.start()
	if err != nil {
		return 0, err
	}
	var open closers
	defer open.close()
	defer server.Close()
	receiver, err := subscribeAll(s, server, filters, &open)
	if err != nil {
		return 0, err
	}
	publisher, err := s.dial(server, "publisher")
	if open.keep(publisher, err) != nil {
		return 0, err
	}
	before, err := server.CPU()
	if err != nil {
		return 0, err
	}
	sent := 0
	for start := time.Now(); sent < scaled(200_000) && time.Since(start) < maxPublishTime; sent += publishBatch {
		if err := exchangeBatch(publisher, receiver, sent, churn); err != nil {
			return 0, err
		}
	}
	after, err := server.CPU()
	return float64((after - before).Microseconds()) / float64(sent), err
}

func exchangeBatch(publisher, receiver client, first int, churn bool) error {
	body := bytes.Repeat([]byte("x"), 100)
	for i := first; i < first+publishBatch; i++ {
		publisher.publish(fmt.Sprintf("dev/%d/%d/state", i%fewFilters, i), body)
		if churn && i%churnEvery == 0 {
			publisher.subscribe(fmt.Sprintf("dev/new%d/#", i))
			publisher.unsubscribe(fmt.Sprintf("dev/new%d/#", i-churnEvery))
		}
	}
	if _, err := publisher.roundTrip(); err != nil {
		return err
	}
	return receive(receiver, publishBatch)
}

// receive waits for n messages.
func receive(c client, n int) error {
	for start := time.Now(); n > 0; {
		got, err := c.roundTrip()
		if err != nil {
			return err
		}
		if n -= got; n > 0 && time.Since(start) > 10*time.Second {
			return fmt.Errorf("%d messages did not arrive", n)
		}
	}
	return nil
}
