package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

func TestEachTenantListsAndRemovesItsOwnObjects(t *testing.T) {
	worker := httptest.NewServer(http.NotFoundHandler())
	defer worker.Close()
	settings := withLogins()
	for _, user := range []string{"acme", "globex"} {
		settings.Users = append(settings.Users, destinations.User{Name: user})
		w := destinations.Worker{Names: []string{user + "-*"}, URL: worker.URL, Secret: secret, User: user}
		settings.Workers = append(settings.Workers, w)
	}
	config := server.Config{Settings: settings, DataDir: t.TempDir()}
	start(t, config).Close()
	names := "acme-1\nacme-東京\nglobex-1\nretired-1\n"
	testbed.Check(t, os.WriteFile(filepath.Join(config.DataDir, "hyroute.objects"), []byte(names), 0o600))
	s := start(t, config)
	admin := s.with(token("admin", destinations.Right{Pattern: "$users.*", Manage: true}))
	acme := s.with(token("ann", destinations.Right{Pattern: "$users.acme", Manage: true}))
	testbed.Eventually(t, "the names are read", func() bool {
		return strings.Contains(admin.call("GET objects?user=acme", "").body, `"total":2`)
	})

	admin.call("GET objects?limit=1", "").is(200, `"total":4`, `"next"`, `{"name":"acme-1","user":"acme","connected":false}`)
	admin.call("GET objects?contains=RETIRED", "").is(200, `[{"name":"retired-1","connected":false}]`)
	acme.call("GET objects", "").is(200, `"total":2`)
	acme.call("GET objects?user=globex", "").is(403)
	acme.call("DELETE objects/globex-1", "").is(404)
	acme.call("DELETE objects/acme-2", "").is(404)
	s.with(token("bob", allRights)).call("DELETE objects/acme-1", "").is(403, "$users.*")
	for range 2 {
		acme.call("DELETE objects/acme-%E6%9D%B1%E4%BA%AC", "").is(200, `"removed":"acme-東京"`)
	}
	admin.call("DELETE objects/%2Facme-%E6%9D%B1%E4%BA%AC", "").is(404)
	admin.call("DELETE objects/retired-1", "").is(200)
	admin.call("GET objects", "").is(200, `"total":2`, "acme-1", "globex-1")
}
