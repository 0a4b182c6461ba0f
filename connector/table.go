package connector

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Driver offers a connector's tables to those who know them by their definitions only, such as SQL:
//
//	CREATE TABLE clicks (page text, at timestamp) WITH (connector = 'kafka', topic = 'clicks', …)
//
// A connector that knows the columns of its rows has Open and Into. One that carries texts, whatever is in them, has Read and Write: the text is made by the format
// that the definition names. What it can't do is nil.
type Driver struct {
	// Name is what connector = '…' says.
	Name string
	// Open may get a definition without columns, and then finds them.
	Open func(ctx context.Context, d *Definition) (Table, error)
	Into func(d *Definition) (operator.Sink[flow.Change[Row]], error)
	// Append is Into for a table without a key, and for a connector that takes new rows only.
	Append func(d *Definition) (operator.Sink[Row], error)
	Read   func(d *Definition) (operator.Source[Message], error)
	Write  func(d *Definition) (operator.Sink[Message], error)
	// Takes are the changes that can be written. A table that takes others than new rows finds them by its key, if it has one.
	Takes flow.Changes
	// ByKey says that a table without a key takes new rows only.
	ByKey bool
}

// Table is rows whose columns are known at run time only.
type Table interface {
	Schema() table.Schema
	// Scan reads some columns, named as the schema has them, in this order.
	Scan(columns []string) operator.Source[table.Chunk]
}

// Message is a row as text.
type Message struct {
	// Key has the columns of the table's key as an object of JSON; nil where there is no key.
	Key []byte
	// Value is the row. A row that is taken back, of a table with a key, has none: whoever has the key removes it.
	Value []byte
	// Time is what the outside gives a message that is read, flow.MinTime where it gives none.
	Time flow.Time
	// Change is what has happened to a row that is written.
	Change flow.ChangeKind
}

// Definition is a table as somebody has written it.
type Definition struct {
	// Name is the table's.
	Name string
	// Schema has the columns that are read and written, and the key.
	Schema table.Schema

	options map[string]string
	asked   map[string]bool
}

// Define makes a definition with options.
func Define(name string, s table.Schema, options map[string]string) *Definition {
	return &Definition{Name: name, Schema: s, options: maps.Clone(options), asked: map[string]bool{}}
}

// Option is the value of an option that may have several names, "" where none is given.
func (d *Definition) Option(names ...string) string {
	value := ""
	for _, n := range names {
		d.asked[n] = true
		if v := d.options[n]; v != "" && value == "" {
			value = v
		}
	}
	return value
}

// Need is Option for one that must be given.
func (d *Definition) Need(names ...string) (string, error) {
	v := d.Option(names...)
	if v == "" {
		return "", &OptionError{Option: names[0], Reason: fmt.Sprintf("is missing: write %s = '…'", quoted(names[0]))}
	}
	return v, nil
}

// Duration is an option that is a time, as Go writes it or Flink does: 500ms, 5 s, 1 min. It is 0 where it is not given.
func (d *Definition) Duration(names ...string) (time.Duration, error) {
	text := d.Option(names...)
	if text == "" {
		return 0, nil
	}
	written := strings.ReplaceAll(text, " ", "")
	for _, unit := range [][2]string{{"min", "m"}, {"seconds", "s"}, {"second", "s"}, {"sec", "s"}} {
		if rest, ok := strings.CutSuffix(written, unit[0]); ok {
			written = rest + unit[1]
			break
		}
	}
	t, err := time.ParseDuration(written)
	if err != nil || t <= 0 {
		return 0, &OptionError{Option: names[0], Reason: fmt.Sprintf("is %q, and must be a time such as '5 s'", text)}
	}
	return t, nil
}

// Options are those whose names begin with a prefix, which is cut off.
func (d *Definition) Options(prefix string) map[string]string {
	all := map[string]string{}
	for name, value := range d.options {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			d.asked[name], all[rest] = true, value
		}
	}
	return all
}

// Unknown refuses options for which nobody has asked.
func (d *Definition) Unknown() error {
	for _, name := range slices.Sorted(maps.Keys(d.options)) {
		if !d.asked[name] {
			return &OptionError{Option: name, Reason: fmt.Sprintf("is no option of this table; there are %s", strings.Join(slices.Sorted(maps.Keys(d.asked)), ", "))}
		}
	}
	return nil
}

func quoted(name string) string {
	if strings.ContainsAny(name, ".-") {
		return "'" + name + "'"
	}
	return name
}

// OptionError says what is wrong with an option of a definition.
type OptionError struct{ Option, Reason string }

func (e *OptionError) Error() string {
	return fmt.Sprintf("the option %s %s", quoted(e.Option), e.Reason)
}
