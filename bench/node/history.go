package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/bench/internal/stats"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/logclient"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	lastLines    = 50
	smallLog     = 100
	historyReads = 1000
	linesAWriter = 5
	historyRules = "roomLogs: [{match: '#', maxBytes: 1GiB}]"
)

var (
	centrifugoPath = flag.String("centrifugo", "", "the Centrifugo `binary` to compare the part log-history with")
	pause          = flag.Bool("pause", false, "wait for a line of input before the part log-history measures")
)

var (
	chatLine  = `{"text":"` + strings.Repeat("x", 60) + `"}`
	chatEntry = string([]byte{byte(message.JSON)}) + chatLine
)

// logHistory measures reading the last lines of a small log and of a large one, while they are closed and open.
func logHistory() error {
	n, err := startLogNode()
	if err != nil {
		return err
	}
	defer n.Close()
	if err := n.restartWith(historyRules); err != nil {
		return err
	}
	sizes := []int{smallLog, int(1e6 * *scale)}
	for _, size := range sizes {
		if err := n.fillChat(fmt.Sprint("chat.", size), size); err != nil {
			return err
		}
	}
	if err := n.closeChats(len(sizes)); err != nil {
		return err
	}
	if err := awaitStart(); err != nil {
		return err
	}
	if err := n.readLast("closed", sizes); err != nil {
		return err
	}
	if err := n.reopenChats(sizes); err != nil {
		return err
	}
	if err := n.readLast("open", sizes); err != nil {
		return err
	}
	return centrifugoHistory()
}

// closeChats takes up to ten minutes. A node offloads nothing while its logs are small, so a trial adds a large one.
func (n *logNode) closeChats(count int) error {
	if *scale >= 1 {
		return n.awaitOffloaded(count)
	}
	const ballast = 70
	if err := n.fill("ballast", ballast, 1<<20); err != nil {
		return err
	}
	return n.awaitOffloaded(count)
}

func awaitStart() error {
	if !*pause {
		return nil
	}
	fmt.Println("the logs are closed; press Enter to measure")
	_, err := bufio.NewReader(os.Stdin).ReadString('\n')
	return err
}

// reopenChats appends a line to each log, which brings it back into the journal.
func (n *logNode) reopenChats(sizes []int) error {
	c, err := logclient.Connect(context.Background(), n.URL())
	if err != nil {
		return err
	}
	defer c.Close()
	for _, size := range sizes {
		if _, err := c.Append(context.Background(), fmt.Sprint("chat.", size), linesAWriter+1, chatEntry); err != nil {
			return err
		}
	}
	return nil
}

// fillChat appends each line by itself, and takes a new writer for every few, as visitors of a chat do.
func (n *logNode) fillChat(room string, lines int) error {
	c, err := logclient.Connect(context.Background(), n.URL())
	if err != nil {
		return err
	}
	defer c.Close()
	entry := roomwire.AppendSized(nil, []byte(chatEntry))
	return inParallel(lines/linesAWriter, 256, func(writer int) error {
		q := roomwire.LogRequest{Do: roomwire.LogAppend, Room: room, Writer: logclient.Writer + uint64(writer)}
		for q.First = 1; q.First <= linesAWriter; q.First++ {
			if _, _, err := c.Ask(context.Background(), q, entry); err != nil {
				return err
			}
		}
		return nil
	})
}

// readLast reads the logs in turns, so that the machine's load affects them alike.
func (n *logNode) readLast(state string, sizes []int) error {
	ctx := context.Background()
	c, err := logclient.Connect(ctx, n.URL())
	if err != nil {
		return err
	}
	defer c.Close()
	times := make([][]float64, len(sizes))
	answerBytes := make([]int, len(sizes))
	for round := range historyReads * len(sizes) {
		i := round % len(sizes)
		q := roomwire.LogRequest{
			Do: roomwire.LogRead, Room: fmt.Sprint("chat.", sizes[i]), Last: lastLines, Marks: true,
			Version: roomwire.LogVersion,
		}
		began := time.Now()
		reply, err := c.Runtime.Ask(ctx, c.Draft(q, nil))
		if err != nil {
			return err
		}
		times[i] = append(times[i], time.Since(began).Seconds()*1000)
		answerBytes[i] = len(reply.Bytes())
		if err := checkLines(reply.Bytes()); err != nil {
			return err
		}
	}
	for i, size := range sizes {
		fmt.Printf("hyroute, last %d of %d, %s: first %.2f ms, median %.3f ms, %d bytes\n", lastLines, size, state,
			times[i][0], stats.Median(times[i]), answerBytes[i])
	}
	return nil
}

func checkLines(answer []byte) error {
	if got := bytes.Count(answer, []byte(chatLine)); got != lastLines {
		return fmt.Errorf("the answer has %d lines: %.200q", got, answer)
	}
	return nil
}

// centrifugoHistory measures the history call of Centrifugo's client protocol, on its engine in memory.
func centrifugoHistory() error {
	if *centrifugoPath == "" {
		return nil
	}
	server, err := servers.Centrifugo(*centrifugoPath, `"client": {"insecure": true},
		"channel": {"without_namespace": {"history_size": 100, "history_ttl": "600s"}}`)
	if err != nil {
		return err
	}
	defer server.Close()
	conn, _, err := websocket.Dial(context.Background(), "ws://"+server.HTTP+"/connection/websocket", nil)
	if err != nil {
		return err
	}
	defer conn.CloseNow()
	commands := []string{`"connect":{}`}
	for range smallLog {
		commands = append(commands, `"publish":{"channel":"chat","data":`+chatLine+`}`)
	}
	for _, command := range commands {
		if _, err := askCentrifugo(conn, command); err != nil {
			return err
		}
	}
	var times []float64
	var reply []byte
	history := fmt.Sprintf(`"history":{"channel":"chat","limit":%d,"reverse":true}`, lastLines)
	for range historyReads {
		began := time.Now()
		reply, err = askCentrifugo(conn, history)
		times = append(times, time.Since(began).Seconds()*1000)
		if err = cmp.Or(err, checkLines(reply)); err != nil {
			return err
		}
	}
	fmt.Printf("Centrifugo, last %d of %d: first %.2f ms, median %.3f ms, %d bytes\n", lastLines, smallLog, times[0],
		stats.Median(times), len(reply))
	return nil
}

func askCentrifugo(conn *websocket.Conn, command string) ([]byte, error) {
	if err := conn.Write(context.Background(), websocket.MessageText, []byte(`{"id":1,`+command+`}`)); err != nil {
		return nil, err
	}
	_, reply, err := conn.Read(context.Background())
	return reply, err
}
