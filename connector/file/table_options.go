package file

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// tableOptions are the options of a table over files, for reading and for writing.
type tableOptions struct {
	settings
	path, format string
	// given maps the options that are set to the names by which they were set.
	given map[string]string
	// declared are the columns that the user has declared, or nil.
	declared []table.Column

	header      *bool // nil: detected
	skipEmpty   bool
	allText     bool
	dateLayout  string // in the notation of package time
	timeLayout  string
	epochUnit   string
	sheet       string
	sampleSize  int // records; -1 means all
	unionByName bool
	filename    bool
	hive        *bool // nil: only the directories below the path

	partitionBy    []string
	compression    Codec
	exists         Existing
	escapeFormulas bool
}

// use says what an option applies to.
type use uint8

const (
	reading use = 1 << iota
	writing
	// readOnly marks an option that describes a form which is never written, so that written files could not be read back.
	readOnly
	// mayBeEmpty marks an option for which the empty string is a value.
	mayBeEmpty
)

// tableOption describes an option. Its first name is DuckDB's where that has the option, and the others are aliases.
type tableOption struct {
	names   string
	formats string // empty means all
	use     use
	set     optionSetter
}

// optionSetter parses the option that was given by a name.
type optionSetter func(r *connector.OptionReader, name string)

func (o *tableOptions) all() []tableOption {
	const both, cells = reading | writing, "csv xlsx"
	return []tableOption{
		{"path", "", both | mayBeEmpty, verbatim(&o.path)},
		{"format", "", both, oneOf(&o.format, map[string]string{"csv": "csv", "json": "json", "parquet": "parquet", "orc": "orc",
			"avro": "avro", "xlsx": "xlsx"})},
		{"recursive", "", reading, flag(&o.recursive)},
		{"union_by_name", "", reading, flag(&o.unionByName)},
		{"filename", "", reading, flag(&o.filename)},
		{"hive_partitioning", "", reading, optionalFlag(&o.hive)},
		{"ignore_changed", "", reading, flag(&o.ignoreChanged)},
		{"max_files", "", reading, atLeast(&o.maxFiles, 1)},
		{"split_size", "", reading, bytesAtLeast(&o.splitSize, 1024)},
		{"sample_size", "csv json xlsx", reading, o.setSampleSize},
		{"max_line_size maximum_object_size", "csv json xlsx", reading, bytesAtLeast(&o.maxRecord, 1)},
		{"encoding", "csv json", reading | readOnly | mayBeEmpty, o.setEncoding},
		{"known_fields_only", "json", reading, flag(&o.strict)},
		{"json.timestamp-unit", "json", reading, func(r *connector.OptionReader, name string) { o.epochUnit = r.OneOf(name, jsonrow.TimestampUnits...) }},
		{"sheet", "xlsx", both | mayBeEmpty, verbatim(&o.sheet)},
		{"header", cells, both, optionalFlag(&o.header)},
		{"skip", cells, reading | readOnly, atLeast(&o.skipRows, 0)},
		{"skip_empty_rows", "csv", reading, flag(&o.skipEmpty)},
		{"all_varchar", cells, reading, flag(&o.allText)},
		{"nullstr null csv.null-literal", cells, both | mayBeEmpty, o.setNulls},
		{"decimal_separator", cells, reading | readOnly, oneOf(&o.decimal, map[string]byte{",": ',', ".": '.'})},
		{"dateformat", cells, reading | readOnly, timeFormat(&o.dateLayout)},
		{"timestampformat", cells, reading | readOnly, timeFormat(&o.timeLayout)},
		{"delim delimiter sep csv.field-delimiter", "csv", both, character(&o.comma)},
		{"comment", "csv", reading | readOnly, character(&o.comment)},
		{"escape csv.escape-character", "csv", reading | readOnly, character(&o.escape)},
		{"quote csv.quote-character", "csv", reading | readOnly | mayBeEmpty, oneOf(&o.noQuotes, map[string]bool{"": true, `"`: false})},
		{"null_padding", "csv", reading, flag(&o.padding)},
		{"trim", "csv", reading, flag(&o.trim)},
		{"single_line", "csv", reading, flag(&o.singleLine)},
		{"partition_by partition-by", "", writing | mayBeEmpty, func(r *connector.OptionReader, name string) { o.partitionBy = r.List(name) }},
		{"compression", "csv json parquet avro", writing, oneOf(&o.compression, map[string]Codec{"gzip": Gzip, "zstd": Zstd})},
		{"if_exists", "", writing, oneOf(&o.exists, map[string]Existing{"append": Append, "replace": Replace, "fail": Refuse})},
		{"escape_formulas", "csv", writing, flag(&o.escapeFormulas)},
	}
}

// CheckDefinition validates the options of a table over files, without reading any.
func CheckDefinition(d *connector.Definition) error {
	o, err := optionsOf(d)
	if err != nil || o.format == "" {
		return err
	}
	return o.checkFormat()
}

func optionsOf(d *connector.Definition) (*tableOptions, error) {
	o := &tableOptions{settings: settings{csvSettings: csvSettings{sql: true}}, given: map[string]string{}}
	all, values := o.all(), d.Options("")
	r := d.Reader()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		i := slices.IndexFunc(all, func(known tableOption) bool { return slices.Contains(strings.Fields(known.names), name) })
		if i < 0 {
			var names []string
			for _, known := range all {
				names = append(names, known.name())
			}
			return nil, invalidOption(name, "is not an option of the connector file; the options are %s", strings.Join(names, ", "))
		}
		if other := o.given[all[i].name()]; other != "" {
			return nil, invalidOption(name, "is another name for %s; remove one of them", other)
		}
		o.given[all[i].name()] = name
		if values[name] == "" && all[i].use&mayBeEmpty == 0 {
			return nil, invalidOption(name, "is empty; set a value, or remove the option")
		}
		all[i].set(r, name)
	}
	if o.escape == '"' { // Doubled quotes are always supported.
		o.escape = 0
	}
	r.Need("path")
	if err := r.Err(); err != nil {
		return nil, err
	}
	return o, o.validate()
}

func (t tableOption) name() string { return strings.Fields(t.names)[0] }

// checkFormat rejects the options that do not apply to the format.
func (o *tableOptions) checkFormat() error {
	for _, known := range o.all() {
		if name := o.given[known.name()]; name != "" && known.formats != "" && !slices.Contains(strings.Fields(known.formats), o.format) {
			return invalidOption(name, "does not apply to the format %s; remove it", o.format)
		}
	}
	return nil
}

// reject returns an error for the first given option whose use is wrong.
func (o *tableOptions) reject(wrong func(use) bool, reason string) error {
	for _, known := range o.all() {
		if name := o.given[known.name()]; name != "" && wrong(known.use) {
			return invalidOption(name, "%s", reason)
		}
	}
	return nil
}

func invalidOption(name, format string, args ...any) error {
	return &connector.OptionError{Option: name, Reason: fmt.Sprintf(format, args...)}
}

func verbatim(to *string) optionSetter {
	return func(r *connector.OptionReader, name string) { *to = r.Option(name) }
}

func oneOf[T any](to *T, values map[string]T) optionSetter {
	return func(r *connector.OptionReader, name string) {
		*to = values[r.OneOf(name, slices.Sorted(maps.Keys(values))...)]
	}
}

func flag(to *bool) optionSetter {
	return func(r *connector.OptionReader, name string) { *to = r.Bool(name, false) }
}

func optionalFlag(to **bool) optionSetter {
	return func(r *connector.OptionReader, name string) { *to = new(r.Bool(name, false)) }
}

func atLeast(to *int, least int64) optionSetter {
	return func(r *connector.OptionReader, name string) { *to = int(r.Int(name, 0, least, math.MaxInt)) }
}

func bytesAtLeast[T int | int64](to *T, least int64) optionSetter {
	return func(r *connector.OptionReader, name string) { *to = T(r.Size(name, 0, least, math.MaxInt)) }
}

func character(to *byte) optionSetter {
	return func(r *connector.OptionReader, name string) {
		switch v := r.Option(name); {
		case v == `\t`:
			*to = '\t'
		case len(v) == 1:
			*to = v[0]
		default:
			r.Invalid(name, `one ASCII character, or '\t' for a tab`)
		}
	}
}

func (o *tableOptions) setSampleSize(r *connector.OptionReader, name string) {
	o.sampleSize = int(r.Definition.Reader().Int(name, 0, -1, math.MaxInt)) // A reader of its own, because the range has a gap.
	if o.sampleSize == 0 {
		r.Invalid(name, "a number of records, or -1 for all")
	}
}

func (o *tableOptions) setEncoding(r *connector.OptionReader, name string) {
	o.encoding = r.Option(name)
	if _, err := charsetOf(o.encoding); err != nil {
		r.Invalid(name, "an encoding such as windows-1252, macintosh, windows-1251, shift_jis, gbk or utf-16le")
	}
}

// setNulls takes the strings of a JSON array, or else the value itself, which may have commas and spaces.
func (o *tableOptions) setNulls(r *connector.OptionReader, name string) {
	if v := r.Option(name); !strings.HasPrefix(v, "[") || json.Unmarshal([]byte(v), &o.nulls) != nil {
		o.nulls = []string{v}
	}
}
