package connector

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/internal/base/size"
	"github.com/weirflow/weir/internal/base/timetext"
	"github.com/weirflow/weir/table"
)

// OptionReader parses the options of a definition, so that all connectors accept the same spellings and report invalid
// values in the same words. It keeps the first error, and the caller checks [OptionReader.Err] once:
//
//	r := d.Reader()
//	c := config{url: r.Need("url"), retries: r.Int("retries", 3, 0, 100), verify: r.Bool("verify", true)}
//	return c, r.Err()
//
// For an option that is not set, is empty or is invalid, a method returns its argument otherwise, or else the zero value.
// Like its definition, a reader is not safe for concurrent use.
type OptionReader struct {
	*Definition
	err error
}

// Reader returns a new reader of the options, without an error.
func (d *Definition) Reader() *OptionReader { return &OptionReader{Definition: d} }

// Err returns the first error.
func (r *OptionReader) Err() error { return r.err }

// Check records an error, which may be nil.
func (r *OptionReader) Check(err error) { r.err = cmp.Or(r.err, err) }

// Fail records an [OptionError]. The formatted reason completes a sentence whose subject is the option.
func (r *OptionReader) Fail(name, reason string, args ...any) {
	r.Check(&OptionError{Option: name, Reason: fmt.Sprintf(reason, args...)})
}

// Invalid records that the value of an option is not what accepted describes, such as "a time zone". The message has the
// value, unless [IsSecretOption] reports the name. It is quoted whole, so that SQL can mask the value of a variable.
func (r *OptionReader) Invalid(name, accepted string) {
	if IsSecretOption(name) {
		r.Fail(name, "must be %s", accepted)
	} else {
		r.Fail(name, "is %q, but must be %s", r.Option(name), accepted)
	}
}

// Advise appends a remedy to the recorded error, if that error is about the option.
func (r *OptionReader) Advise(name, remedy string) {
	if e, ok := errors.AsType[*OptionError](r.err); ok && e.Option == name {
		e.Reason += "; " + remedy
	}
}

var secretOption = lazyregexp.New(`(?i)password|secret|token|credential|jaas|access[-_.]?key|account[-_.]?key|private[-_.]?key`)

// IsSecretOption reports whether the name of an option suggests that its value must not be shown.
func IsSecretOption(name string) bool { return secretOption.MatchString(name) }

// Alias returns the first of an option's names that is set, or else the first name.
func (r *OptionReader) Alias(names ...string) string {
	r.Option(names...) // All of them are known options.
	return names[max(0, slices.IndexFunc(names, func(name string) bool { return r.Option(name) != "" }))]
}

// Need is like [Definition.Need], but records the error.
func (r *OptionReader) Need(names ...string) string {
	value, err := r.Definition.Need(names...)
	r.Check(err)
	return value
}

// parseOption returns the parsed value of an option, or otherwise.
func parseOption[T any](r *OptionReader, name string, otherwise T, accepted string, parse func(string) (T, bool)) T {
	text := r.Option(name)
	if text == "" {
		return otherwise
	}
	value, ok := parse(text)
	if !ok {
		r.Invalid(name, accepted)
		return otherwise
	}
	return value
}

// Bool parses a boolean; see [ParseBool].
func (r *OptionReader) Bool(name string, otherwise bool) bool {
	return parseOption(r, name, otherwise, "'true' or 'false'", ParseBool)
}

// ParseBool parses a boolean as PostgreSQL does: true, yes, on or 1, and false, no, off or 0, in any case.
func ParseBool(text string) (value, ok bool) {
	v := table.NewVector(table.InBools, 1)
	err := v.SetText(table.Bool.Of(), 0, text)
	return v.Bools[0], err == nil
}

// OneOf returns the value that the option matches, ignoring case. The values "true" and "false" match all spellings of
// [OptionReader.Bool].
func (r *OptionReader) OneOf(name string, values ...string) string {
	accepted := "'" + strings.Join(values, "', '") + "'"
	if last := strings.LastIndex(accepted, "', '"); last >= 0 {
		accepted = accepted[:last] + "' or '" + accepted[last+len("', '"):]
	}
	return parseOption(r, name, "", accepted, func(text string) (string, bool) {
		i := slices.IndexFunc(values, func(value string) bool { return strings.EqualFold(value, text) })
		if on, ok := ParseBool(text); ok && i < 0 {
			i = slices.Index(values, strconv.FormatBool(on))
		}
		return values[max(i, 0)], i >= 0
	})
}

// Int parses a decimal integer from least to most, inclusive.
func (r *OptionReader) Int(name string, otherwise, least, most int64) int64 {
	n, err := strconv.ParseInt(r.Option(name), 10, 64)
	return parseOption(r, name, otherwise, "an integer"+bounds(n, least, most), func(string) (int64, bool) {
		return n, err == nil && least <= n && n <= most
	})
}

// Size parses a number of bytes from least to most, inclusive: 4096, 64 kB, 1.5GiB. MB is 1000 kB, and MiB is 1024 KiB.
func (r *OptionReader) Size(name string, otherwise, least, most int64) int64 {
	n, err := strconv.ParseInt(r.Option(name), 10, 64) // Exact, even beyond the range of size.Parse.
	if err != nil {
		n, err = size.Parse(r.Option(name), size.Decimal)
	}
	return parseOption(r, name, otherwise, "a size in bytes"+bounds(n, least, most)+", such as '64MiB'", func(string) (int64, bool) {
		return n, err == nil && least <= n && n <= most
	})
}

// bounds describes the end of a range that matters for n. The upper end is usually just the limit of a type.
func bounds(n, least, most int64) string {
	switch {
	case n > most:
		return fmt.Sprintf(" of at most %d", most)
	case least > math.MinInt64:
		return fmt.Sprintf(" of at least %d", least)
	}
	return ""
}

// Fraction parses a number that is greater than 0 and at most 1.
func (r *OptionReader) Fraction(name string) float64 {
	return parseOption(r, name, 0, "a fraction such as 0.01", func(text string) (float64, bool) {
		x, err := strconv.ParseFloat(text, 64)
		return x, err == nil && 0 < x && x <= 1
	})
}

// Duration parses a positive duration; see [ParseDuration].
func (r *OptionReader) Duration(name string) time.Duration {
	return parseOption(r, name, 0, "a positive duration such as '5 s'", func(text string) (time.Duration, bool) {
		d, err := ParseDuration(text)
		return d, err == nil && d > 0
	})
}

var zeroDuration = lazyregexp.New(`^0+[a-z ]*$`)

// DurationOrZero is like [OptionReader.Duration], but also accepts 0, with or without a unit.
func (r *OptionReader) DurationOrZero(name string) time.Duration {
	return parseOption(r, name, 0, "0 or a duration such as '5 s'", func(text string) (time.Duration, bool) {
		d, err := ParseDuration(text)
		return d, err == nil && d >= 0 || zeroDuration.MatchString(text)
	})
}

// flinkUnits has the units of Flink's durations that Go lacks, in the singular.
var flinkUnits = map[string]time.Duration{
	"milli": time.Millisecond, "millisecond": time.Millisecond, "sec": time.Second, "second": time.Second,
	"min": time.Minute, "minute": time.Minute, "hour": time.Hour, "d": 24 * time.Hour, "day": 24 * time.Hour,
}

// ParseDuration parses a duration in the syntax of Go or Flink, with its unit in any case: 500ms, 5 s, 1h30min, 2 days.
func ParseDuration(text string) (time.Duration, error) {
	text = strings.ToLower(strings.ReplaceAll(text, " ", ""))
	number := strings.TrimRightFunc(text, unicode.IsLetter)
	unit := flinkUnits[strings.TrimSuffix(text[len(number):], "s")]
	if n, err := strconv.ParseFloat(number, 64); err == nil && unit != 0 && math.Abs(n) < float64(math.MaxInt64/unit) {
		return time.Duration(math.Round(n * float64(unit))), nil
	}
	if short := map[time.Duration]string{time.Second: "s", time.Minute: "m"}[unit]; short != "" { // such as 1h30min
		text = number + short
	}
	return time.ParseDuration(text)
}

// Time parses a date or a timestamp, as SQL or RFC 3339 writes it. Without a time zone it is in UTC.
func (r *OptionReader) Time(name string) time.Time {
	return parseOption(r, name, time.Time{}, "a timestamp such as '2026-05-06 07:00:00+02'", func(text string) (time.Time, bool) {
		if t, ok := timetext.Parse(text); ok {
			return t, true
		}
		v := table.NewVector(table.InIntegers, 1)
		err := v.SetText(table.Instant.Of(), 0, text)
		return time.UnixMicro(v.Integers[0]).UTC(), err == nil
	})
}

// List parses a JSON array of strings, or else items that are separated by commas. It trims those, and omits empty ones.
func (r *OptionReader) List(name string) []string {
	var array, items []string
	if json.Unmarshal([]byte(r.Option(name)), &array) == nil && array != nil {
		return array
	}
	for item := range strings.SplitSeq(r.Option(name), ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}
