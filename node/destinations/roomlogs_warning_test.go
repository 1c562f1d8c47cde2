package destinations

import "testing"

func TestATrimmedAppendOnlyLogShouldLimitItsEntries(t *testing.T) {
	for rule, warnings := range map[RoomLog]int{
		{AppendOnly: true, Trim: true}:                      1,
		{AppendOnly: true, Trim: true, MaxEntryBytes: 1024}: 0,
		{AppendOnly: true}:                                  0,
		{Trim: true}:                                        0,
	} {
		c := Config{RoomLogs: []RoomLog{rule}}
		if got := c.Warnings(); len(got) != warnings {
			t.Errorf("%+v has the warnings %q", rule, got)
		}
	}
}
