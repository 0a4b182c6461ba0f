package function

import (
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/base/pgtime"
	"github.com/weirflow/weir/table"
)

// FindZone returns the time zone with a name, as AT TIME ZONE does.
func FindZone(name string) (*time.Location, error) { return zones{}.find(name) }

// FormatInZone formats an instant as PostgreSQL does in a session with that time zone.
func FormatInZone(l *time.Location, at int64) string {
	text := time.UnixMicro(at).In(l).Format("2006-01-02 15:04:05.999999-07:00:00")
	return strings.TrimSuffix(strings.TrimSuffix(text, ":00"), ":00")
}

// FormatLocalTime formats the instant at which the clocks of a zone show a time.
func FormatLocalTime(l *time.Location, clock int64) string {
	return FormatInZone(l, pgtime.ToInstant(l, clock))
}

// ArrayWithOffsets returns a valid array of timestamptz in which the local times of a zone have an offset.
func ArrayWithOffsets(l *time.Location, array string) string {
	text, _ := elementsInZone(l, array, table.Text.Of(), table.Instant.Of()) // The array is valid.
	return text
}

// HasZone reports whether the text of a valid timestamptz fixes an instant by itself.
func HasZone(text string) bool {
	text = strings.TrimSpace(text)
	_, clock, _ := strings.Cut(text, ":")
	return strings.ContainsAny(clock, "+-") || strings.TrimRight(text, "0123456789.") == text
}

// castInZone casts between text and timestamptz in the time zone of its second argument. With try, an invalid text is NULL.
func castInZone(try bool) func(*Call) (Kernel, error) {
	return func(e *Call) (Kernel, error) {
		if e.DataType.Kind == table.Array || e.Args[0].Type().Kind == table.Array {
			return castArrayInZone(e, try), nil
		}
		known := zones{}
		return func(a []*table.Vector, to *table.Vector, i int) error {
			l, err := known.find(a[1].Texts[i])
			if err != nil {
				return err
			} else if e.DataType.Kind == table.Text {
				to.Texts[i] = FormatInZone(l, a[0].Integers[i])
				return nil
			}
			switch err := to.SetText(e.DataType, i, a[0].Texts[i]); {
			case err != nil && try:
				setNull(to, i)
			case err != nil:
				return err
			case !HasZone(a[0].Texts[i]):
				to.Integers[i] = pgtime.ToInstant(l, to.Integers[i])
			}
			return nil
		}, nil
	}
}

// PatternHasZone reports whether a pattern of to_timestamp has a field for the time zone.
func PatternHasZone(pattern string) bool {
	return slices.ContainsFunc(parseInputFormat(pattern), func(f formatElement) bool { return f.word == "OF" || strings.HasPrefix(f.word, "TZ") })
}
