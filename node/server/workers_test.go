package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

func TestOnlyAWorkerRegistersItsNames(t *testing.T) {
	worker := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(worker.Close)
	config := "workers: [{names: [chat-*], url: '" + worker.URL + "', secret: " + secret + "}]\n"
	all := token("root", fields{"names": []string{"*"}})
	contains(t, start(t, withTokens+config).open(all).register("chat-1"), "belongs to a worker")
	n := start(t, config)
	contains(t, n.open("").register("chat-1"), "belongs to a worker")
	check(t, n.reload(""))
	contains(t, n.open("").register("chat-1"), ok)
}

func TestTheListOfObjectsLeavesClosedLogsTheirStream(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	worker := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(worker.Close)
	config := littleMemory + "\nworkers: [{names: [chat-*], url: '" + worker.URL + "', secret: " + secret + "}]\n"
	n := start(t, config, onNATS(runNATS(t, fmt.Sprintf(account, "max_file: 64MB, max_streams: 7"))))
	n.awaitLog("raise its max_streams by 1")
	n.fillAndOffload()
}
