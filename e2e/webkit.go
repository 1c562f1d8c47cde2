//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/testbed/driver"
	"github.com/hyroute/hyroute/internal/testbed/lan"
	"github.com/hyroute/hyroute/internal/testbed/remote"
)

// webDriverPort is on the loopback interface of the end's own namespace, so it is always free.
const webDriverPort = "4444"

// webkitEnd is a page in WebKitGTK. Its WebDriver can neither intercept requests nor deliver events, so it only opens
// the page. The page comes from the end's loopback interface, a secure origin, and takes calls over a WebSocket.
type webkitEnd struct {
	calls
	server  *http.Server
	process *driver.Process
	logged  tail
}

func startWebKit(ctx, alive context.Context, s settings, at *lan.End, told *news) (*webkitEnd, error) {
	listener, err := at.Listen("127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	w := &webkitEnd{}
	control := make(chan net.Conn, 1)
	w.server = &http.Server{Handler: remotePage(alive, s.web, control, &w.logged), ReadHeaderTimeout: 10 * time.Second}
	go w.server.Serve(listener)

	if err = w.launch(alive, at); err == nil {
		err = openByWebDriver(ctx, at, "http://"+listener.Addr().String())
	}
	if err == nil {
		select {
		case conn := <-control:
			w.Controller = remote.NewController(conn, conn, told.tell, &w.logged)
			return w, nil
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return nil, fmt.Errorf("start WebKit: %w\n%s", errors.Join(err, w.close()), w.log())
}

func (w *webkitEnd) launch(alive context.Context, at *lan.End) error {
	// Without a lock and a socket file, the display exists only in the end's namespace and leaves nothing behind.
	display := "--server-args=-screen 0 800x600x24 -nolock -nolisten unix"
	command := at.Command(alive, "xvfb-run", display, "WebKitWebDriver", "--host=127.0.0.1", "--port="+webDriverPort)
	command.Stdout, command.Stderr = &w.logged, &w.logged
	process, err := driver.Prepare(command, "")
	if err != nil {
		return err
	}
	command.Env = append(command.Env, "HOME="+process.Profile(), "WEBKIT_DISABLE_COMPOSITING_MODE=1")
	if err := process.Start(); err != nil {
		return err
	}
	w.process = process
	return nil
}

func (w *webkitEnd) close() error {
	err := w.server.Close()
	if w.process != nil {
		err = errors.Join(err, w.process.Close())
	}
	return err
}

func (w *webkitEnd) log() string { return w.logged.String() }

func (w *webkitEnd) group() int { return w.process.ID() }

// remotePage serves the test page and the web package, and passes the page's control connection on.
func remotePage(alive context.Context, web string, control chan<- net.Conn, log io.Writer) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", http.FileServer(http.Dir(web)))
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `<!doctype html><script type="module" src="/e2e/remote.js"></script>`)
	})
	mux.HandleFunc("/e2e/{file}", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFileFS(w, r, pages, "page/"+r.PathValue("file"))
	})
	mux.HandleFunc("/log", func(_ http.ResponseWriter, r *http.Request) { io.Copy(log, r.Body) })
	mux.HandleFunc("/control", func(w http.ResponseWriter, r *http.Request) {
		if socket, err := websocket.Accept(w, r, nil); err == nil {
			control <- websocket.NetConn(alive, socket, websocket.MessageText)
		}
	})
	return mux
}

// openByWebDriver waits for the end's WebDriver, starts a browser and opens url in it.
func openByWebDriver(ctx context.Context, at *lan.End, url string) error {
	client := &http.Client{Transport: &http.Transport{DialContext: at.Dial, DisableKeepAlives: true}}
	var answer struct {
		Value struct{ SessionID, Error, Message string }
	}
	post := func(path, body string) error {
		target := "http://127.0.0.1:" + webDriverPort + path
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, target, strings.NewReader(body))
		if err != nil {
			return err
		}
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if err := json.NewDecoder(response.Body).Decode(&answer); err != nil || answer.Value.Error == "" {
			return err
		}
		return fmt.Errorf("WebDriver %s: %s: %s", path, answer.Value.Error, answer.Value.Message)
	}
	for {
		err := post("/session", `{"capabilities":{}}`)
		if err == nil {
			return post("/session/"+answer.Value.SessionID+"/url", `{"url":`+driver.Quoted(url)+`}`)
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}
