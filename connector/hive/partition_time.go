package hive

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/table"
)

const (
	timePattern   = "partition.time-extractor.timestamp-pattern"
	timeFormatter = "partition.time-extractor.timestamp-formatter"
)

// timeExtractor derives a time from the values of a partition.
type timeExtractor struct {
	// pattern is a text in which $name stands for the value of a partition column. If it is "", the text is the first value.
	pattern string
	// layout is that of package time, or "" for a SQL timestamp or date.
	layout string
}

// layouts translates the letters of Java's DateTimeFormatter.
var (
	layouts = map[string]string{"yyyy": "2006", "uuuu": "2006", "yy": "06", "MM": "01", "M": "1", "dd": "02", "d": "2", "HH": "15", "H": "15",
		"mm": "04", "m": "4", "ss": "05", "s": "5", "'T'": "T", "-": "-", "/": "/", ":": ":", " ": " ", ".": "."}
	formatterToken = lazyregexp.New(`y+|u+|M+|d+|H+|m+|s+|'T'|(?s:.)`)
)

func timeExtractorOf(r *connector.OptionReader) timeExtractor {
	r.OneOf("partition.time-extractor.kind", "default")
	e := timeExtractor{pattern: r.Option(timePattern)}
	for _, token := range formatterToken.FindAllString(r.Option(timeFormatter), -1) {
		e.layout += layouts[token]
		if layouts[token] == "" {
			r.Fail(timeFormatter, "has %q, but may have only yyyy, MM, dd, HH, mm, ss, 'T', spaces and the characters -/:.", token)
		}
	}
	return e
}

// timeOf returns the time of a partition, in UTC. ok is false if it depends on a value that is NULL.
func (e *timeExtractor) timeOf(keys []metastore.Column, values []string) (_ time.Time, ok bool, _ error) {
	var pairs []string
	longestFirst := slices.SortedFunc(slices.Values(keys), func(a, b metastore.Column) int { return len(b.Name) - len(a.Name) })
	for _, key := range longestFirst { // $day must not match the beginning of $daytime.
		pairs = append(pairs, "$"+key.Name, values[slices.Index(keys, key)])
	}
	text := strings.NewReplacer(pairs...).Replace(cmp.Or(e.pattern, "$"+keys[0].Name))
	if strings.Contains(text, metastore.DefaultPartition) {
		return time.Time{}, false, nil
	}
	at, err := time.Parse(e.layout, text)
	if e.layout == "" {
		at, err = parseTimestamp(text)
	}
	if err != nil {
		return at, false, rejected("its time is %q, which is not a timestamp in the expected format; set '%s', such as '$dt $hr:00:00', or '%s'",
			text, timePattern, timeFormatter)
	}
	return at, true, nil
}

func parseTimestamp(text string) (time.Time, error) {
	v := table.NewVector(table.InIntegers, 1)
	err := v.SetText(table.Instant.Of(), 0, text)
	return time.UnixMicro(v.Integers[0]).UTC(), err
}
