package cluster

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	valueFormat = 1
	entryKeys   = "entry."
)

// keyOf hashes a URL, which may be longer than a key and have other characters.
func keyOf(url address.Address) string {
	sum := sha256.Sum256([]byte(url.String()))
	return entryKeys + base64.RawURLEncoding.EncodeToString(sum[:18])
}

// A value is an entry as the bucket stores it. A value without a runtime is a tombstone.
type value struct {
	Format   int           `json:"format"`
	Write    string        `json:"write"` // random, so that a writer recognises its own value after a timeout
	URL      string        `json:"url"`
	Runtime  string        `json:"runtime,omitzero"`
	User     string        `json:"user,omitzero"`
	Party    string        `json:"party,omitzero"`
	Live     bool          `json:"live,omitzero"`
	Absent   bool          `json:"absent,omitzero"`
	Sessions bool          `json:"sessions,omitzero"`
	Expires  time.Duration `json:"expires,omitzero"`
	Created  time.Time     `json:"created,omitzero"`
	Modified time.Time     `json:"modified,omitzero"`
	Extra    string        `json:"extra,omitzero"`
}

func valueOf(e *engine.Entry) value {
	if e == nil {
		return value{}
	}
	return value{
		Runtime: e.Runtime.String(), User: e.User, Live: e.Live, Absent: e.Absent, Sessions: e.Sessions,
		Expires: e.Expires, Created: e.Created, Modified: e.Modified, Extra: string(e.Extra), Party: e.Party,
	}
}

func encode(url address.Address, e *engine.Entry) ([]byte, error) {
	v := valueOf(e)
	v.Format = valueFormat
	v.Write = rand.Text()
	v.URL = url.String()
	return json.Marshal(v)
}

// decode parses a stored value. The entry is nil for a tombstone.
func decode(data []byte) (url address.Address, e *engine.Entry, err error) {
	var v value
	if err := json.Unmarshal(data, &v); err != nil {
		return url, nil, fmt.Errorf("damaged registry entry: %w", err)
	}
	if v.Format != valueFormat {
		return url, nil, fmt.Errorf("a registry entry has format %d; this version reads %d", v.Format, valueFormat)
	}
	if url, err = address.Parse(v.URL); err != nil || v.Runtime == "" {
		return url, nil, err
	}
	e = &engine.Entry{
		URL: url, User: v.User, Live: v.Live, Absent: v.Absent, Sessions: v.Sessions,
		Expires: v.Expires, Created: v.Created, Modified: v.Modified, Extra: []byte(v.Extra), Party: v.Party,
	}
	e.Runtime, err = address.Parse(v.Runtime)
	return url, e, err
}
