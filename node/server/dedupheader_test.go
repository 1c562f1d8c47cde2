package server

import (
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

func TestEveryProtocolRefusesAHeaderThatAsksForDeduplication(t *testing.T) {
	n := start(t, "")
	for _, protocol := range testclient.Protocols {
		for key, refused := range map[string]bool{"_AMQ_DUPL_ID": true, "x-deduplication-header": true, "id": false} {
			c := testclient.Connect(protocol, testclient.Login{Node: n, ID: key})
			err := c.Send(testclient.Message{To: "queue:///orders", Headers: map[string]string{key: "7"}})
			if (err != nil) != refused {
				t.Error(protocol, key, err)
			}
			c.Close()
		}
	}
}
