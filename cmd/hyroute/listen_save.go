package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hyroute/hyroute/host"
)

// saveStream is the stream handler of --save.
func (l *listener) saveStream(folder *host.SaveFolder, s *host.IncomingStream) error {
	update, done := l.bar.track(&s.Resumed)
	s.Progress = update
	path, size, err := folder.Save(s)
	done()
	if err != nil {
		cause := strings.TrimPrefix(err.Error(), "host: ")
		if size > 0 {
			cause += "; keeping " + byteCount(float64(size)) + " to continue when it is sent again"
		}
		l.problem("%.200q was not saved: %s", cmp.Or(s.Name, "file"), cause)
		return fmt.Errorf("cannot save the file: %w", err)
	}
	line := map[string]any{
		"event": "file", "from": s.From, "to": s.To, "name": s.Name, "type": s.Type, "file": path, "size": size,
	}
	from := s.From
	if s.User != "" {
		line["user"] = s.User
		from += " (" + s.User + ")"
	}
	if s.Metadata != nil {
		line["metadata"] = s.Metadata
	}
	if s.Resumed > 0 {
		line["resumed"] = s.Resumed
	}
	if l.json {
		l.line(line)
	} else {
		l.printf("%s  %s  saved %s (%s)", time.Now().Format("15:04:05"), from, path, byteCount(float64(size)))
	}
	context.AfterFunc(s.Context(), l.countOne) // count the file only after its confirmation is posted
	return nil
}
