package function

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// dialectFunctions are those of Flink and DuckDB, and others that were added after the first release. A user-defined
// function may have the same name, and then takes precedence.
var dialectFunctions = []Function{
	{Name: "count_if", Class: Aggregate, MinArgs: 1, MaxArgs: 1, CallName: "count"},
	{Name: "median", Class: Aggregate, MinArgs: 1, MaxArgs: 1, CallName: "percentile_cont"},
	{Name: "corr", Class: Aggregate, MinArgs: 2, MaxArgs: 2, Collects: true},
	{Name: "covar_samp", Class: Aggregate, MinArgs: 2, MaxArgs: 2, Collects: true},
	{Name: "covar_pop", Class: Aggregate, MinArgs: 2, MaxArgs: 2, Collects: true},
	{Name: "map", Typing: Special, CalledOnNull: true},
	{Name: "map_keys", Typing: Special, New: infallible(mapParts)},
	{Name: "map_values", Typing: Special, New: infallible(mapParts)},
	{Name: "str_to_map", Signatures: "text text text → map", Macros: []string{"s: str_to_map(s, ',', '=')"}, New: stringToMap},

	{Name: "timestampdiff", Signatures: "text timestamp timestamp → bigint; text timestamptz timestamptz → bigint",
		Zone: localForMonths, Check: checkSpanUnit, Kernel: wholeUnits},
	{Name: "date_diff", Aliases: "datediff", Signatures: "text timestamp timestamp → bigint; text timestamptz timestamptz → bigint",
		Zone: localForDates, Check: checkSpanUnit, Kernel: crossedBoundaries},
	{Name: "timestampadd", Signatures: "text integer timestamp → timestamp; text integer timestamptz → timestamptz; " +
		"text bigint timestamp → timestamp; text bigint timestamptz → timestamptz",
		Zone: localForMonths, Check: checkSpanUnit, Kernel: addUnits},
	{Name: "json_value", Signatures: "text text → text; jsonb text → text", Result: Nullable, Check: constantPattern, New: jsonValue},
	{Name: "json_query", Signatures: "text text → text; jsonb text → text", Result: Nullable, Check: constantPattern, New: jsonValue},
	{Name: "json_exists", Signatures: "text text → boolean; jsonb text → boolean", Check: constantPattern, New: jsonValue},
	{Name: "parse_url", Signatures: "text text → text; text text text → text", Result: Nullable, Kernel: parseURL},
	{Name: "url_decode", Signatures: "text → text", Result: Nullable, Kernel: decodeURL},
	{Name: "strftime", Typing: Special},
	{Name: "strptime", Typing: Special},
	{Name: "to_number", Signatures: "text text → numeric", Check: constantPattern, New: toNumber},
	{Name: "uuid", Signatures: "→ text", Volatile: true, Kernel: text(func([]*table.Vector, int) string { return uuid.NewString() })},
	{Name: "rand", Signatures: "→ double", Volatile: true, Kernel: func(_ []*table.Vector, to *table.Vector, i int) error {
		to.Floats[i] = rand.Float64()
		return nil
	}},
	ofDouble("log2", math.Log2),

	macro("gen_random_uuid", ": uuid()::uuid"),
	macro("quote_nullable", "x: coalesce(quote_literal(x::text), 'NULL')"),
	macro("ifnull", "a b: coalesce(a, b)"),
	macro("nvl", "a b: coalesce(a, b)"),
	macro("if", "c a b: CASE WHEN c THEN a ELSE b END"),
	macro("truncate", "x: trunc(x)", "x digits: trunc(x, digits)"),
	macro("width_bucket", "x low high n: CASE WHEN (x - low) * sign(high - low) < 0 THEN 0 WHEN (x - high) * sign(high - low) >= 0 AND low <> high "+
		"THEN n + 1 ELSE floor((x * 1.0 - low) * n / (high - low))::int + 1 END"),
	macro("instr", "s part: strpos(s, part)"),
	macro("locate", "part s: strpos(s, part)"),
	macro("regexp", "s pattern: regexp_like(s, pattern)"),
	macro("split", "s delimiter: string_to_array(s, delimiter)"),
	macro("to_base64", `s: replace(encode(convert_to(s, 'UTF8'), 'base64'), E'\n', '')`),
	macro("from_base64", "s: convert_from(decode(s, 'base64'), 'UTF8')"),
	macro("to_timestamp_ltz", "millis: to_timestamp(millis / 1000::float8)", "n digits: to_timestamp(n / power(10::float8, digits))"),
	macro("from_unixtime", "seconds: date_format(to_timestamp(seconds), 'yyyy-MM-dd HH:mm:ss')",
		"seconds pattern: date_format(to_timestamp(seconds), pattern)"),
	macro("unix_timestamp", ": floor(extract(epoch FROM now()))::bigint", "t: floor(extract(epoch FROM t::timestamptz))::bigint",
		"t pattern: floor(extract(epoch FROM to_timestamp(t, pattern)))::bigint"),
	macro("convert_tz", "t source target: date_format(t::timestamp AT TIME ZONE "+javaZone("source")+" AT TIME ZONE "+javaZone("target")+
		", 'yyyy-MM-dd HH:mm:ss')"),
	macro("quarter", "t: extract(quarter FROM t)::bigint"),
	macro("week", "t: extract(week FROM t)::bigint"),
	macro("dayofyear", "t: extract(doy FROM t)::bigint"),
	macro("dayofmonth", "t: extract(day FROM t)::bigint"),
	macro("dayofweek", "t: extract(dow FROM t)::bigint + 1"),
}

// javaZone returns SQL that converts a Java time zone, whose offsets have the opposite sign to those of AT TIME ZONE.
func javaZone(parameter string) string {
	return fmt.Sprintf("(CASE WHEN %s ~ '^(GMT|UTC)?[+-]' THEN translate(%[1]s, '+-GMTUC', '-+') ELSE %[1]s END)", parameter)
}

func macro(name string, forms ...string) Function {
	return Function{Name: name, Typing: Special, Macros: forms}
}

// Overridable reports whether a user-defined function may take the name of a built-in function.
func Overridable(name string) bool {
	f := Named(name)
	return f == nil || slices.ContainsFunc(dialectFunctions, func(d Function) bool { return d.Name == f.Name })
}

// spanUnits are the units of timestampdiff, timestampadd and date_diff.
var spanUnits = map[string]table.Span{
	"year": {Months: 12}, "quarter": {Months: 3}, "month": {Months: 1}, "week": {Micros: 7 * day}, "day": {Micros: day},
	"hour": {Micros: 3600e6}, "minute": {Micros: 60e6}, "second": {Micros: 1e6}, "millisecond": {Micros: 1e3}, "microsecond": {Micros: 1},
}

// SpanUnit returns the length of a unit of timestampdiff, or the zero value.
func SpanUnit(name string) table.Span {
	return spanUnits[strings.TrimSuffix(strings.ToLower(name), "s")]
}

func checkSpanUnit(e *Call) error {
	if unit := e.Args[0]; unit.Value == nil || SpanUnit(unit.Value.Texts[0]) == (table.Span{}) {
		return parse.Errorf(unit.Place, "", "the first argument of %s must be a unit", e.Name).
			Instead("use one of %s", strings.Join(slices.Sorted(maps.Keys(spanUnits)), ", "))
	}
	return nil
}

func monthNumber(micros int64) int64 {
	year, month, _ := time.UnixMicro(micros).UTC().Date()
	return 12*int64(year) + int64(month) - 1
}

// wholeUnits returns the number of complete units between two times, as Flink's TIMESTAMPDIFF does.
func wholeUnits(a []*table.Vector, to *table.Vector, i int) error {
	unit := SpanUnit(a[0].Texts[i])
	from := a[1].Integers[i]
	until := a[2].Integers[i]
	sign := int64(1)
	if unit.Months == 0 {
		to.Integers[i] = (until - from) / unit.Micros
		return nil
	}
	if until < from {
		from, until, sign = until, from, -1
	}
	months := monthNumber(until) - monthNumber(from)
	if end, _ := (table.Span{Months: int32(months)}).Add(from); end > until { // It is in the month of until, and so in range.
		months--
	}
	to.Integers[i] = sign * months / int64(unit.Months)
	return nil
}

// crossedBoundaries returns the number of unit boundaries between two times, as DuckDB's date_diff does. Like DuckDB, it
// counts weeks as seven days.
func crossedBoundaries(a []*table.Vector, to *table.Vector, i int) error {
	unit := SpanUnit(a[0].Texts[i])
	from := a[1].Integers[i]
	until := a[2].Integers[i]
	if size := int64(unit.Months); size > 0 {
		to.Integers[i] = FloorDiv(monthNumber(until), size) - FloorDiv(monthNumber(from), size)
		return nil
	}
	size := min(unit.Micros, day)
	to.Integers[i] = (FloorDiv(until, size) - FloorDiv(from, size)) / (unit.Micros / size)
	return nil
}

func addUnits(a []*table.Vector, to *table.Vector, i int) error {
	unit := SpanUnit(a[0].Texts[i])
	n := a[1].Integers[i]
	at, ok := table.Span{Months: unit.Months * int32(n), Micros: unit.Micros * n}.Add(a[2].Integers[i])
	to.Integers[i] = at
	if !ok || math.Abs(float64(unit.Order())*float64(n)) > 1<<62 {
		return OutOfRange(table.Timestamp)
	}
	return nil
}

// pathStep matches .key, ."key", .'key', ["key"], ['key'] or [index].
var pathStep = lazyregexp.New(`^(?:\.([^.\[*"'][^.\[*]*)|\.` + quotedKey + `|\.?\[\s*` + quotedKey + `\s*\]|\[(\d{1,9})\])`)

const quotedKey = `("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')`

// unquoteKey returns the content of a quoted key of a JSON path, which has the escapes of a JSON string, and \'.
func unquoteKey(quoted string) (key string, ok bool) {
	escaped := strings.NewReplacer(`\\`, `\\`, `\"`, `\"`, `\'`, `'`, `"`, `\"`).Replace(quoted[1 : len(quoted)-1])
	if json.Unmarshal([]byte(`"`+escaped+`"`), &key) == nil {
		return key, true
	}
	return quoted[1 : len(quoted)-1], quoted[0] == '\'' // In single quotes, a backslash may also stand for itself.
}

// jsonValue implements JSON_VALUE: the scalar at a path as a string, or NULL if there is none or the JSON is invalid. It also
// implements JSON_QUERY, which returns an object or an array, and JSON_EXISTS.
func jsonValue(e *Call) (Kernel, error) {
	written := e.Args[1].Value.Texts[0]
	path, ok := strings.CutPrefix(strings.TrimPrefix(strings.TrimPrefix(written, "lax "), "strict "), "$")
	var steps []func(value []byte) []byte
	for m := pathStep.FindStringSubmatch(path); m != nil && ok; m = pathStep.FindStringSubmatch(path) {
		key := m[1]
		if quoted := m[2] + m[3]; quoted != "" {
			key, ok = unquoteKey(quoted)
		}
		path, steps = path[len(m[0]):], append(steps, jsonStep(key, m[4]))
	}
	if !ok || path != "" {
		return nil, parse.Errorf(e.Args[1].Place, written, "is not a supported JSON path").Instead("use keys and indexes, as in $.items[0].name or $.\"first name\"")
	}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		value := bytesOf(strings.TrimSpace(a[0].Texts[i]))
		for _, step := range steps {
			value = step(value)
		}
		switch s, isString := jsonvalue.TextOf(value); {
		case e.Name == "json_exists":
			to.Bools[i] = json.Valid(value)
		case e.Name == "json_query":
			to.Texts[i] = string(value)
			if !json.Valid(value) || value[0] != '{' && value[0] != '[' {
				setNull(to, i)
			}
		case isString:
			to.Texts[i] = s
		case len(value) == 0 || strings.IndexByte("n{[", value[0]) >= 0 || !json.Valid(value):
			setNull(to, i)
		default:
			to.Texts[i] = string(value)
		}
		return nil
	}, nil
}

// jsonStep returns a function that selects an index or, if that is empty, a key.
func jsonStep(key, index string) func(value []byte) []byte {
	members := jsonvalue.MembersOf(key)
	found := make([][]byte, 1)
	want, _ := strconv.Atoi(index) // The pattern has checked it.
	return func(value []byte) []byte {
		at := 0
		element := func(e []byte) {
			at++
			if at == want+1 {
				found[0] = e
			}
		}
		found[0] = nil
		if index == "" && members.Find(value, found) || index != "" && jsonvalue.EachElement(value, element) {
			return found[0]
		}
		return nil
	}
}
