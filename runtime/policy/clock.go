package policy

const (
	minute = 60_000
	day    = 24 * 60 * minute
)

// timeValue returns the value of a time attribute at the given local time: a date as yyyymmdd, a weekday with 0 for
// Sunday, or a time as hhmm.
func timeValue(a attribute, local uint64) int {
	days := int(local / day)
	switch a {
	case weekday:
		return (days + 4) % 7 // 1970 began on a Thursday
	case clock:
		minutes := int(local % day / minute)
		return minutes/60*100 + minutes%60
	}
	return calendarDate(days)
}

// calendarDate converts days since 1 January 1970 to yyyymmdd. The calculation starts years in March, so that the leap
// day is the last day of a year.
func calendarDate(days int) int {
	days += 719_468 // since 1 March of year 0
	era := days / 146_097
	day := days % 146_097
	year := (day - day/1460 + day/36_524 - day/146_096) / 365
	day -= 365*year + year/4 - year/100
	month := (5*day + 2) / 153
	day -= (153*month+2)/5 - 1
	year += 400 * era
	month += 3
	if month > 12 {
		month -= 12
		year++
	}
	return year*10_000 + month*100 + day
}
