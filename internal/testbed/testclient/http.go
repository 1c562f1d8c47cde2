package testclient

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// HTTP is the HTTP API. It can only send, so it is not among Protocols.
const HTTP = "http"

// Post sends the destination, body, ReplyTo and Retain of a message to a route of the HTTP API: queues or topics.
func Post(l Login, route string, m Message) error {
	target := fmt.Sprintf("http://%s/api/v1/%s/%s?retain=%t", l.Node.Addr(HTTP), route, url.PathEscape(m.To), m.Retain)
	if m.ReplyTo != "" {
		target += "&replyTo=" + url.QueryEscape(m.ReplyTo)
	}
	request := Must(http.NewRequest(http.MethodPost, target, strings.NewReader(m.Body)))
	if request.Close = true; l.Token != "" { // a kept connection would not survive a restart
		request.Header.Set("Authorization", "Bearer "+l.Token)
	}
	response := Must((&http.Client{Timeout: Timeout}).Do(request))
	defer response.Body.Close()
	if body := Must(io.ReadAll(response.Body)); response.StatusCode != http.StatusOK {
		return errors.New(string(body))
	}
	return nil
}
