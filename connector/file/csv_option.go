package file

import (
	"fmt"
)

// csvSettings are the options of [CSV] alone.
type csvSettings struct {
	columns    []string // nil means that the file has a header
	comma      byte     // 0: it is found out
	singleLine bool     // no field holds a newline
	skipRows   int      // lines above the header
	comment    byte     // begins lines that are passed over; 0: none does
	noQuotes   bool     // quotes are text
	escape     byte     // takes the next byte as text; 0: none does
	padding    bool     // short rows lack their last values
	trim       bool     // blanks around texts are left out
	nulls      []string // stand for no value
	decimal    byte     // 0: a point, and nothing between thousands

	// sql makes messages name table options instead of Go options.
	sql bool
}

// term returns the wording of an option for the interface by which the source was defined.
func term(sql bool, inGo, inSQL string) string {
	if sql {
		return inSQL
	}
	return inGo
}

func (s *csvSettings) maxRecordName() string { return term(s.sql, "MaxRecord", "max_line_size") }

func (s *csvSettings) quotesAdvice() string {
	return "set " + term(s.sql, "NoQuotes", "quote = ''") + " if quotes in this file are literal characters"
}

// decimalOption returns the option that sets the decimal separator.
func decimalOption(sql bool, mark byte) string {
	return fmt.Sprintf(term(sql, "Decimal(%q)", "decimal_separator = %q"), mark)
}

// encodingOption returns the option that sets an encoding.
func encodingOption(sql bool, name string) string {
	return term(sql, fmt.Sprintf("file.Encoding(%q)", name), "encoding = '"+name+"'")
}

// ignoreChangedOption names the option for both interfaces, where the settings are not known.
const ignoreChangedOption = "file.IgnoreChanged() (in SQL, ignore_changed = true)"

func (s *csvSettings) validate() error {
	switch {
	case s.comma == '"' || s.comma == '\n' || s.comma == '\r':
		return fmt.Errorf("file: %s is %q, which is a line ending or the quote character and cannot be the delimiter",
			term(s.sql, "Comma", "delim"), s.comma)
	case s.skipRows < 0:
		return fmt.Errorf("file: SkipRows is %d; it must not be negative", s.skipRows)
	case s.escape != 0 && (s.escape == '"' || s.escape == s.comma || s.escape <= ' '):
		return fmt.Errorf("file: %s is %q, which already has a special meaning; doubled quotes inside quoted fields are supported without this option",
			term(s.sql, "Escape", "escape"), s.escape)
	case s.comment != 0 && (s.comment == '"' || s.comment == s.comma || s.comment <= ' '):
		return fmt.Errorf("file: %s is %q, but data rows may begin with that character", term(s.sql, "Comment", "comment"), s.comment)
	case s.decimal != 0 && s.decimal != '.' && s.decimal != ',':
		return fmt.Errorf("file: Decimal is %q; it must be ',' or '.'", s.decimal)
	case s.decimal != 0 && s.decimal == s.comma && s.noQuotes:
		return fmt.Errorf("file: %s are the same character, which is ambiguous with %s",
			term(s.sql, "Decimal and Comma", "decimal_separator and delim"), term(s.sql, "NoQuotes", "quote = ''"))
	}
	return nil
}

// CSVOnlyOption is an option that applies only to [CSV].
type CSVOnlyOption func(*settings)

func (o CSVOnlyOption) csv(s *settings) { o(s) }

// Columns names the columns, in order, of files that have no header row. The name "" skips a column. Together with
// [SkipRows](1), the names replace an existing header row.
func Columns(names ...string) CSVOnlyOption {
	return func(s *settings) { s.columns = append([]string{}, names...) }
}

// SingleLine declares that no quoted field contains a newline, so that large files can be read as several splits. A
// record that does contain one is a bad record.
func SingleLine() CSVOnlyOption { return func(s *settings) { s.singleLine = true } }

// SkipRows skips the first n lines of each file, whatever they contain. It is not needed for title lines above a header
// row whose names match the fields: those are detected automatically.
func SkipRows(n int) CSVOnlyOption { return func(s *settings) { s.skipRows = n } }

// Comment skips lines that begin with c, such as '#'.
func Comment(c byte) CSVOnlyOption { return func(s *settings) { s.comment = c } }

// NoQuotes treats quotes as literal characters, for files whose writer never quotes. Many tab-delimited files are of
// this kind, including those of mysql, psql, IMDb and Wikipedia. With this option large files are read as several
// splits.
func NoQuotes() CSVOnlyOption { return func(s *settings) { s.noQuotes = true } }

// Escape sets the character, usually a backslash, that escapes quotes inside quoted fields, as Spark and MySQL write
// them: "5\" pipe". It also escapes the delimiter, a line ending and itself. Before any other character it is literal.
// An unquoted field \N is null.
//
// With [NoQuotes] this is the text format of PostgreSQL's COPY and MySQL's SELECT INTO OUTFILE, in which \t is a tab
// and \n is a newline.
func Escape(c byte) CSVOnlyOption { return func(s *settings) { s.escape = c } }

// NullPadding accepts rows with too few fields, and treats the missing trailing values as empty.
func NullPadding() CSVOnlyOption { return func(s *settings) { s.padding = true } }

// NullValues sets the strings that mean null in addition to the empty field, such as "NULL", `\N` or "n/a". Such a
// value is treated as empty, whether it is quoted or not. NullValues("") makes an empty quoted value null; otherwise it
// is an empty string.
func NullValues(spellings ...string) CSVOnlyOption {
	return func(s *settings) { s.nulls = append(s.nulls, spellings...) }
}

// Decimal sets the decimal separator, ',' or '.', and allows thousands separators: the other of the two characters,
// spaces or apostrophes. With Decimal(','), for example, 1.234,50 is a valid number and 1.234 is more than a thousand.
// Without this option numbers have a decimal point and no thousands separators.
func Decimal(mark byte) CSVOnlyOption { return func(s *settings) { s.decimal = mark } }

// TrimSpace removes the spaces around unquoted strings. Spaces around numbers, times and quotes are always ignored, and
// so are spaces after delimiters if the header row has them too.
func TrimSpace() CSVOnlyOption { return func(s *settings) { s.trim = true } }

// Comma sets the field delimiter of [CSV] and [CSVSink]. By default a sink writes ',', and a source detects which of
// ',', ';', '|' and the tab yields columns that match the fields.
func Comma(c byte) CommaOption { return CommaOption(c) }

// CommaOption is an option of both [CSV] and [CSVSink].
type CommaOption byte

func (o CommaOption) csv(s *settings) { s.comma = byte(o) }
