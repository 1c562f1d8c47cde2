//go:build linux

package cluster

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

const probeTimeout = 5 * time.Second

// InService returns the machines that pass /readyz.
func (all Machines) InService() Machines {
	return slices.DeleteFunc(slices.Clone(all), func(m *Machine) bool {
		return m.get(httpPort+"/readyz", probeTimeout) == ""
	})
}

// AwaitService waits until the machines that pass /readyz are acceptable, and returns them.
func (all Machines) AwaitService(ctx context.Context, what string, accept func(Machines) bool) (Machines, error) {
	var in Machines
	err := await(ctx, what, func() bool {
		in = all.InService()
		return accept(in)
	})
	return in, err
}

// Reaches returns how many nodes this one reaches, itself included.
func (m *Machine) Reaches() (nodes int) {
	_, value, _ := strings.Cut(m.get(metricsPort+"/metrics", probeTimeout), "\nhyroute_cluster_nodes ")
	_, _ = fmt.Sscan(value, &nodes) // 0 without an answer
	return nodes
}

// Call appends to a log through the HTTP API, which the node passes to the queue owner. It repeats a failed call.
func (m *Machine) Call(ctx context.Context) error {
	client := http.Client{Timeout: probeTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	return await(ctx, "the HTTP API of "+m.Name, func() bool {
		body := strings.NewReader(`{"messages": [{"log": "calls", "text": "call"}]}`)
		response, err := client.Post("http://"+m.IP+httpPort+"/api/v1/batch", "application/json", body)
		if err != nil {
			return false
		}
		response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
}
