package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/bind"
	"github.com/weirflow/weir/sql/internal/exec"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/optimize"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// behind is the first part of the name by which a view finds the table that its connector gives.
const behind = "connector"

// connected is a table that a connector reads.
type connected struct {
	schema table.Schema
	scan   func(columns []string) operator.Source[table.Chunk]
	idle   time.Duration
	// endless says that there may always be more rows.
	endless bool
	changes bool
	size    int64
}

func (t *connected) Schema() table.Schema { return t.schema }

func (t *connected) Scan(columns []string) operator.Source[table.Chunk] { return t.scan(columns) }

// Endless reports whether there may always be more rows.
func (t *connected) Endless() bool { return t.endless }

// Changes reports whether rows are taken back.
func (t *connected) Changes() bool { return t.changes }

// Size is how many bytes there are to read, 0 where nobody knows.
func (t *connected) Size() int64 { return t.size }

// Idle is how long a silent split holds event time back, 0: for ever.
func (t *connected) Idle() time.Duration { return t.idle }

// driver finds the connector that a table names. It is nil where the table's files are read as they are, up to their end.
func (n *Session) driver(t *parse.CreateTable) (*connector.Driver, error) {
	name, endless := "", false
	var at parse.Option
	for _, o := range t.Options {
		switch o.Key {
		case "connector":
			name, at = o.Value, o
		case "follow", "source.monitor-interval":
			endless = true
		}
	}
	if name == "filesystem" {
		name = "file"
	}
	if name == "" || name == "file" && !endless {
		return nil, nil
	}
	names := []string{"file"}
	for i := range n.Drivers {
		if n.Drivers[i].Name == name {
			return &n.Drivers[i], nil
		}
		names = append(names, n.Drivers[i].Name)
	}
	if name == "file" {
		d := file.Driver()
		return &d, nil
	}
	slices.Sort(names)
	return nil, parse.Errorf(at.Place, at.Value, "is no connector that is known").Instead("there are %s", strings.Join(slices.Compact(names), ", "))
}

// definition is a table as its connector wants it. Options of SQL's own are taken out.
func (n *Session) definition(t *parse.CreateTable) (d *connector.Definition, own map[string]string, err error) {
	s := table.Schema{Key: t.Key}
	for _, c := range t.Columns {
		if c.As != nil || c.From != "" {
			continue
		}
		typ := inFiles(c.Type)
		of, err := bind.TypeOf(&typ)
		if err != nil {
			return nil, nil, err
		}
		s.Columns = append(s.Columns, table.Column{Name: c.Name, Type: of, Optional: !c.NotNull && !slices.Contains(t.Key, c.Name)})
	}
	if err := s.Validate(); err != nil && len(t.Columns) > 0 {
		return nil, nil, parse.Errorf(t.Place, strings.Join(t.Name, "."), "is no table: %v", err)
	}
	own = map[string]string{}
	options := map[string]string{}
	for _, o := range t.Options {
		switch o.Key {
		case "connector", "format", "value.format", "key.format", "history", "scan.watermark.idle-timeout":
			own[o.Key] = o.Value
		default:
			if options[o.Key], err = n.option(o); err != nil {
				return nil, nil, err
			}
		}
	}
	if f := own["value.format"]; f != "" {
		own["format"] = f
	}
	return connector.Define(strings.Join(t.Name, "."), s, options), own, nil
}

// placed gives an error the place of the option that it is about.
func placed(t *parse.CreateTable, err error) error {
	o, ok := errors.AsType[*connector.OptionError](err)
	if !ok {
		return err
	}
	for _, given := range t.Options {
		if given.Key == o.Option {
			return parse.Errorf(given.Place, given.Key, "%s", o.Reason)
		}
	}
	return parse.Errorf(t.Place, o.Option, "%s", o.Reason)
}

// connect opens a table that is read through its connector.
func (n *Session) connect(ctx context.Context, t *parse.CreateTable) (*connected, error) {
	driver, err := n.driver(t)
	if err != nil {
		return nil, err
	}
	d, own, err := n.definition(t)
	if err != nil {
		return nil, err
	}
	out := &connected{schema: d.Schema, endless: n.testing.live}
	if idle := own["scan.watermark.idle-timeout"]; idle != "" {
		only := connector.Define("", d.Schema, map[string]string{"scan.watermark.idle-timeout": idle})
		if out.idle, err = only.Duration("scan.watermark.idle-timeout"); err != nil {
			return nil, placed(t, err)
		}
	}
	switch {
	case driver.Open != nil:
		opened, err := driver.Open(ctx, d)
		if err != nil {
			return nil, placed(t, err)
		}
		if out.schema, out.scan = opened.Schema(), opened.Scan; len(out.schema.Columns) == 0 {
			return nil, withoutColumns(t)
		}
		if s, ok := opened.(sized); ok {
			out.size = s.Size()
		}
	case driver.Read != nil:
		messages, err := driver.Read(d)
		if err != nil {
			return nil, placed(t, err)
		}
		if f := own["format"]; f != "" && f != "json" {
			return nil, placed(t, &connector.OptionError{Option: "format", Reason: fmt.Sprintf("is %q, and what can be read is json", f)})
		}
		out.scan = func(columns []string) operator.Source[table.Chunk] {
			return connector.Convert(messages, jsonRows(&d.Schema, columns, written(t)))
		}
	default:
		return nil, placed(t, &connector.OptionError{Option: "connector", Reason: fmt.Sprintf("is %s, which can only be written", driver.Name)})
	}
	if err := d.Unknown(); err != nil {
		return nil, placed(t, err)
	}
	info := out.scan(out.schema.Names()).Info()
	out.endless, out.changes = out.endless || info.Unbounded, info.Changes&^flow.Appends != 0
	if path := own["history"]; path != "" {
		return n.after(ctx, t, path, out)
	}
	return out, nil
}

// after reads the rows of files before those of a table: its history, and then what is new. The files have the table's columns.
func (n *Session) after(ctx context.Context, t *parse.CreateTable, path string, live *connected) (*connected, error) {
	past := func(columns []string) (operator.Source[table.Chunk], error) {
		files := &parse.Table{Place: t.Place, Path: path}
		q := &parse.Select{Place: t.Place, From: []parse.From{files}}
		for _, name := range columns {
			for _, c := range t.Columns {
				if c.Name == name {
					typ := inFiles(c.Type)
					files.Of = append(files.Of, parse.ColumnDefinition{Place: c.Place, Name: c.Name, Type: &typ})
					q.Items = append(q.Items, parse.Item{Expr: &parse.Cast{Place: c.Place, X: &parse.Name{Place: c.Place, Parts: []string{c.Name}}, Type: &typ}, Name: c.Name})
				}
			}
		}
		steps, err := bind.Query(ctx, &parse.Query{Place: t.Place, Body: q}, n)
		if err != nil {
			return nil, err
		}
		p, ok := optimize.Optimize(steps).(*logical.Project)
		if !ok {
			return nil, fmt.Errorf("query: the plan of a table's history has no columns")
		}
		scan, ok := p.Input.(*logical.Scan)
		if !ok {
			return nil, fmt.Errorf("query: the plan of a table's history reads no files")
		}
		if _, err := exec.Computed(p); err != nil {
			return nil, err
		}
		var names []string
		for _, c := range scan.Columns() {
			names = append(names, c.Name)
		}
		return connector.Convert(scan.Table.(exec.Scanner).Scan(names), func(*operator.ReaderContext) func(*operator.Records[table.Chunk], *operator.Records[table.Chunk]) error {
			compute, err := exec.Computed(p)
			return func(read, into *operator.Records[table.Chunk]) error {
				for i := range read.Values {
					if err != nil {
						return err
					}
					c, err := compute(&read.Values[i])
					if err != nil {
						return err
					}
					into.Values = append(into.Values, c)
				}
				return nil
			}
		}), nil
	}
	if _, err := past(live.schema.Names()); err != nil {
		return nil, err
	}
	out := *live
	out.scan = func(columns []string) operator.Source[table.Chunk] {
		first, err := past(columns)
		if err != nil {
			first = nil // it was there before: the source says that it is gone
		}
		s := hybrid.New(first, hybrid.Then(live.scan(columns)))
		if !live.scan(columns).Info().Unbounded {
			s.Bounded()
		}
		return s
	}
	return &out, nil
}

// Watermark is that of a table, where the table has one.
func (n *Session) Watermark(v *parse.CreateView) *parse.Watermark {
	if t := n.tables[strings.Join(v.Name, ".")]; t != nil {
		return t.Watermark
	}
	return nil
}

// changed shows of a result whose rows may be taken back what has happened to them, in a column before the others.
type changed struct{ Output }

func (c changed) Begin(columns []table.Column) error {
	return c.Output.Begin(append([]table.Column{{Name: "change", Type: table.Text.Of()}}, columns...))
}

func (c changed) Rows(rows *table.Chunk) error {
	signs := table.NewVector(table.InTexts, rows.Rows)
	for i := range signs.Texts {
		if signs.Texts[i] = "+"; rows.Back(i) {
			signs.Texts[i] = "-"
		}
	}
	with := *rows
	with.Columns = append([]table.Vector{signs}, rows.Columns...)
	return c.Output.Rows(&with)
}

// Key is that of a table, where the table has one.
func (n *Session) Key(v *parse.CreateView) []string {
	if t := n.tables[strings.Join(v.Name, ".")]; t != nil {
		return t.Key
	}
	return nil
}
