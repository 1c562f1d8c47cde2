package server

import "testing"

func TestANodeShowsItsFormatAndRelease(t *testing.T) {
	n := start(t, "", withData(t.TempDir()))
	contains(t, n.get(Metrics, "/metrics"), `hyroute_storage_format_info{format="4",release="`)
}
