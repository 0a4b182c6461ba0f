package file

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/base/timetext"
	"github.com/weirflow/weir/internal/format/csv"
	"github.com/weirflow/weir/operator"
)

// advice says what to do about a value that the field f does not take. "" is nothing that is known.
func (c *values) advice(f *field, v string) string {
	v = csv.TrimBlanks(v)
	null := slices.Contains(nullSpellings, strings.ToLower(v))
	switch {
	case (v == "" || c.null(v)) && !f.pointer:
		return "make the field a pointer if the value may be missing"
	case null && f.pointer:
		return fmt.Sprintf("set NullValues(%q) if it means null", v)
	case null:
		return fmt.Sprintf("set NullValues(%q) and make the field a pointer if it means null", v)
	case f.typ == timeType && f.layout() == "":
		return layoutAdvice(f.name, v)
	case f.typ == timeType || f.typ.Kind() == reflect.Bool || c.decimal != 0:
		return ""
	}
	return marksAdvice(v, f.typ.Kind() != reflect.Float64 && f.typ.Kind() != reflect.Float32, false)
}

// nullSpellings are those by which programs say that there is no value, in small letters.
var nullSpellings = []string{"null", `\n`, "na", "n/a", "#n/a", "<na>", "nil", "none", "nat", "-", "?"}

// timeLayouts are the spellings of times that are not read without being told: nobody knows whether 01/02/2026 is in January.
var timeLayouts = []string{
	"02.01.2006", "2.1.2006", "01/02/2006", "02/01/2006", "1/2/2006", "2/1/2006", "02-01-2006", "2006/01/02", "20060102", "02-Jan-2006", "2 Jan 2006", "Jan 2, 2006",
	"02.01.06", "01/02/06", "02/01/06", "1/2/06", "02-Jan-06", "20060102T150405Z0700", "20060102T150405", time.RFC1123, time.RFC1123Z, time.ANSIC, time.UnixDate,
	"02/Jan/2006:15:04:05 -0700",
}

// layoutAdvice names the layouts by which v is a time.
func layoutAdvice(column, v string) string {
	if _, err := strconv.ParseFloat(v, 64); err == nil && len(v) != len("20060102") {
		return "it is a number, perhaps a spreadsheet's days since 1899-12-30 (format the cells as dates) or seconds since 1970: read it into a numeric field and convert that to a time"
	}
	var fit []string
	for _, l := range timeLayouts {
		for _, clock := range []string{"", " 15:04", " 15:04:05", " 3:04 PM", " 3:04:05 PM"} {
			if _, err := time.Parse(l+clock, v); err == nil {
				fit = append(fit, l+clock)
			}
		}
	}
	// Those with one digit fit what has two, too.
	fit = slices.DeleteFunc(fit, func(l string) bool {
		long := strings.NewReplacer("1/2/", "01/02/", "2/1/", "02/01/", "2.1.", "02.01.").Replace(l)
		return long != l && slices.Contains(fit, long)
	})
	if len(fit) == 0 {
		return fmt.Sprintf("specify the format in the field's tag as a layout of Go's time package, such as `csv:\"%s,layout=02.01.2006 15:04\"`", column)
	}
	for i, l := range fit {
		fit[i] = fmt.Sprintf("`csv:\"%s,layout=%s\"`", column, l)
	}
	return "specify the format in the field's tag: " + strings.Join(fit[:min(len(fit), 2)], " or ")
}

// parseTime reads a time of the layout in a tag, or without one.
func parseTime(layout, v string) (time.Time, error) {
	if layout != "" {
		t, err := time.Parse(layout, csv.TrimBlanks(v))
		if err != nil {
			return time.Time{}, fmt.Errorf("%q is not a time of the form %q", operator.Excerpt(v, 40), layout)
		}
		return t, nil
	}
	t, ok := timetext.Parse(v)
	if !ok {
		return time.Time{}, fmt.Errorf("%q is not a time like 2006-01-02 15:04:05 or 2006-01-02T15:04:05Z", operator.Excerpt(v, 40))
	}
	return t, nil
}
