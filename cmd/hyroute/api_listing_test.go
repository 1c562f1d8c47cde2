package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/ports"
)

func TestListingsOfRoomsAndConnections(t *testing.T) {
	config := tempFile(t, "node.yaml", "auth: {anonymous: false, jwt: {secret: "+strings.Repeat("secret", 6)+"}}")
	url, address := serve(t, "--no-web", "--api", "--config", config)
	node := "--node=" + ports.Reserve(t, 1)[0] + "," + address // the first node is down
	expectExit(t, exitFailed, "--token", "", "connections", node)

	token := expectExit(t, 0, "", "", "token", "--config", config, "--user=ann",
		"--send=rooms.#", "--consume=rooms.#", "--manage=$users.*")
	t.Setenv("HYROUTE_TOKEN", token)
	ann := join(t.Context(), t, url, host.Options{Token: cleanToken(token)})
	_, err := ann.Join(t.Context(), "a/b?\u202e", host.JoinOptions{State: "\u009b"})
	check(t, err)
	expectExit(t, 0, `a/b?\u202e`, "", "rooms", "list", node)
	expectExit(t, 0, "No matching rooms", "", "rooms", "list", "other.#", node)
	expectExit(t, 0, `"\u009b"`, "", "rooms", "members", "a/b?\u202e", node)
	expectExit(t, 0, "\nann ", "", "connections", node)
	expectExit(t, 0, ann.URL(), "", "connections", "--user=ann", "--json", node)
	expectExit(t, 0, "No matching connections", "", "connections", "--user=bob", node)

	withoutAPI, _ := serve(t)
	expectExit(t, exitFailed, "--api or --console", "", "rooms", "list", "--node", withoutAPI)
}

func TestListingsReadEachKindOfAnswer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path + " " + r.FormValue("after") {
		case "/prefix/api/v1/rooms ":
			io.WriteString(w, `{"rooms":[{"room":"a&"}],"next":"a&","complete":false,"warning":"few\u001b rights"}`)
		case "/prefix/api/v1/rooms a&":
			io.WriteString(w, `{"rooms":[{"room":"b"}],"complete":true}`)
		case "/prefix/api/v1/connections ":
			http.Error(w, `{"code":"not-found","reason":"bad-request"}`, http.StatusNotFound)
		default:
			io.WriteString(w, "<!doctype html>")
		}
	}))
	defer server.Close()
	node := "--node=" + server.URL + "/prefix/ws"
	code, out, problems := once("", "rooms", "list", "--json", node)
	if code != 0 || strings.Count(out, "\n") != 2 || !strings.HasSuffix(out, `{"room":"b"}`+"\n") ||
		!strings.Contains(problems, `few\x1b rights`) || !strings.Contains(problems, "incomplete") {
		t.Error(code, out, problems)
	}
	expectExit(t, exitFailed, "older than this command", "", "connections", node)
	expectExit(t, exitFailed, "--api or --console", "", "rooms", "members", "a", node)
}

func TestQueueAndUsage(t *testing.T) {
	config := tempFile(t, "node.yaml", "auth: {jwt: {secret: "+strings.Repeat("secret", 6)+"}}")
	_, address := serve(t, "--no-web", "--api", "--config", config)
	node := "--node=" + address
	token := func(rights ...string) {
		arguments := append([]string{"token", "--config", config, "--user=ann", "--send=#", "--browse=#"}, rights...)
		t.Setenv("HYROUTE_TOKEN", expectExit(t, 0, "", "", arguments...))
	}
	token("--manage=$users.*", "--consume=#")
	expectExit(t, 0, "Nothing that you may see", "", "usage", node)
	expectExit(t, 0, "", "", "publish", "--queue=a/b", strings.Repeat("x", 50_000), node)
	expectExit(t, 0, "", "", "publish", "--queue=small", "x", node)
	expectExit(t, 0, "1 ready, 0 held, 0 delayed\nSize       50.3 kB", "", "queue", "a/b", node)
	expectExit(t, 0, `"holders":[]`, "", "queue", "--json", "a/b", node)
	expectExit(t, exitFailed, "there is no queue", "", "queue", "other", node)

	_, out, _ := once("", "usage", "--limit=1", node)
	if !strings.Contains(out, "ann\n") || strings.Count(out, "queue:///a/b\n") != 1 || strings.Contains(out, "small") {
		t.Error(out)
	}
	expectExit(t, 0, `"logs":[],"queues":[{"at":"queue:///a/b"`, "", "usage", "--json", node)
	expectExit(t, exitUsage, "--limit", "", "usage", "--limit=0", node)
	token()
	code, out, problems := once("", "usage", node)
	if code != 0 || !strings.Contains(out, "queue:///small") || !strings.Contains(problems, "warning: no users: ") {
		t.Error(code, out, problems)
	}
}

func TestUsageCountsASubscriptionWithManyTopicsOnce(t *testing.T) {
	rows := []string{
		`{"at":"topic:///a","subscription":"s","id":"subscription:///s","bytes":900}`,
		`{"at":"topic:///b","subscription":"s","id":"subscription:///s","bytes":900}`,
		`{"at":"topic:///c","subscription":"s","id":"subscription:///s","bytes":900}`,
		`{"at":"queue:///second","bytes":800}`,
		`{"at":"queue:///third","bytes":700}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route := path.Base(r.URL.Path)
		if route != "queues" {
			fmt.Fprintf(w, `{%q:[]}`, route)
			return
		}
		first, _ := strconv.Atoi(r.FormValue("after"))
		limit, _ := strconv.Atoi(r.FormValue("limit"))
		end := min(first+limit, len(rows))
		next := ""
		if end < len(rows) {
			next = strconv.Itoa(end)
		}
		fmt.Fprintf(w, `{"queues":[%s],"next":%q}`, strings.Join(rows[first:end], ","), next)
	}))
	defer server.Close()
	code, out, problems := once("", "usage", "--limit=2", "--node="+server.URL+"/ws")
	if code != 0 || strings.Count(out, "\n") != 3 || !strings.HasSuffix(out, "queue:///second\n") {
		t.Error(code, out, problems)
	}
}
