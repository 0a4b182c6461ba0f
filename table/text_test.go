package table

import "testing"

// TestText reads texts, and writes them as PostgreSQL does.
func TestText(t *testing.T) {
	for _, c := range []struct {
		kind       Kind
		text, want string
	}{
		{Bool, "yes", "true"}, {Int32, " 12 ", "12"}, {Float64, "1e20", "1e+20"}, {Float64, "0.1", "0.1"}, {Float64, "1e14", "100000000000000"}, {Float64, "1e15", "1e+15"},
		{Float64, "0.00001", "1e-05"}, {Float64, "-inf", "-Infinity"}, {Float32, "0.1", "0.1"}, {Float32, "16777216", "1.6777216e+07"}, {Decimal, "1.50", "1.50"},
		{Bytes, `\xff00`, `\xff00`}, {Bytes, "ab", `\x6162`}, {UUID, "{A0EEBC99-9c0b-4ef8-bb6d-6bb9bd380a11}", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
		{Date, "2026-12-23", "2026-12-23"}, {Date, "1969-12-31", "1969-12-31"}, {Date, "1960-02-29 23:59", "1960-02-29"}, {TimeOfDay, "10:20:30.5", "10:20:30.5"},
		{Timestamp, "2026-12-23T10:20", "2026-12-23 10:20:00"}, {Timestamp, "2026-12-23 10:20:30.123456+05", "2026-12-23 10:20:30.123456"},
		{Instant, "2026-12-23 10:20:30+05:30", "2026-12-23 04:50:30+00"}, {Instant, "2026-12-23 10:20:30-08", "2026-12-23 18:20:30+00"}, {Instant, "2026-12-23T10:20:30Z", "2026-12-23 10:20:30+00"},
		{Interval, "1 year 2 mons 3 days 04:05:06.7", "1 year 2 mons 3 days 04:05:06.7"}, {Interval, "1.5 hours", "01:30:00"}, {Interval, "0", "00:00:00"}, {Interval, "-1 day 2h", "-1 days +02:00:00"},
		{Interval, "100000000:00:00.000001", "100000000:00:00.000001"},
		{Interval, "1.5 months", "1 mon 15 days"}, {Interval, "90 min", "01:30:00"}, {JSON, `{"a": 1}`, `{"a": 1}`},
	} {
		v := NewVector(c.kind.Store(), 1)
		if err := v.SetText(c.kind.Of(), 0, c.text); err != nil || v.Text(c.kind.Of(), 0) != c.want {
			t.Errorf("%s %q is %q, error %v, want %q", c.kind, c.text, v.Text(c.kind.Of(), 0), err, c.want)
		}
	}
	for _, c := range []struct {
		kind Kind
		text string
	}{{Bool, "maybe"}, {Int16, "40000"}, {Int64, "1.5"}, {Float64, "x"}, {Date, "2026-02-30"}, {Date, "2026-02/3"}, {Timestamp, "2026-12-23 25:00"}, {Timestamp, "2026-12-23x"}, {TimeOfDay, "10"},
		{Interval, "1 fortnight"}, {Interval, ""}, {UUID, "12"}, {JSON, "{"}, {Bytes, `\xf`}, {Instant, "2026-12-23 10:00+99:00"}} {
		v := NewVector(c.kind.Store(), 1)
		if err := v.SetText(c.kind.Of(), 0, c.text); err == nil {
			t.Errorf("%s %q is %q", c.kind, c.text, v.Text(c.kind.Of(), 0))
		}
	}
}

func TestSpanAdd(t *testing.T) {
	at := NewVector(InIntegers, 1)
	for _, c := range [][3]string{
		{"2026-01-31 10:00:00", "1 month", "2026-02-28 10:00:00"}, {"2024-02-29 00:00:00", "1 year", "2025-02-28 00:00:00"}, {"2026-12-23 10:00:00", "-2 days 1 hour", "2026-12-21 11:00:00"},
		{"1969-12-31 23:59:59.5", "-1 month 1 second", "1969-12-01 00:00:00.5"}, {"2026-03-31 00:00:00", "-1 month", "2026-02-28 00:00:00"},
	} {
		span, _ := ParseSpan(c[1], "")
		if err := at.SetText(Timestamp.Of(), 0, c[0]); err != nil {
			t.Fatal(err)
		}
		at.Integers[0], _ = span.Add(at.Integers[0])
		if got := at.Text(Timestamp.Of(), 0); got != c[2] {
			t.Errorf("%s + %s = %s, want %s", c[0], c[1], got, c[2])
		}
	}
}
