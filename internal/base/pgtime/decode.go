package pgtime

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"
)

// fields is a set of the parts of a timestamp.
type fields uint16

const (
	hasYear fields = 1 << iota
	hasMonth
	hasDay
	hasClock
	hasZone
	hasMeridiem
	hasWeekday
	hasEra
	hasDaylight

	hasDate = hasYear | hasMonth | hasDay
)

// decoder collects the fields of one text.
type decoder struct {
	parser *Parser
	has    fields
	prefix wordKind // of the previous token, if that announces a time or a Julian day

	year, month, day int
	clock            int64
	meridiem         int64 // 0 or 12 hours
	zone             zone

	namedMonth bool
	shortYear  bool // it has at most two digits
	ordinal    bool // day counts from the start of the year
	byOrder    bool // the order has decided the meaning of a number
}

// set records that the text has some fields.
func (d *decoder) set(f fields) error {
	if d.has&f != 0 {
		return ErrSyntax
	}
	d.has |= f
	return nil
}

func (d *decoder) decode(s string) (err error) {
	for err == nil {
		kind, token, rest := nextToken(s)
		s = rest
		prefix := d.prefix
		d.prefix = 0
		switch {
		case prefix == julianPrefix:
			err = d.withOffset(token, d.julianDay)
		case kind == clockToken:
			err = d.clockWithColons(token)
		case prefix == clockPrefix:
			err = d.withOffset(token, d.compactClock)
		case kind == endToken:
			return nil
		case kind == numberToken:
			err = d.number(token)
		case kind == compoundToken:
			err = d.compound(token)
		case kind == offsetToken:
			err = d.offset(token)
		case kind == wordToken:
			err = d.word(token)
		default:
			err = ErrSyntax
		}
	}
	return err
}

// withOffset reads a number, and the negative offset that may be part of its token.
func (d *decoder) withOffset(s string, read func(string) error) error {
	if i := strings.IndexByte(s, '-'); i >= 0 {
		return cmp.Or(read(s[:i]), d.offset(s[i:]))
	}
	return read(s)
}

func (d *decoder) compound(s string) error {
	switch {
	case d.has&(hasMonth|hasDay) != hasMonth|hasDay:
		return d.date(s)
	case isDigit(s[0]):
		return d.withOffset(s, d.compactClock)
	}
	return d.namedZone(s)
}

// date reads a token that completes the date. The name of a month is read first, because it decides what the numbers mean.
func (d *decoder) date(s string) error {
	for _, class := range [...]func(byte) bool{isLetter, isDigit} {
		for i := 0; i < len(s); i++ {
			part := s[i:skip(s, i, class, "")]
			i += len(part)
			err := ErrSyntax
			if part == "" {
				continue
			} else if isDigit(part[0]) {
				err = d.datePart(part)
			} else if k := lookup(keywords(), part); k.kind == monthWord {
				d.month = k.value
				d.namedMonth = true
				err = d.set(hasMonth)
			}
			if err != nil {
				return err
			}
		}
	}
	if d.has&^hasZone != hasDate {
		return ErrSyntax
	}
	return nil
}

func (d *decoder) number(s string) error {
	switch pointed := strings.Contains(s, "."); {
	case pointed && d.has&hasDate == 0:
		return d.date(s)
	case pointed, d.has&hasDate == hasDate:
		return d.compactClock(s)
	case len(s) < len("YYMMDD") || d.has&hasDate != 0:
		return d.datePart(s)
	}
	n := len(s) - len("MMDD")
	d.year = integer(s[:n])
	d.month = integer(s[n : n+2])
	d.day = integer(s[n+2:])
	d.shortYear = n == 2
	if n != 4 && d.parser.Order == Unambiguous { // It may count seconds.
		return ErrSyntax
	}
	return d.set(hasDate)
}

// datePart reads a number as the next field of the date.
func (d *decoder) datePart(s string) error {
	n := integer(s)
	has := d.has & hasDate
	long := len(s) > 2
	yearFirst := long || d.parser.Order == YMD
	d.byOrder = d.byOrder || has == 0 && !long
	switch {
	case n < 0:
		return ErrSyntax
	case has == hasDate:
		return d.compactClock(s)
	case has == hasYear && len(s) == 3 && n >= 1 && n <= 366:
		d.month = 1
		d.day = n
		d.ordinal = true
		return d.set(hasMonth | hasDay)
	case has == hasYear|hasMonth && d.namedMonth && d.shortYear && long: // 5-Jan-2024 in the order YMD
		d.day = d.year
		d.year = n
		d.shortYear = false
		return d.set(hasDay)
	case has == hasMonth|hasDay, yearFirst && (has == 0 || has == hasMonth && d.namedMonth):
		d.year = n
		d.shortYear = !long
		return d.set(hasYear)
	case has&hasMonth != 0, has == 0 && d.parser.Order == DMY:
		d.day = n
		return d.set(hasDay)
	}
	d.month = n
	return d.set(hasMonth)
}

// cutFraction separates a number from its decimal fraction, which is -1 if it is invalid.
func cutFraction(s string) (whole string, fraction float64) {
	whole, digits, _ := strings.Cut(s, ".")
	if skip(digits, 0, isDigit, "") < len(digits) {
		return whole, -1
	} else if digits != "" {
		fraction, _ = strconv.ParseFloat(s[len(whole):], 64) // It has only digits.
	}
	return whole, fraction
}

func (d *decoder) clockWithColons(s string) error {
	whole, fraction := cutFraction(s)
	first, rest, _ := strings.Cut(whole, ":")
	middle, last, complete := strings.Cut(rest, ":")
	if !complete && whole != s {
		return d.setClock("0", first, middle, fraction)
	}
	return d.setClock(first, middle, last, fraction)
}

func (d *decoder) compactClock(s string) error {
	s, fraction := cutFraction(s)
	if len(s) != len("HHMM") && len(s) != len("HHMMSS") {
		return ErrSyntax
	}
	return d.setClock(s[:2], s[2:4], s[4:], fraction)
}

func (d *decoder) setClock(hours, minutes, seconds string, fraction float64) error {
	h := int64(integer(hours))
	m := int64(integer(minutes))
	s := int64(integer(cmp.Or(seconds, "0")))
	d.clock = h*hour + m*minute + s*second + int64(math.RoundToEven(fraction*second))
	if min(h, m, s) < 0 || fraction < 0 || m > 59 || s > 60 || d.clock > day {
		return ErrSyntax
	}
	return d.set(hasClock)
}

func (d *decoder) julianDay(s string) error {
	const unixEpoch = 2_440_588
	whole, fraction := cutFraction(s)
	n := integer(whole)
	if n < 0 || fraction < 0 {
		return ErrSyntax
	}
	err := d.setDate(time.Date(1970, time.January, 1+n-unixEpoch, 0, 0, 0, 0, time.UTC))
	if whole == s {
		return err
	}
	d.clock = int64(fraction * day)
	return cmp.Or(err, d.set(hasClock))
}

func (d *decoder) setDate(t time.Time) error {
	d.year = t.Year()
	d.month = int(t.Month())
	d.day = t.Day()
	return d.set(hasDate)
}

func (d *decoder) word(s string) error {
	switch k := lookup(keywords(), s); k.kind {
	case monthWord:
		field := hasMonth
		if d.has&hasMonth != 0 && !d.namedMonth { // The number before it was the day.
			d.day = d.month
			field = hasDay
		}
		d.month = k.value
		d.namedMonth = true
		return d.set(field)
	case weekdayWord:
		return d.set(hasWeekday)
	case noiseWord:
		return nil
	case meridiemWord:
		d.meridiem = int64(k.value) * hour
		return d.set(hasMeridiem)
	case eraWord:
		return d.set(hasEra)
	case clockPrefix, julianPrefix:
		d.prefix = k.kind
		return nil
	case daylightWord:
		return d.set(hasDaylight)
	case midnightWord:
		return d.set(hasClock | hasZone)
	case epochWord:
		return cmp.Or(d.setDate(time.Unix(0, 0).UTC()), d.set(hasClock|hasZone))
	case nowWord, relativeDayWord:
		return d.relative(k)
	case unsupportedWord:
		return errYear
	}
	return d.namedZone(s)
}

func (d *decoder) relative(k keyword) error {
	now := d.parser.Now
	if now.IsZero() {
		return errRelative
	}
	_, offset := now.Zone()
	local := now.UTC().Add(time.Duration(offset) * time.Second)
	err := d.setDate(local.AddDate(0, 0, k.value))
	if k.kind == relativeDayWord {
		return err
	}
	d.zone.offset = int64(offset) * second
	d.clock = local.UnixMicro() % day
	return cmp.Or(err, d.set(hasClock|hasZone))
}

// result validates the fields, and combines them.
func (d *decoder) result() (t Time, err error) {
	guessed := d.shortYear || d.ordinal || d.byOrder && !d.namedMonth
	if d.has&hasDate != hasDate || guessed && d.parser.Order == Unambiguous {
		return t, ErrSyntax
	}
	if d.shortYear {
		d.year = 1970 + (d.year+30)%100
	}
	date := time.Date(d.year, time.Month(d.month), d.day, 0, 0, 0, 0, time.UTC)
	exists := d.ordinal || int(date.Month()) == d.month && date.Day() == d.day
	switch {
	case !exists && d.byOrder && !d.namedMonth:
		return t, ErrOrder
	case !exists, d.has&hasMeridiem != 0 && d.clock >= 13*hour:
		return t, ErrSyntax
	case d.has&hasDaylight != 0 && (d.has&hasZone == 0 || d.zone.location != nil):
		return t, ErrSyntax
	case d.year < 1 || d.year > lastYear:
		return t, errYear
	}
	t = Time{Days: date.UnixMicro() / day, Clock: d.clock, Zoned: d.has&hasZone != 0}
	if d.has&hasMeridiem != 0 {
		t.Clock = t.Clock%(12*hour) + d.meridiem
	}
	t.Offset = d.zone.offsetAt(t.Local())
	if d.has&hasDaylight != 0 {
		t.Offset += hour
	}
	return t, nil
}
