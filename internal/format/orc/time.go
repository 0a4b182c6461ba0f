package orc

import (
	"cmp"
	"math"
	"strings"
	"time"
	_ "time/tzdata" // The zone is the writer's, and a container may have no zone database.
)

const (
	secondsPerDay = 24 * 60 * 60
	// gregorianStart is 15 October 1582, the first Gregorian day of the hybrid calendar.
	gregorianStart = -141427
	year1900       = -2208988800
	year2015       = 1420070400
	maxSeconds     = math.MaxInt64/1_000_000 - 100*366*secondsPerDay
)

func floorDiv(n, by int64) int64 { return (n - (n%by+by)%by) / by }

// prolepticDay returns the day that has the same date in the proleptic Gregorian calendar as the given one has in the
// Julian calendar. A 29 February that only the Julian calendar has becomes 1 March.
func prolepticDay(day int64) int64 {
	const julianMarchOfYear0 = -719470
	// Years begin in March, so that the leap day is the last one. The calendars agree from March 200 to February 300.
	year := floorDiv(4*(day-julianMarchOfYear0)+3, 4*365+1)
	return day + 2 - floorDiv(year, 100) + floorDiv(year, 400)
}

// zone converts the instants of a writer's time zone to its wall clock.
type zone struct {
	location *time.Location // nil for UTC
	epoch    int64          // the beginning of 2015 in the zone
	// java.util.TimeZone has no transitions before 1900, and uses the present standard offset instead of local mean time.
	java     bool
	standard int64
	// offset is valid for the instants in [from, to).
	from, to, offset int64
}

// utc is never modified.
var utc = zone{epoch: year2015}

// javaZones has the abbreviations that Java accepts as zone ids and the zone database lacks.
var javaZones = map[string]string{
	"ACT": "Australia/Darwin", "AET": "Australia/Sydney", "AGT": "America/Argentina/Buenos_Aires", "ART": "Africa/Cairo",
	"AST": "America/Anchorage", "BET": "America/Sao_Paulo", "BST": "Asia/Dhaka", "CAT": "Africa/Harare", "CNT": "America/St_Johns",
	"CST": "America/Chicago", "CTT": "Asia/Shanghai", "EAT": "Africa/Addis_Ababa", "ECT": "Europe/Paris", //nolint:misspell // ECT is a zone.
	"IET": "America/Indiana/Indianapolis", "IST": "Asia/Kolkata", "JST": "Asia/Tokyo", "MIT": "Pacific/Apia", "NET": "Asia/Yerevan",
	"NST": "Pacific/Auckland", "PLT": "Asia/Karachi", "PNT": "America/Phoenix", "PRT": "America/Puerto_Rico",
	"PST": "America/Los_Angeles", "SST": "Pacific/Guadalcanal", "VST": "Asia/Ho_Chi_Minh",
}

func loadLocation(name string) (*time.Location, error) {
	if t, err := time.Parse("-07:00", strings.TrimPrefix(strings.TrimPrefix(name, "GMT"), "UTC")); err == nil {
		_, offset := t.Zone()
		return time.FixedZone(name, offset), nil
	}
	return time.LoadLocation(cmp.Or(javaZones[name], name))
}

func isUTC(name string) bool {
	return name == "UTC" || name == "GMT" || name == "Etc/UTC" || name == "Etc/GMT" || name == "Z"
}

// writerZone returns the zone of the current stripe. A file that names none is read as UTC, and not in the reader's zone
// as the Apache libraries do, so that all machines read the same values.
func (r *Reader) writerZone() (*zone, error) {
	name := r.zoneName
	switch {
	case r.zone != nil:
		return r.zone, nil
	case name == "", isUTC(name):
		return &utc, nil
	}
	location, err := loadLocation(name)
	if err != nil || name == "Local" {
		return nil, unsupported("the writer's time zone %.60q", name)
	}
	_, january := time.Date(2037, time.January, 1, 0, 0, 0, 0, location).Zone()
	_, july := time.Date(2037, time.July, 1, 0, 0, 0, 0, location).Zone()
	r.zone = &zone{location: location, epoch: time.Date(2015, time.January, 1, 0, 0, 0, 0, location).Unix(),
		java: r.file.writer == javaWriter, standard: int64(min(january, july))}
	return r.zone, nil
}

func (z *zone) offsetAt(instant int64) int64 {
	if z.java && instant < year1900 {
		return z.standard
	}
	if instant < z.from || instant >= z.to {
		t := time.Unix(instant, 0).In(z.location)
		_, offset := t.Zone()
		from, to := t.ZoneBounds()
		z.from, z.to, z.offset = math.MinInt64, math.MaxInt64, int64(offset)
		if !from.IsZero() {
			z.from = from.Unix()
		}
		if !to.IsZero() {
			z.to = to.Unix()
		}
	}
	return z.offset
}

// nanosFactors is indexed by the lowest three bits of the stored nanoseconds.
var nanosFactors = [8]int64{1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8}

// finishTimestamps converts the stored seconds in dst to microseconds.
func (n *node) finishTimestamps(dst []int64) error {
	if err := n.readNumbers(&n.seconds, len(dst)); err != nil {
		return err
	}
	z, hybrid := n.zone, n.r.file.hybrid
	for i, stored := range n.numbers {
		// Arrow writes negative nanoseconds for times before 1970.
		seconds, nanos := dst[i]+z.epoch, stored>>3*nanosFactors[stored&7]
		if dst[i] > maxSeconds || dst[i] < -maxSeconds || nanos >= 1e9 || nanos <= -1e9 {
			return corrupt("a timestamp is out of range")
		}
		if seconds < 0 && nanos >= 1e6 { // Writers round the milliseconds towards zero.
			seconds--
		}
		if z.location != nil {
			seconds += z.offsetAt(seconds)
		}
		if hybrid && seconds < gregorianStart*secondsPerDay {
			day := floorDiv(seconds, secondsPerDay)
			seconds += (prolepticDay(day) - day) * secondsPerDay
		}
		dst[i] = (seconds-1)*1e6 + int64(uint64(nanos+1e9)/1000)
	}
	return nil
}
