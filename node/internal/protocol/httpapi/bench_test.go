package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/server"
)

type statusWriter struct {
	header http.Header
	status int
}

func (w *statusWriter) Header() http.Header         { return w.header }
func (w *statusWriter) WriteHeader(status int)      { w.status = status }
func (w *statusWriter) Write(b []byte) (int, error) { return len(b), nil }

var benchValue = `{"text":"` + strings.Repeat("x", 189) + `"}`

func BenchmarkPublish(b *testing.B) { benchmarkCall(b, "topics/news", benchValue) }

// benchmarkCall leaves out the HTTP server, which bench/publish includes.
func benchmarkCall(b *testing.B, path, text string) {
	s := must(server.Start(server.Config{InMemory: true, API: true, Settings: withLogins()}))
	defer s.Close()
	body := strings.NewReader(text)
	r, w := httptest.NewRequest(http.MethodPost, "/api/v1/"+path, body), &statusWriter{header: http.Header{}}
	r.Header.Set("Authorization", "Bearer "+token("backend", allRights))
	r.Header.Set("Content-Type", "application/json")
	b.ReportAllocs()
	for b.Loop() {
		_, _ = body.Seek(0, io.SeekStart)
		if s.ServeHTTP(w, r); w.status != http.StatusOK {
			b.Fatal(w.status)
		}
	}
}

// BenchmarkBatch publishes to 100 topics in each call.
func BenchmarkBatch(b *testing.B) {
	var messages []string
	for i := range 100 {
		messages = append(messages, fmt.Sprintf(`{"topic":"news.%d","value":%s}`, i, benchValue))
	}
	benchmarkCall(b, "batch", `{"messages":[`+strings.Join(messages, ",")+"]}")
}
