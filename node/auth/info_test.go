package auth

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
)

func TestTheClaimInfo(t *testing.T) {
	text := func(size int) string { return `"` + strings.Repeat("x", size-2) + `"` }
	for _, c := range []struct{ setting, claim, value, want, refusal string }{
		{"", "info", `{"role": "teacher", "id": 9007199254740993}`, `{"role":"teacher","id":9007199254740993}`, ""},
		{"", "info", "null", "", ""},
		{"", "info", text(1024), text(1024), ""},
		{"", "info", text(1025), "", "1025 bytes"},
		{"", "info", strings.Repeat("[", 33) + strings.Repeat("]", 33), "", "32 levels"},
		{"off", "info", text(1025), "", ""},
		{"profile", "info", "1", "", ""},
		{"profile", "profile", "1", "1", ""},
	} {
		a := accepting(destinations.JWT{Secret: secret, Claims: destinations.Claims{Info: c.setting}})
		claims := map[string]any{c.claim: json.RawMessage(c.value)}
		token := must(Token{User: "alice", Expires: time.Now().Add(time.Hour), Claims: claims}.Sign([]byte(secret)))
		login, err := a.Login(Credentials{Password: token})
		if (err != nil) != (c.refusal != "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%.60v: %v", c, err)
		} else if err == nil && login.User().Info != c.want {
			t.Errorf("%.60v: the info is %.60s", c, login.User().Info)
		}
	}
}
