package server

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"
)

func withConsolePage(c *Config) {
	c.Console = fstest.MapFS{"index.html": {Data: []byte("the console")}}
}

func TestConsoleIsServedBesideOtherFiles(t *testing.T) {
	withWeb := func(c *Config) {
		c.Web = fstest.MapFS{"index.html": {Data: []byte("own page")}, "console/index.html": {Data: []byte("own folder")}}
	}
	n := start(t, "", withWeb, withConsolePage)
	contains(t, n.get(HTTP, "/"), "own page")
	contains(t, n.get(HTTP, "/console"), "the console")
	response := httptest.NewRecorder()
	n.ServeHTTP(response, httptest.NewRequest("GET", "/console/", nil))
	contains(t, response.Header().Get("Content-Security-Policy"), "default-src 'none'")
	contains(t, response.Header().Get("Content-Security-Policy"), "frame-ancestors 'none'")

	without := start(t, "", withWeb)
	contains(t, without.get(HTTP, "/console/"), "own folder")
	contains(t, without.get(HTTP, "/api/v1/rooms"), "404 Not Found")

	_, err := Check(Config{InMemory: true, Console: fstest.MapFS{}})
	contains(t, fmt.Sprint(err), "the console's files are missing")
}

func TestConsoleTurnsOnOnlyTheReadingRoutes(t *testing.T) {
	n := start(t, "", withConsolePage)
	call := func(method string) string {
		response := httptest.NewRecorder()
		n.ServeHTTP(response, httptest.NewRequest(method, "/api/v1/logs/chat", strings.NewReader("1")))
		return response.Body.String()
	}
	for _, method := range []string{"POST", "DELETE", "PUT"} {
		contains(t, call(method), "start the node with --api")
	}
	contains(t, n.get(HTTP, "/api/v1/logs"), `"logs":[]`)
	check(t, n.reload("api: true"))
	contains(t, call("POST"), `"position"`)
}
