package snapshot

import (
	"errors"

	"github.com/hyroute/hyroute/runtime/internal/order"
)

// Parts holds the latest parts of a series of records. The zero value has none.
type Parts struct {
	latest map[place][]byte
	last   string // checksum of the last record
}

// Open returns the contents of a sealed snapshot, or of the snapshot that a series of records stands for.
func Open(b []byte) ([]byte, error) {
	if len(b) == 0 || b[0] != 0 {
		return Unseal(b)
	}
	var parts Parts
	err := parts.Add(b)
	if err != nil {
		return nil, err
	}
	return parts.Join(), nil
}

// Add applies one or more records, and keeps references to their bytes. The very first record must be whole, and each
// other one must follow the one before.
func (p *Parts) Add(records []byte) error {
	for len(records) > 0 {
		end := endOf(records, headerSize, sealSize)
		if end == 0 {
			return errors.New("snapshot: a record is cut short")
		}
		record, err := Unseal(records[:end])
		switch {
		case err != nil:
			return err
		case p.last != "" && p.last != string(record[previousAt:previousAt+sealSize]):
			return errors.New("snapshot: a record is missing or out of order")
		case record[wholeAt] == 1:
			p.latest = map[place][]byte{}
		case p.last == "":
			return errors.New("snapshot: the first record is not whole")
		}
		valid := p.update(record[headerSize:])
		if !valid {
			return errors.New("snapshot: damaged")
		}
		p.last = string(records[len(record):end])
		records = records[end:]
	}
	return nil
}

// update applies the parts of one record.
func (p *Parts) update(parts []byte) (valid bool) {
	for len(parts) > 0 {
		end := endOf(parts, sizeBytes, 0)
		if end == 0 {
			return false
		}
		c := Codec{b: parts[sizeBytes:end:end], reading: true}
		var at place
		c.Uint64(&at.section)
		c.Uint64(&at.key)
		if c.err != nil {
			return false
		}
		p.set(at, c.b)
		parts = parts[end:]
	}
	return true
}

func (p *Parts) set(at place, bytes []byte) {
	if len(bytes) == 0 {
		delete(p.latest, at)
	} else {
		p.latest[at] = bytes
	}
}

// endOf returns the length of the record or part at the start of b, or 0 if b is too short. Its size is stored before
// b[at:], and leaves out a trailer.
func endOf(b []byte, at, trailer int) int {
	if len(b) < at {
		return 0
	}
	end := uint64(at + trailer)
	for i := range sizeBytes {
		end += uint64(b[at-sizeBytes+i]) << (8 * i)
	}
	if end > uint64(len(b)) {
		return 0
	}
	return int(end)
}

// Join returns the snapshot, without its checksum.
func (p *Parts) Join() []byte {
	places := make([]place, 0, len(p.latest))
	size := 0
	for at, bytes := range p.latest {
		places = append(places, at)
		size += len(bytes)
	}
	order.Sort(len(places), func(i, j int) bool {
		a, b := places[i], places[j]
		return a.section < b.section || a.section == b.section && a.key < b.key
	}, func(i, j int) { places[i], places[j] = places[j], places[i] })
	j := joiner{latest: p.latest, places: places, used: make([]bool, len(places)), joined: make([]byte, 0, size)}
	j.addSections(0, maxCuts)
	return j.joined
}

type joiner struct {
	latest map[place][]byte
	places []place // in order
	used   []bool  // by index in places, so that bad links cannot repeat a part
	joined []byte
}

// addSections appends the parts of the sections from first to last, each followed by the section that it links to.
func (j *joiner) addSections(first, last uint64) {
	i := order.Search(len(j.places), func(i int) bool { return j.places[i].section >= first })
	for ; i < len(j.places) && j.places[i].section <= last && !j.used[i]; i++ {
		j.used[i] = true
		j.joined = append(j.joined, j.latest[j.places[i]]...)
		if link := j.latest[j.places[i].link()]; link != nil {
			var section uint64
			Reader(link).Uint64(&section)
			j.addSections(section, section)
		}
	}
}
