// Package centrifugo is a minimal client of Centrifugo, for channels with recovery and without logins.
package centrifugo

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/hyroute/hyroute/bench/internal/parallel"
)

var api = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: parallel.Workers}}

// Publish sends a text through the HTTP API of the server at an address.
func Publish(ctx context.Context, address, channel, text string) error {
	body := strings.NewReader(fmt.Sprintf(`{"channel":%q,"data":%q}`, channel, text))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/api/publish", body)
	if err != nil {
		return err
	}
	response, err := api.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(answer, []byte(`{"result":`)) { // a refusal can have the status 200
		return fmt.Errorf("publish to %s: %s: %s", channel, response.Status, answer)
	}
	return nil
}
