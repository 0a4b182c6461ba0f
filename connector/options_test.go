package connector

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/table"
)

func optionsReader(options map[string]string) *OptionReader {
	return Define("t", table.Schema{}, options).Reader()
}

func TestOptionSpellings(t *testing.T) {
	for _, c := range []struct {
		name string
		read func(r *OptionReader) any
		// valid maps a printed result to its spellings, and invalid maps what the error accepts to the rejected spellings.
		valid, invalid map[string][]string
	}{
		{"Bool", func(r *OptionReader) any { return r.Bool("o", true) },
			map[string][]string{"true": {"", "true", "TRUE", "tRue", "t", "T", "1", "on", "ON", "yes", "y"},
				"false": {"false", "FALSE", "False", "f", "F", "0", "off", "no", "N"}},
			map[string][]string{"'true' or 'false'": {"2", "o", "maybe", " "}}},
		{"OneOf", func(r *OptionReader) any { return r.OneOf("o", "fail", "SKIP", "dead-letter") },
			map[string][]string{"": {""}, "fail": {"fail", "FAIL"}, "SKIP": {"skip", "Skip"}},
			map[string][]string{"'fail', 'SKIP' or 'dead-letter'": {"f", "true", "fail "}}},
		{"OneOf a boolean", func(r *OptionReader) any { return r.OneOf("o", "false") },
			map[string][]string{"false": {"FALSE", "0", "off"}},
			map[string][]string{"'false'": {"true", "1"}}},
		{"Int", func(r *OptionReader) any { return r.Int("o", 7, 2, 10) },
			map[string][]string{"7": {""}, "2": {"2", "+2", "02"}, "10": {"10", "010"}},
			map[string][]string{"an integer of at least 2": {"1", "-2", "2.0", "0x2", "two"}, "an integer of at most 10": {"11", "99999999999999999999"}}},
		{"Int without bounds", func(r *OptionReader) any { return r.Int("o", 0, math.MinInt64, math.MaxInt64) },
			map[string][]string{"-9223372036854775808": {"-9223372036854775808"}},
			map[string][]string{"an integer": {"9223372036854775808", "1e3"}}},
		{"Size", func(r *OptionReader) any { return r.Size("o", 5, 1, math.MaxInt64) },
			map[string][]string{"5": {"", "5", "5 B"}, "2000000": {"2MB", "2 m"}, "1536": {"1.5KiB", "1.5 ki"},
				"9223372036854775807": {"9223372036854775807"}},
			map[string][]string{"a size in bytes of at least 1, such as '64MiB'": {"0", "-1", "MB", "1 parsec"}}},
		{"Fraction", func(r *OptionReader) any { return r.Fraction("o") },
			map[string][]string{"0": {""}, "0.01": {"0.01", "1e-2"}, "1": {"1"}},
			map[string][]string{"a fraction such as 0.01": {"0", "1.1", "NaN", "5%"}}},
		{"Duration", func(r *OptionReader) any { return r.Duration("o") },
			map[string][]string{"0s": {""}, "500ms": {"500ms", "500 millis"}, "5s": {"5 s", "5 SECONDS"}, "1.5s": {"1.5 sec"}, "30m0s": {"30 minutes", "30m"},
				"1h30m0s": {"1h30min"}, "1h0m0s": {"1 hour"}, "48h0m0s": {"2 d", "2 days"}, "3µs": {"3us", "3µs"}},
			map[string][]string{"a positive duration such as '5 s'": {"0", "0 s", "5", "-1s", "999999 days", "soon"}}},
		{"DurationOrZero", func(r *OptionReader) any { return r.DurationOrZero("o") },
			map[string][]string{"0s": {"", "0", "00", "0 s", "0 weeks"}, "1m0s": {"1 min", "01m"}},
			map[string][]string{"0 or a duration such as '5 s'": {"5", "-1s", "s"}}},
		{"Time", func(r *OptionReader) any { return r.Time("o").UTC().Format(time.RFC3339Nano) },
			map[string][]string{"0001-01-01T00:00:00Z": {""}, "2026-05-06T00:00:00Z": {"2026-05-06", "2026/5/6", "2026-05-05 24:00"},
				"2026-05-06T05:00:00Z":           {"2026-05-06 07:00:00+02", "2026-05-06T05:00:00Z", "2026-5-6 5:00 UTC", "2026-05-06 07:00 +0200"},
				"2026-05-06T05:00:00.123456789Z": {"2026-05-06 05:00:00,123456789"}},
			map[string][]string{"a timestamp such as '2026-05-06 07:00:00+02'": {"noon", "2026-02-30", "1778000000"}}},
		{"List", func(r *OptionReader) any { return strings.Join(r.List("o"), "|") },
			map[string][]string{"": {"", ",", "[]"}, "a|b c": {"a,b c", " a , b c,", `["a", "b c"]`}, "a,b": {`["a,b"]`}, "null": {"null"}, "[a]": {"[a]"}}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			for want, spellings := range c.valid {
				for _, text := range spellings {
					r := optionsReader(map[string]string{"o": text})
					if got := fmt.Sprint(c.read(r)); got != want || r.Err() != nil || r.Unknown() != nil {
						t.Errorf("%q: got %s (%v, %v), want %s", text, got, r.Err(), r.Unknown(), want)
					}
				}
			}
			unset := fmt.Sprint(c.read(optionsReader(nil)))
			for accepted, spellings := range c.invalid {
				for _, text := range spellings {
					r := optionsReader(map[string]string{"o": text})
					want := fmt.Sprintf("the option o is %q, but must be %s", text, accepted)
					if got := fmt.Sprint(c.read(r)); got != unset || fmt.Sprint(r.Err()) != want {
						t.Errorf("got %s (%v), want %s (%s)", got, r.Err(), unset, want)
					}
				}
			}
		})
	}
}

func TestReaderKeepsFirstError(t *testing.T) {
	r := optionsReader(map[string]string{"old": "soon", "b": "maybe"})
	r.Duration(r.Alias("new", "old"))
	r.Advise("old", "remove it")
	r.Bool("b", false)
	r.Advise("b", "this is not about the first error")
	r.Need("c")
	want := OptionError{"old", `is "soon", but must be a positive duration such as '5 s'; remove it`}
	if got, ok := errors.AsType[*OptionError](r.Err()); !ok || *got != want {
		t.Errorf("got %v, want %v", r.Err(), &want)
	}
}

func TestAliasMarksAllNames(t *testing.T) {
	r := optionsReader(map[string]string{"b": "1", "c": "2"})
	if got := r.Alias("a", "b", "c"); got != "b" || r.Unknown() != nil {
		t.Errorf("got %q, %v", got, r.Unknown())
	}
}

func TestInvalidSecretIsNotShown(t *testing.T) {
	r := optionsReader(map[string]string{"pin.password": "hunter2"})
	r.Int("pin.password", 0, 0, 9999)
	if got, want := fmt.Sprint(r.Err()), "the option 'pin.password' must be an integer of at least 0"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
