package file

import (
	"strings"
	"time"

	"github.com/weirflow/weir/table"

	"github.com/weirflow/weir/connector"
)

// directives maps those of strptime to the notation of package time.
var directives = map[byte]string{
	'Y': "2006", 'y': "06", 'm': "1", 'd': "2", 'H': "15", 'I': "3", 'M': "04", 'S': "05", 'f': "999999", 'p': "PM",
	'b': "Jan", 'B': "January", 'a': "Mon", 'A': "Monday", 'z': "Z0700", '%': "%",
}

// layoutOf translates a format of strptime. It returns "" if it cannot.
func layoutOf(format string) string {
	var layout strings.Builder
	for i := 0; i < len(format); i++ {
		if c := format[i]; c != '%' {
			if c-'0' <= 9 || (c|0x20)-'a' < 26 && c != 'T' && c != 'Z' { // Package time has no way to quote them.
				return ""
			}
			layout.WriteByte(c)
			continue
		}
		i++
		if i == len(format) || directives[format[i]] == "" {
			return ""
		}
		// Without a separator, the number needs both digits. A layout also gives _2 another meaning.
		adjacent := i > 2 && (format[i-3] == '%' || format[i-2] == '_') || i+1 < len(format) && format[i+1] == '%'
		if adjacent && strings.IndexByte("mdI", format[i]) >= 0 {
			layout.WriteByte('0')
		}
		layout.WriteString(directives[format[i]])
	}
	return layout.String()
}

func timeFormat(to *string) optionSetter {
	return func(r *connector.OptionReader, name string) {
		*to = layoutOf(r.Option(name))
		if !strings.Contains(*to, "06") {
			r.Invalid(name, "a format with a year, such as '%d/%m/%Y', of punctuation and %Y %y %m %d %H %I %M %S %f %p %b %B %a %A %z")
		}
	}
}

// withClocks returns the layout of a date, alone and with each usual form of a time of day.
func withClocks(date string) []string {
	return []string{date, date + " 15:04:05", date + " 15:04", date + " 3:04:05 PM", date + " 3:04 PM"}
}

// dateFormat is a spelling of dates that is detected.
type dateFormat struct {
	format  string
	layouts []string
}

// dateFormats has the spellings other than ISO 8601. Those with two digits of the year are only ever suggested.
var dateFormats = func() (all []dateFormat) {
	for _, f := range []string{"%d/%m/%Y", "%m/%d/%Y", "%d.%m.%Y", "%d-%m-%Y", "%m-%d-%Y", "%Y/%m/%d", "%d-%b-%Y", "%d %b %Y", "%d %B %Y",
		"%b %d, %Y", "%B %d, %Y", "%d/%m/%y", "%m/%d/%y", "%d.%m.%y", "%d-%b-%y"} {
		all = append(all, dateFormat{f, withClocks(layoutOf(f))})
	}
	return all
}()

// fittingFormats returns the formats in which s is a date or a timestamp.
func fittingFormats(formats []dateFormat, s string) (fitting []dateFormat) {
	for _, f := range formats {
		if _, ok := parseAny(f.layouts, s); ok {
			fitting = append(fitting, f)
		}
	}
	return fitting
}

// unambiguous returns the layouts of the formats if they all read a value as the same date, and otherwise nil.
func unambiguous(formats []dateFormat) (layouts []string) {
	for _, f := range formats {
		if !strings.Contains(f.format, "%Y") || !strings.EqualFold(f.format, formats[0].format) { // May fits %b and %B.
			return nil
		}
		layouts = append(layouts, f.layouts...)
	}
	return layouts
}

func formatAdvice(formats []dateFormat) string {
	options := make([]string, len(formats))
	for i, f := range formats {
		options[i] = "dateformat = '" + f.format + "'"
	}
	return "set " + strings.Join(options, " or ")
}

// layouts returns those of the options dateformat and timestampformat.
func (o *tableOptions) layouts() (all []string) {
	if o.dateLayout != "" {
		all = withClocks(o.dateLayout)
	}
	if o.timeLayout != "" {
		all = append(all, o.timeLayout)
	}
	return all
}

// layoutKind returns the type of a value in one of the layouts, or 0.
func layoutKind(layouts []string, s string) table.Kind {
	for _, layout := range layouts {
		switch _, err := time.Parse(layout, s); {
		case err != nil:
		case strings.Contains(layout, "Z07"):
			return table.Instant
		case strings.Contains(layout, "15"), strings.Contains(layout, "3"):
			return table.Timestamp
		default:
			return table.Date
		}
	}
	return 0
}
