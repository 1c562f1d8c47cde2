package p2p

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

// describe writes candidates, each given as "kind address", as lines of a session description.
func describe(list ...string) (sdp string) {
	for i, c := range list {
		kind, ip, _ := strings.Cut(c, " ")
		sdp += fmt.Sprintf("a=candidate:%d 1 udp 2130706431 %s %d typ %s\r\n", i, ip, 5000+i, kind)
	}
	return sdp
}

// The JavaScript client is tested with the same table.
func TestTheCauseOfAFailure(t *testing.T) {
	var table []struct {
		Name, Cause, Says             string
		TURNHelps, Refused, RelayOnly bool
		PathFound                     bool
		Servers, Local, Remote        []string
	}
	text, err := os.ReadFile("testdata/failures.json")
	if err = errors.Join(err, json.Unmarshal(text, &table)); err != nil {
		t.Fatal(err)
	}
	for _, test := range table {
		seen := evidence{
			refused: test.Refused, answered: test.Remote != nil, servers: test.Servers, relayOnly: test.RelayOnly,
			local: candidates{}.with(describe(test.Local...)), remote: candidates{}.with(describe(test.Remote...)),
			pathFound: test.PathFound,
		}
		got := seen.diagnose()
		if got.Cause != test.Cause || got.TURNHelps != test.TURNHelps || !strings.Contains(got.Text, test.Says) {
			t.Errorf("%s: %+v", test.Name, got)
		}
	}
}

func TestManyInterfacesDoNotHideThePublicAddress(t *testing.T) {
	list := candidates{}.with(describe("srflx 198.51.100.1"))
	for i := range 3 * maxCandidates {
		list = list.with(describe(fmt.Sprintf("host 10.0.0.%d", i)))
	}
	list = list.with(describe("relay 198.51.100.2"))
	if len(list) != maxCandidates || len(list.ofKind("srflx", "relay")) != 2 {
		t.Errorf("kept %v", list)
	}
}
