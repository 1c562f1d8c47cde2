package snapshot

import (
	"errors"

	"github.com/hyroute/hyroute/runtime/internal/order"
)

// Parts holds the latest parts of a series of records. The zero value has none.
type Parts struct {
	latest map[place][]byte
	size   int     // of all parts
	places []place // the keys of latest, in order; nil until the first Join, after which a few changes need no sort
	last   string  // checksum of the last record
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
			*p = Parts{latest: map[place][]byte{}}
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
	before := len(p.latest[at])
	p.size += len(bytes) - before
	if len(bytes) == 0 {
		delete(p.latest, at)
	} else {
		p.latest[at] = bytes
	}
	if p.places == nil || len(p.places) == len(p.latest) {
		return
	}
	i := p.index(at)
	if before == 0 {
		p.places = append(p.places, at)
		copy(p.places[i+1:], p.places[i:])
		p.places[i] = at
	} else {
		p.places = append(p.places[:i], p.places[i+1:]...)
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
	if p.places == nil {
		p.sortPlaces()
	}
	return p.appendSections(make([]byte, 0, p.size), 0, maxCuts, make([]bool, len(p.places)))
}

func (p *Parts) sortPlaces() {
	places := make([]place, 0, len(p.latest))
	for at := range p.latest {
		places = append(places, at)
	}
	order.Sort(len(places),
		func(i, j int) bool { return places[i].before(places[j]) },
		func(i, j int) { places[i], places[j] = places[j], places[i] })
	p.places = places
}

// index returns the number of places before at.
func (p *Parts) index(at place) int {
	return order.Search(len(p.places), func(i int) bool { return !p.places[i].before(at) })
}

// appendSections appends the parts of the sections from first to last, each followed by the section that it links to.
// used has a flag for each place, so that bad links cannot repeat a part.
func (p *Parts) appendSections(joined []byte, first, last uint64, used []bool) []byte {
	for i := p.index(place{section: first}); i < len(p.places) && p.places[i].section <= last && !used[i]; i++ {
		used[i] = true
		joined = append(joined, p.latest[p.places[i]]...)
		if link := p.latest[p.places[i].link()]; link != nil {
			var section uint64
			Reader(link).Uint64(&section)
			joined = p.appendSections(joined, section, section, used)
		}
	}
	return joined
}
