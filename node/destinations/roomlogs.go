package destinations

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	defaultRoomLogBytes = 64 << 20
	minRoomLogBytes     = 1 << 10
)

// A RoomLog sets the retention of the logs of the rooms that match a pattern (docs/stored-rooms.md). The first matching
// entry applies.
type RoomLog struct {
	Match    string        `yaml:"match" empty:"refuse"`
	MaxBytes int           `yaml:"maxBytes" unit:"bytes"` // default: 64 MiB
	MaxAge   time.Duration `yaml:"maxAge"`                // default: none
	Trim     bool          `yaml:"trim"`                  // drop the oldest entries to stay within both limits
	// AppendOnly reserves snapshots, and appends that turn trimming off, for users with the permission manage.
	AppendOnly bool `yaml:"appendOnly"`
	// MaxEntryBytes limits the size of one entry's value. Default: only the 8 MiB of the protocol.
	MaxEntryBytes int `yaml:"maxEntryBytes" unit:"bytes"`
	// DeleteDocuments applies MaxAge to Yjs documents too, which cannot be trimmed, and so expire as a whole.
	DeleteDocuments bool `yaml:"deleteDocuments"`
}

func (c *Config) roomLogs(syntax address.Syntax) (all []RoomLog, err error) {
	for i, l := range c.RoomLogs {
		path := fmt.Sprintf("roomLogs[%d]", i)
		switch {
		case l.Match == "":
			err = configError("CONFIG_MATCH_MISSING", "roomLogs", "each entry needs a match pattern, such as chat.#")
		case l.MaxBytes < minRoomLogBytes && (l.MaxBytes != 0 || c.Line(path+".maxBytes") > 0):
			err = configError("CONFIG_LIMIT_INVALID", l.Match, "maxBytes must be at least 1KiB, got %d bytes",
				l.MaxBytes)
		case l.MaxAge < 0 || l.MaxAge == 0 && c.Line(path+".maxAge") > 0: // zero would be ambiguous
			err = configError("CONFIG_LIMIT_INVALID", l.Match, "maxAge must be positive; leave it out for no limit")
		case l.MaxEntryBytes < 0 || l.MaxEntryBytes == 0 && c.Line(path+".maxEntryBytes") > 0:
			err = configError("CONFIG_LIMIT_INVALID", l.Match, "maxEntryBytes must be positive; leave it out for 8MiB")
		case l.DeleteDocuments && l.MaxAge == 0:
			err = configError("CONFIG_LIMIT_INVALID", l.Match, "deleteDocuments needs a maxAge")
		case l.MaxAge > 0 && !l.DeleteDocuments && roomwire.IsDocument(l.Match):
			err = configError("CONFIG_LIMIT_INVALID", l.Match,
				"maxAge can only delete a Yjs document whole; add deleteDocuments: true, or remove maxAge")
		default:
			l.Match, err = readPattern(l.Match, syntax)
		}
		if err != nil {
			return nil, c.locate(err, "%s", path)
		}
		l.MaxBytes = cmp.Or(l.MaxBytes, defaultRoomLogBytes)
		all = append(all, l)
	}
	return all, nil
}

// Warnings lists the rules whose appendOnly any writer can get around with a few entries.
func (c *Config) Warnings() (all []string) {
	for i, l := range c.RoomLogs {
		if l.AppendOnly && l.Trim && l.MaxEntryBytes == 0 {
			all = append(all, fmt.Sprintf("roomLogs[%d] has appendOnly and trim, but no maxEntryBytes, so a few large "+
				"entries of any writer remove all others; set it, for example to 16KiB", i))
		}
	}
	return all
}

// RoomLog returns the retention of a room's log.
func (r *Resolver) RoomLog(room string) RoomLog {
	rules := r.rules.Load()
	for _, l := range rules.roomLogs {
		if !rules.syntax.Match(l.Match, room) {
			continue
		}
		if roomwire.IsDocument(room) && !l.DeleteDocuments {
			l.MaxAge = 0
		}
		return l
	}
	return RoomLog{MaxBytes: defaultRoomLogBytes}
}
