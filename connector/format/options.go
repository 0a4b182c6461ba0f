package format

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/confine"
)

// options are those of the format of a table's keys or values. They record the first error, and reading one marks it
// as used, so decoders, which run concurrently, must not read them.
type options struct {
	definition *connector.Definition
	layout     *Layout
	role       string // "key" or "value"
	format     string
	// value is the format of the values, whose registry the keys use unless they name another.
	value *options
	err   error
}

// spellings returns the names of an option such as "url", the usual one first.
func (o *options) spellings(option string) []string {
	if o.role == "key" {
		return []string{"key." + o.format + "." + option}
	}
	return []string{o.format + "." + option, "value." + o.format + "." + option}
}

// name returns the name of an option as the user has written it, or should write it.
func (o *options) name(option string) string {
	all := o.spellings(option)
	return all[max(0, slices.IndexFunc(all, func(name string) bool { return o.definition.Option(name) != "" }))]
}

func (o *options) get(option string) string { return o.definition.Option(o.spellings(option)...) }

func (o *options) errorf(option, reason string, args ...any) error {
	return invalid(o.name(option), reason, args...)
}

func (o *options) fail(option, reason string, args ...any) {
	o.err = cmp.Or(o.err, o.errorf(option, reason, args...))
}

// oneOf returns one of the given values, by default the first.
func (o *options) oneOf(option string, values ...string) string {
	given := o.get(option)
	i := slices.IndexFunc(values, func(v string) bool { return given == "" || strings.EqualFold(v, given) })
	if i < 0 {
		o.fail(option, "is %q, but must be %s", given, strings.Join(values, " or "))
	}
	return values[max(i, 0)]
}

func (o *options) flag(option string) bool { return o.oneOf(option, "false", "true") == "true" }

// formatOption returns the name of the option that selects the format.
func (o *options) formatOption() string {
	if o.role == "key" || o.definition.Option("value.format") != "" {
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
