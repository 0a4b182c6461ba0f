// Package timetext parses timestamps in the spellings that programs, databases and spreadsheets use.
package timetext

import (
	"strings"
	"time"
)

// Parse reads a time as RFC 3339 has it, or as programs, databases and spreadsheets write it:
//
//	2026-05-06
//	2026-05-06 07:08                       or T between them, and 7:08
//	2026-05-06T07:08:09.123456789          or a comma before the fraction
//	2026-05-06 07:08:09+02:00              or +0200, +02, Z or UTC, behind a blank too
//
// So do pandas ("2026-05-06 07:08:09+00:00"), Python's isoformat ("2026-05-06T07:08:09") and logging ("…09,123"), DuckDB and PostgreSQL
// ("…09.5+00", "+05:30"), BigQuery ("…09 UTC"), Git and Ruby ("…09 +0200"). A time without a zone is in UTC. Each part
// is found by its place, so that all spellings cost the same, and good ones no allocation.
func Parse(s string) (t time.Time, ok bool) {
	if s != "" && (s[0] <= ' ' || s[len(s)-1] <= ' ') {
		s = strings.Trim(s, " \t")
	}
	const date = len("2006-01-02")
	if len(s) < date || s[4] != '-' || s[7] != '-' {
		return time.Time{}, false
	}
	century, year, month, day := two(s), two(s[2:]), two(s[5:]), two(s[8:])
	if century|year|month|day < 0 || month < 1 || month > 12 || day < 1 || day > 31 {
		return time.Time{}, false
	}
	var hour, minute, second, nanos int
	zone := ""
	if len(s) > date {
		if s[date] != 'T' && s[date] != ' ' {
			return time.Time{}, false
		}
		if hour, minute, second, nanos, zone, ok = clockOf(s[date+1:]); !ok {
			return time.Time{}, false
		}
	}
	year += 100 * century
	if day > 28 && time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC).Day() != day {
		return time.Time{}, false // the month is shorter
	}
	t = time.Unix(int64(86_400*daysSince1970(year, month, day)+3600*hour+60*minute+second), int64(nanos)).UTC()
	if zone == "" || zone == "Z" {
		return t, true
	}
	offset, ok := offsetOf(zone)
	if !ok {
		return time.Time{}, false
	}
	if offset == 0 {
		return t, true
	}
	// As time.Parse has it: in the local zone, if its offset was this one then.
	t = t.Add(-time.Duration(offset) * time.Second)
	if l := t.Local(); offsetAt(l) == offset {
		return l, true
	}
	return t.In(time.FixedZone("", offset)), true
}

// daysSince1970 counts days of the Gregorian calendar, as time.Date does, which does more. A year begins in March here, so
// that its last day is the one that leap years have more.
func daysSince1970(year, month, day int) int {
	month += 9
	if month < 12 {
		year--
	} else {
		month -= 12
	}
	year += 400 // which is not negative then
	return 365*year + year/4 - year/100 + year/400 + (153*month+2)/5 + day - 865_566
}

func offsetAt(t time.Time) int {
	_, offset := t.Zone()
	return offset
}

// clockOf reads a time of day. rest is what follows it, without a blank between.
func clockOf(s string) (hour, minute, second, nanos int, rest string, ok bool) {
	if len(s) > 1 && s[1] == ':' {
		hour = int(s[0]) - '0'
		s = s[1:]
	} else if len(s) > 2 {
		hour = two(s)
		s = s[2:]
	}
	if len(s) < len(":04") || s[0] != ':' {
		return 0, 0, 0, 0, "", false
	}
	minute = two(s[1:])
	s = s[3:]
	if len(s) >= len(":05") && s[0] == ':' {
		second = two(s[1:])
		s = s[3:]
		if len(s) > 1 && (s[0] == '.' || s[0] == ',') {
			n, scale := 1, 100_000_000
			for ; n < len(s) && '0' <= s[n] && s[n] <= '9'; n++ {
				nanos += int(s[n]-'0') * scale // what is less than a nanosecond is cut off
				scale /= 10
			}
			if n == 1 {
				return 0, 0, 0, 0, "", false
			}
			s = s[n:]
		}
	}
	if len(s) > 1 && s[0] == ' ' {
		s = s[1:]
	}
	return hour, minute, second, nanos, s, 0 <= hour && hour < 24 && 0 <= minute && minute < 60 && 0 <= second && second < 60
}

// offsetOf reads a zone: the seconds that it is ahead of UTC. Old times in PostgreSQL have seconds in it, too.
func offsetOf(s string) (seconds int, ok bool) {
	if s == "UTC" || s == "z" {
		return 0, true
	}
	if len(s) < len("+07") || s[0] != '+' && s[0] != '-' {
		return 0, false
	}
	hours := two(s[1:])
	if hours < 0 || hours > 23 {
		return 0, false
	}
	seconds = 3600 * hours
	for rest, unit := s[3:], 60; rest != ""; unit /= 60 {
		rest = strings.TrimPrefix(rest, ":")
		if len(rest) < 2 || unit == 0 {
			return 0, false
		}
		n := two(rest)
		if n < 0 || n > 59 {
			return 0, false
		}
		seconds += n * unit
		rest = rest[2:]
	}
	if s[0] == '-' {
		seconds = -seconds
	}
	return seconds, true
}

// two is the number of the first two bytes, or less than 0 if they are no digits.
func two(s string) int {
	high, low := s[0]-'0', s[1]-'0'
	if high > 9 || low > 9 {
		return -1
	}
	return int(10*high + low)
}

// Zoned reports whether a string that [Parse] accepts has a time zone.
func Zoned(s string) bool {
	clock := strings.Trim(s, " \t")[len("2006-01-02"):]
	return strings.ContainsAny(clock, "Zz+-") || strings.HasSuffix(clock, "UTC")
}
