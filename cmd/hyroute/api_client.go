package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/nodeurl"
	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/terminal"
)

const (
	// apiTimeout bounds one call. It leaves a node time to give up on the other nodes of its cluster.
	apiTimeout = 30 * time.Second
	// maxAPIAnswer, in bytes, holds the members of a very large room with their states.
	maxAPIAnswer = 256 << 20
)

var (
	errNoAPI = errors.New("the node does not serve the HTTP API: start it with --api or --console\n" +
		"If it has one of them, check --node, and that a proxy forwards /api/v1/")
	errNodeBusy  = errors.New("the node cannot answer at the moment")
	errForbidden = errors.New("cannot list")
)

// An apiClient calls the HTTP API of a node.
type apiClient struct {
	bases []string     // the API's URL at each node; the one to try next is first
	login host.Options // only the token
}

func newAPIClient(nodes string, login loginFlags) (*apiClient, error) {
	a := &apiClient{}
	if err := login.apply(&a.login); err != nil {
		return nil, err
	}
	urls, err := nodeurl.ReadList(nodes)
	if err != nil {
		return nil, usageError{err}
	}
	for _, u := range urls {
		u.Scheme = strings.Replace(u.Scheme, "ws", "http", 1)
		a.bases = append(a.bases, u.ResolveReference(&url.URL{Path: "api/v1/"}).String())
	}
	return a, nil
}

// do returns the JSON answer to a call. While the nodes are busy, it tries again for answerTimeout.
func (a *apiClient) do(ctx context.Context, method, path string) ([]byte, error) {
	deadline := time.Now().Add(answerTimeout)
	for {
		body, err := a.askAnyNode(ctx, method, path)
		if ctx.Err() != nil {
			return nil, errInterrupted
		}
		if !errors.Is(err, errNodeBusy) || time.Now().After(deadline) {
			return body, err
		}
		if err := sleep.For(ctx, time.Second); err != nil {
			return nil, errInterrupted
		}
	}
}

// askAnyNode tries each node once. If all fail, it prefers the error of a node that has answered.
func (a *apiClient) askAnyNode(ctx context.Context, method, path string) (body []byte, failure error) {
	for range a.bases {
		body, err := a.call(ctx, method, a.bases[0]+path)
		if err == nil {
			return body, nil
		}
		if _, unreachable := errors.AsType[*url.Error](err); failure == nil || !unreachable {
			failure = err
		}
		a.bases = append(a.bases[1:], a.bases[0])
	}
	return nil, failure
}

func (a *apiClient) call(ctx context.Context, method, location string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, location, nil)
	if err != nil {
		return nil, err
	}
	token := a.login.Token
	if a.login.TokenFunc != nil {
		if token, err = a.login.TokenFunc(ctx); err != nil {
			return nil, err
		}
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	client := http.Client{Timeout: apiTimeout}
	response, err := client.Do(request)
	if err != nil {
		return nil, &host.Error{Code: host.NoMessageNode, Err: err}
	}
	defer response.Body.Close()
	body, err := io.ReadAll(http.MaxBytesReader(nil, response.Body, maxAPIAnswer))
	if err != nil {
		return nil, fmt.Errorf("cannot read the node's answer: %w", err)
	}
	if response.StatusCode != http.StatusOK {
		return nil, apiRefusal(response, body)
	}
	return body, nil
}

func apiRefusal(response *http.Response, body []byte) error {
	var refusal struct{ Code, Reason, Text string }
	_ = json.Unmarshal(body, &refusal) // a proxy or the file server may have answered
	text := terminal.Line(cmp.Or(refusal.Text, response.Status))
	removes := response.Request.Method == http.MethodDelete
	switch status := response.StatusCode; {
	case status == http.StatusNotFound && removes && refusal.Reason == "unsupported":
		return errors.New("cannot remove: the node must be started with --api")
	case status == http.StatusNotFound && (refusal.Code == "" || refusal.Reason == "unsupported"):
		return errNoAPI
	case status == http.StatusNotFound && refusal.Reason == "bad-request", status == http.StatusMethodNotAllowed:
		return fmt.Errorf("the node has no route %s: it is older than this command, or a proxy has changed the path",
			terminal.Line(response.Request.URL.EscapedPath()))
	case status == http.StatusForbidden && !removes:
		return fmt.Errorf("%w: %s", errForbidden, text)
	case status == http.StatusUnauthorized:
		return &host.Error{Code: host.Unauthorized, Err: errors.New(text)}
	case status == http.StatusTooManyRequests, status == http.StatusServiceUnavailable:
		return fmt.Errorf("%w: %s", errNodeBusy, text)
	}
	if removes {
		return fmt.Errorf("cannot remove: %s", text)
	}
	return fmt.Errorf("cannot list: %s", text)
}
