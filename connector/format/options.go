package format

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/confine"
)

// options are those of the format of a table's keys or values. Reading one marks it as used, so decoders, which run
// concurrently, must not read them.
type options struct {
	reader *connector.OptionReader
	layout *Layout
	role   string // "key" or "value"
	format string
	// value is the format of the values, whose registry the keys use unless they name another.
	value *options
}

// spellings returns the names of an option such as "url", the usual one first.
func (o *options) spellings(option string) []string {
	if o.role == "key" {
		return []string{"key." + o.format + "." + option}
	}
	return []string{o.format + "." + option, "value." + o.format + "." + option}
}

// name returns the name of an option as the user has written it, or should write it.
func (o *options) name(option string) string { return o.reader.Alias(o.spellings(option)...) }

func (o *options) get(option string) string { return o.reader.Option(o.spellings(option)...) }

func (o *options) fail(option, reason string, args ...any) {
	o.reader.Fail(o.name(option), reason, args...)
}

// oneOf returns one of the given values, by default the first.
func (o *options) oneOf(option string, values ...string) string {
	return cmp.Or(o.reader.OneOf(o.name(option), values...), values[0])
}

func (o *options) flag(option string) bool { return o.reader.Bool(o.name(option), false) }

// formatOption returns the name of the option that selects the format.
func (o *options) formatOption() string {
	if o.role == "key" || o.reader.Option("value.format") != "" {
		return o.role + ".format"
	}
	return "format"
}

// schemaText returns the schema that the options contain or name, or "", and a function that reads imports from the
// directories above it.
func (o *options) schemaText() (text string, imports func(path string) string) {
	text, path := o.get("schema"), o.get("schema-file")
	if path == "" {
		return text, func(string) string { return "" }
	}
	data, err := confine.ReadFile(path)
	if text != "" {
		o.fail("schema-file", "and '%s' are mutually exclusive; remove one of them", o.name("schema"))
	} else if err != nil || len(data) == 0 {
		o.fail("schema-file", "cannot be read: %v", cmp.Or(err, errors.New("the file is empty")))
	}
	return strings.TrimPrefix(string(data), "\ufeff"), func(imported string) string {
		for dir := filepath.Dir(path); ; dir = filepath.Dir(dir) {
			data, err := confine.ReadFile(filepath.Join(dir, imported))
			if err == nil || dir == filepath.Dir(dir) {
				return string(data) // The parser reports a missing import.
			}
		}
	}
}

func invalid(option, reason string, args ...any) error {
	return &connector.OptionError{Option: option, Reason: fmt.Sprintf(reason, args...)}
}
