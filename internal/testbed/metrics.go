package testbed

import (
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// Metrics returns the metrics at a URL that are integers, or none if the node does not answer.
func Metrics(url string) map[string]int {
	client := http.Client{Timeout: timeouts.Short}
	response, err := client.Get(url)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return nil
	}
	metrics := map[string]int{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if number, err := strconv.Atoi(value); err == nil {
			metrics[name] = number
		}
	}
	return metrics
}
