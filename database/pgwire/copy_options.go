package pgwire

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"golang.org/x/text/encoding/charmap"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/table"
)

// copyOptions are the options of a COPY statement.
type copyOptions struct {
	csv, binary              bool
	delimiter, quote, escape byte
	null                     string
	header, matchHeader      bool
	// These have a flag for each column.
	forceQuote, forceNull, forceNotNull []bool
	// encoding is nil for UTF-8.
	encoding *charmap.Charmap
}

// encodings has PostgreSQL's names, in upper case and without punctuation.
var encodings = map[string]*charmap.Charmap{
	"UTF8": nil, "UNICODE": nil, "SQLASCII": nil,
	"LATIN1": charmap.ISO8859_1, "ISO88591": charmap.ISO8859_1, "LATIN2": charmap.ISO8859_2, "ISO88592": charmap.ISO8859_2,
	"LATIN9": charmap.ISO8859_15, "ISO885915": charmap.ISO8859_15, "KOI8R": charmap.KOI8R,
	"WIN1250": charmap.Windows1250, "WIN1251": charmap.Windows1251, "WIN1252": charmap.Windows1252, "WIN1253": charmap.Windows1253,
	"WIN1254": charmap.Windows1254, "WIN1255": charmap.Windows1255, "WIN1256": charmap.Windows1256, "WIN1257": charmap.Windows1257,
}

func badOption(format string, args ...any) *database.Error {
	return database.Errorf("22023", format, args...)
}

// parseCopyOptions checks the options of COPY FROM, if in is set, or of COPY TO.
func parseCopyOptions(given map[string]string, columns []table.Column, in bool) (*copyOptions, error) {
	if err := checkWidth(columns); err != nil {
		return nil, err
	}
	n := len(columns)
	o := &copyOptions{delimiter: '\t', null: `\N`, forceQuote: make([]bool, n), forceNull: make([]bool, n), forceNotNull: make([]bool, n)}
	switch format, ok := given["format"]; strings.ToLower(format) {
	case "csv":
		o.csv = true
		o.delimiter = ','
		o.quote = '"'
		o.null = ""
	case "binary":
		o.binary = true
	case "text":
	default:
		if ok {
			return nil, badOption("COPY format %q not recognised", format).WithHint("use text, csv or binary")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if err := o.set(name, given[name], columns, in); err != nil {
			return nil, err
		}
	}
	if o.escape == 0 {
		o.escape = o.quote
	}
	switch {
	case strings.ContainsAny(o.null, "\r\n"):
		return nil, badOption("COPY null representation cannot use newline or carriage return")
	case !o.csv && strings.IndexByte(`\.abcdefghijklmnopqrstuvwxyz0123456789`, o.delimiter) >= 0:
		return nil, badOption("COPY delimiter cannot be %q", string(o.delimiter))
	case o.csv && o.delimiter == o.quote:
		return nil, badOption("COPY delimiter and quote must be different")
	case strings.IndexByte(o.null, o.delimiter) >= 0:
		return nil, badOption("COPY delimiter must not appear in the NULL specification")
	case o.csv && strings.IndexByte(o.null, o.quote) >= 0:
		return nil, badOption("CSV quote character must not appear in the NULL specification")
	}
	return o, nil
}

func (o *copyOptions) set(name, value string, columns []table.Column, in bool) (err error) {
	upper := strings.ToUpper(name)
	switch name {
	case "delimiter", "null", "header":
		if on, ok := connector.ParseBool(value); o.binary && (name != "header" || on || !ok) {
			return database.Errorf("42601", "cannot specify %s in BINARY mode", upper)
		}
	case "quote", "escape", "force_quote", "force_null", "force_not_null":
		if !o.csv {
			return database.Errorf("0A000", "COPY %s requires CSV mode", upper).WithHint("add FORMAT csv")
		}
	}
	character := func() (byte, error) {
		if len(value) != 1 || value == "\r" || value == "\n" {
			return 0, badOption("COPY %s must be a single one-byte character, and not a line break", name).WithHint(`write a tab as E'\t'`)
		}
		return value[0], nil
	}
	switch name {
	case "format", "freeze": // FREEZE only tunes PostgreSQL's storage.
	case "delimiter":
		o.delimiter, err = character()
	case "quote":
		o.quote, err = character()
	case "escape":
		o.escape, err = character()
	case "null":
		o.null = value
	case "header":
		var ok bool
		if o.matchHeader = in && strings.EqualFold(value, "match"); o.matchHeader {
			o.header = true
		} else if o.header, ok = connector.ParseBool(value); !ok {
			return badOption(`HEADER requires a Boolean value, or "match" in COPY FROM`)
		}
	case "force_quote", "force_null", "force_not_null":
		if in == (name == "force_quote") {
			return database.Errorf("0A000", "COPY %s cannot be used with COPY %s", upper, map[bool]string{true: "FROM", false: "TO"}[in])
		}
		flags := map[string][]bool{"force_quote": o.forceQuote, "force_null": o.forceNull, "force_not_null": o.forceNotNull}[name]
		return flagColumns(flags, upper, value, columns)
	case "encoding":
		var ok bool
		if o.encoding, ok = encodings[strings.NewReplacer("-", "", "_", "", "WINDOWS", "WIN").Replace(strings.ToUpper(value))]; !ok {
			return badOption("COPY encoding %q is not supported", value).
				WithHint("use UTF8, LATIN1, LATIN2, LATIN9, KOI8R or WIN1250 to WIN1257, or convert the file to UTF-8")
		} else if o.binary && o.encoding != nil {
			return database.Errorf("0A000", "binary COPY supports only the encoding UTF8")
		}
	default:
		return database.Errorf("42601", "COPY option %q not recognised", name).
			WithHint("the options are FORMAT, DELIMITER, NULL, HEADER, QUOTE, ESCAPE, FORCE_QUOTE, FORCE_NULL, FORCE_NOT_NULL, ENCODING and FREEZE")
	}
	return err
}

// flagColumns sets the flags of the columns in a list, which is * or a JSON array.
func flagColumns(flags []bool, option, list string, columns []table.Column) error {
	if list == "*" {
		for i := range flags {
			flags[i] = true
		}
		return nil
	}
	var names []string
	if json.Unmarshal([]byte(list), &names) != nil {
		return badOption("the argument of %s must be * or a list of columns in parentheses", option)
	}
	schema := table.Schema{Columns: columns}
	for _, name := range names {
		i := schema.Find(name)
		if i < 0 {
			return database.Errorf("42P10", "%s column %q not referenced by COPY", option, name)
		}
		flags[i] = true
	}
	return nil
}

// formatCodes returns the fields of CopyInResponse and CopyOutResponse.
func (o *copyOptions) formatCodes() (overall byte, columns []uint16) {
	overall = boolByte(o.binary)
	return overall, slices.Repeat([]uint16{uint16(overall)}, len(o.forceQuote))
}
