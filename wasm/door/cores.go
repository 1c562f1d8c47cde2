package door

// maxCores bounds the numbers that Select takes. An instance's memory is full long before.
const maxCores = 1 << 20

// Cores lets one Port serve several cores, by exchanging its Door. The zero value has core 0 selected.
type Cores struct {
	doors    []Door // of the cores that are not selected, by number
	selected int32
}

// Select makes the port's calls apply to the core with this number. A number out of range is a bug of the host.
func (c *Cores) Select(p *Port, number int32) {
	if number < 0 || number >= maxCores {
		panic("door: the number of a core is out of range")
	}
	for int(max(number, c.selected)) >= len(c.doors) {
		c.doors = append(c.doors, Door{})
	}
	c.doors[c.selected] = p.door
	p.door = c.doors[number]
	c.doors[number] = Door{}
	c.selected = number
}

// Close frees the port's core.
func (p *Port) Close() {
	p.door = Door{}
	p.output = nil
}
