package timetext

import (
	"testing"
	"time"
)

// TestTimeSpellings: times as programs, databases and spreadsheets write them.
func TestTimeSpellings(t *testing.T) {
	full := time.Date(2026, 5, 6, 7, 8, 9, 0, time.UTC)
	minute, day := full.Truncate(time.Minute), full.Truncate(24*time.Hour)
	parts := full.Add(123456 * time.Microsecond)
	for text, want := range map[string]time.Time{
		"2026-05-06":                          day,
		"2026-05-06 ":                         day,
		" 2026-05-06":                         day,
		"2026-05-06 07:08":                    minute, // Excel
		"2026-05-06 7:08":                     minute,
		"2026-05-06T07:08Z":                   minute,
		"2026-05-06T07:08:09":                 full, // Python's isoformat
		"2026-05-06 07:08:09":                 full,
		"2026-05-06 07:08:09+00:00":           full, // pandas
		"2026-05-06 07:08:09+00":              full, // PostgreSQL, DuckDB
		"2026-05-06 07:08:09+0000":            full,
		"2026-05-06 07:08:09Z":                full,
		"2026-05-06 07:08:09 UTC":             full, // BigQuery
		"2026-05-06T07:08:09.123456":          parts,
		"2026-05-06 07:08:09,123456":          parts, // Python's logging
		"2026-05-06 07:08:09.123456+00":       parts,
		"2026-05-06 09:08:09 +0200":           full, // Git, Ruby
		"2026-05-06 09:08:09+02":              full,
		"2026-05-06 12:38:09+05:30":           full,
		"2026-05-06 02:38:09-04:30":           full,
		"2026-05-06 08:01:37+00:53:28":        full, // PostgreSQL, of old zones
		"2026-05-06T07:08:09.123456000999Z":   parts,
		"2026-05-06T07:08:09.123456000-00:00": parts,
		"2024-02-29":                          time.Date(2024, 2, 29, 0, 0, 0, 0, time.UTC),
		"0001-01-01 00:00:00":                 {},
		"9999-12-31 23:59:59.999999999":       time.Date(9999, 12, 31, 23, 59, 59, 999999999, time.UTC),
	} {
		if got, ok := Parse(text); !ok || !got.Equal(want) {
			t.Errorf("%q is %v, %v; want %v", text, got, ok, want)
		}
	}
	for _, text := range []string{
		"", " ", "2026", "2026-05", "2026-05-6", "06.05.2026", "05/06/2026", "2026/05/06", "20260506", "2026-13-01", "2026-00-01", "2026-04-31", "2025-02-29", "2026-05-00",
		"2026-05-06T", "2026-05-06 7", "2026-05-06 07", "2026-05-06 07:", "2026-05-06 07:8", "2026-05-06 24:00", "2026-05-06 07:60", "2026-05-06 07:08:60", "2026-05-06 07:08:9",
		"2026-05-06 07:08:09.", "2026-05-06 07:08:09.Z", "2026-05-06 07:08:09 CEST", "2026-05-06 07:08:09+2", "2026-05-06 07:08:09+24:00", "2026-05-06 07:08:09+01:60",
		"2026-05-06 07:08:09+01:00:00:00", "2026-05-06 07:08:09+01:0", "2026-05-06 07:08:09+01:", "2026-05-06 07:08 PM", "2026-05-06_07:08:09", "+026-05-06", "2026-05-06 -7:08", "2026-05-06 :08",
	} {
		if got, ok := Parse(text); ok {
			t.Errorf("%q is taken for %v", text, got)
		}
	}
}

// TestTimeRFC3339: a time in RFC 3339 is what the library makes of it.
func TestTimeRFC3339(t *testing.T) {
	local := time.Local
	defer func() { time.Local = local }()
	time.Local = time.FixedZone("here", 3600)
	for _, text := range []string{
		"2026-05-06T07:08:09Z", "2026-05-06T07:08:09.5Z", "2026-05-06T07:08:09+01:00", "2026-05-06T07:08:09-11:00", "2026-05-06T07:08:09.000000001+05:45", "0000-01-01T00:00:00Z",
	} {
		want, err := time.Parse(time.RFC3339Nano, text)
		if got, ok := Parse(text); err != nil || !ok || !got.Equal(want) || got.String() != want.String() {
			t.Errorf("%q is %v, %v; the library has %v, %v", text, got, ok, want, err)
		}
	}
}

// TestTimeAllocations: no spelling costs memory.
func TestTimeAllocations(t *testing.T) {
	for _, text := range timeSpellings {
		if n := testing.AllocsPerRun(100, func() { Parse(text) }); n > 0 {
			t.Errorf("%q costs %v allocations", text, n)
		}
	}
}

var timeSpellings = []string{
	"2026-05-06T07:08:09Z", "2026-05-06", "2026-05-06 07:08:09", "2026-05-06T07:08:09.123456", "2026-05-06 07:08:09+00:00", "2026-05-06 07:08:09.123+02", "2026-05-06 07:08",
}

// BenchmarkTimes shows that all spellings cost the same, and no more than the library's way with RFC 3339.
func BenchmarkTimes(b *testing.B) {
	b.Run("time.Parse", func(b *testing.B) {
		for b.Loop() {
			if _, err := time.Parse(time.RFC3339Nano, timeSpellings[0]); err != nil {
				b.Fatal(err)
			}
		}
	})
	for _, text := range timeSpellings {
		b.Run(text, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, ok := Parse(text); !ok {
					b.Fatalf("%q is rejected", text)
				}
			}
		})
	}
}

// TestDays compares the count of days with the standard library's.
func TestDays(t *testing.T) {
	for d := time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC); d.Year() < 10_000; d = d.AddDate(0, 0, 13) {
		if got, ok := Parse(d.Format(time.DateOnly)); !ok || got != d {
			t.Fatalf("%s: %v, %t", d.Format(time.DateOnly), got, ok)
		}
	}
}
