package file

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/base/pgtime"
	"github.com/weirflow/weir/internal/base/timetext"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// cellParser converts the CSV values of one column. It belongs to one goroutine.
type cellParser struct {
	numerals
	typ table.Type
	// inferred rejects the values that the type was not inferred from, which a conversion might change.
	inferred bool
	// layouts are the formats of times besides ISO 8601.
	layouts []string
	spelled pgtime.Parser
	// check validates the parts of a nested value. It may be nil.
	check func(v *table.Vector, row int) error
}

func (t *Table) nestedCheck(of table.Type) func(v *table.Vector, row int) error {
	if !t.checkNested {
		return nil
	}
	return jsonrow.CheckNested(of)
}

// set parses a value that is trimmed and not empty.
func (p *cellParser) set(v *table.Vector, row int, s string) error {
	if p.typ.Kind == table.Int64 && (s[0] != '0' || len(s) == 1) {
		if v.Integers[row] = digits(s); v.Integers[row] >= 0 {
			return nil
		}
	}
	var err error
	switch k := p.typ.Kind; {
	case isNumber(k):
		err = p.number(v, row, s)
	case k == table.Date || k == table.Timestamp || k == table.Instant:
		err = p.time(v, row, s)
	case k == table.Bool && p.inferred && cellKind(s, "") != table.Bool:
		err = unlike(s, "true or false", nil)
	case k == table.Array && s[0] == '[':
		err = jsonrow.CastTo(p.typ)(v, row, []byte(s))
	default:
		err = v.SetText(p.typ, row, s)
	}
	if err != nil && (p.inferred || !jsonrow.SetSpelledTime(&p.spelled, v, p.typ.Kind, row, s)) {
		return fmt.Errorf("%w; %s", err, p.advice(s))
	} else if p.check != nil {
		return p.check(v, row)
	}
	return nil
}

func (p *cellParser) number(v *table.Vector, row int, s string) (err error) {
	number, ok := p.plain(s), false
	switch k := p.typ.Kind; {
	case p.inferred && isCode(number):
		return unlike(s, "a number without leading zeros or a plus sign", nil)
	case k == table.Float64:
		if v.Floats[row], ok = parseFloat(number); ok && p.inferred && jsonrow.Rounds(number, v.Floats[row]) {
			return fmt.Errorf("%.40q has more digits than double precision holds", s)
		}
	case k.Store() == table.InIntegers:
		if whole, fraction, found := strings.Cut(number, "."); found && strings.Trim(fraction, "0") == "" {
			number = whole // pandas writes the integers of a column with gaps as 5.0.
		}
		bits := 16 << (k - table.Int16)
		if v.Integers[row], err = strconv.ParseInt(number, 10, bits); err != nil {
			return unlike(s, fmt.Sprintf("an integer of %d bits", bits), err)
		}
		return nil
	case number != "":
		return v.SetText(p.typ, row, number)
	}
	if !ok {
		return unlike(s, "a number", nil)
	}
	return nil
}

const microsPerDay = 24 * int64(time.Hour/time.Microsecond)

func (p *cellParser) time(v *table.Vector, row int, s string) error {
	at, ok := parseAny(p.layouts, s)
	switch {
	case ok:
	case p.inferred:
		if v.Integers[row], ok = jsonrow.ExactTime(p.typ.Kind, s); ok {
			return nil
		}
	default:
		if at, ok = timetext.Parse(s); !ok {
			return v.SetText(p.typ, row, s)
		}
	}
	v.Integers[row] = at.UnixMicro()
	if p.typ.Kind == table.Date {
		day := at.Truncate(24 * time.Hour)
		v.Integers[row], ok = day.UnixMicro()/microsPerDay, ok && (!p.inferred || day.Equal(at))
	}
	if !ok {
		return fmt.Errorf("%q is not a valid %s", operator.Excerpt(s, 40), p.typ)
	}
	return nil
}

func parseAny(layouts []string, s string) (time.Time, bool) {
	for _, layout := range layouts {
		if at, err := time.Parse(layout, s); err == nil {
			return at, true
		}
	}
	return time.Time{}, false
}

// advice returns the remedy for a value that cannot be parsed.
func (p *cellParser) advice(s string) string {
	k, marks := p.typ.Kind, ""
	if isNumber(k) && p.decimal == 0 && numberKind(s) == 0 {
		marks = marksAdvice(s, false, true)
	}
	switch formats := fittingFormats(dateFormats, s); {
	case isNullSpelling(s):
		return fmt.Sprintf("set nullstr = '%s' if it means NULL", s)
	case marks != "":
		return marks
	case len(formats) > 0 && k >= table.Date && k <= table.Instant:
		return formatAdvice(formats)
	case p.inferred:
		return jsonrow.InferredAdvice
	case k >= table.Date && k <= table.Instant:
		return "describe its format with dateformat or timestampformat"
	}
	return "declare the column with another type"
}

func isNullSpelling(s string) bool {
	return len(s) <= 4 && slices.Contains(nullSpellings, strings.ToLower(s))
}
