package session

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/bind"
	"github.com/weirflow/weir/sql/internal/exec"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/optimize"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/sql/session/rowjson"
	"github.com/weirflow/weir/table"
)

// Job is a compiled INSERT or statement set.
type Job struct {
	Plan    *graph.Plan
	Options host.Options
	// Notes are warnings to show before the job starts.
	Notes []string

	defaultName string
	steps       logical.Node
	keeping     *keeping // nil without checkpoints
}

// Wait waits until the job's plan has been stored.
func (j *Job) Wait() { j.keeping.wait() }

// runJob runs a job in this process.
func (n *Session) runJob(ctx context.Context, job *Job) error {
	budget, restore := n.budget(job.steps)
	defer restore()
	o := job.Options
	if o.State.Memory = budget.Memory; o.State.Location == "" {
		o.State.Backend = budget.Backend
	}
	defer job.Wait()
	return inQuery(n.run(ctx, job.Plan, o))
}

// prepare compiles the job of an INSERT or a statement set, and reconciles it with the job's checkpoints.
func (n *Session) prepare(ctx context.Context, inserts []*parse.Insert, o host.Options) (*Job, error) {
	s := inserts[0]
	if len(inserts) > 1 {
		return nil, parse.Errorf(inserts[1].Place, "", "a job has only one INSERT")
	}
	name := strings.Join(s.Table, ".")
	t := n.tables[name]
	if t == nil {
		return nil, parse.Errorf(s.Place, name, "is no table that is known").Instead("write CREATE TABLE %s (…) WITH (connector = 'file', path = 'folder/', format = 'json') before", name)
	}
	if len(t.Columns) == 0 {
		return nil, parse.Errorf(s.Place, name, "is defined without columns, and can only be read").Instead("write CREATE TABLE %s (column type, …) WITH (…)", name)
	}
	given, err := bind.Query(ctx, s.Query, n)
	if err != nil {
		return nil, err
	}
	q, err := typed(s, t, len(given.Columns()))
	if err != nil {
		return nil, err
	}
	steps, err := bind.Query(ctx, q, n)
	if err != nil {
		return nil, err
	}
	w := &Job{Options: o, defaultName: defaultJobName(inserts)}
	steps, streams, err := n.follow(ctx, n.text(s), optimize.Streaming(optimize.Optimize(steps)), w)
	if err != nil {
		return nil, err
	}
	to, err := n.target(s, t, steps, streams)
	if err != nil {
		return nil, err
	}
	g, err := exec.BuildStreams("insert into "+name, steps, streams, to)
	if err != nil {
		return nil, err
	}
	w.Notes = append(w.Notes, streams.Growing...)
	w.steps = steps
	w.Plan, err = n.planned(g)
	return w, err
}

// target is where the rows of an INSERT go. It refuses a query whose rows are taken back where the table can't follow.
func (n *Session) target(s *parse.Insert, t *parse.CreateTable, steps logical.Node, streams *logical.Analysis) (exec.Target, error) {
	name := strings.Join(t.Name, ".")
	driver, err := n.driver(t)
	if err != nil {
		return nil, err
	}
	d, own, err := n.definition(t)
	if err != nil {
		return nil, err
	}
	columns, changes := slices.Clone(steps.Columns()), streams.Of(steps).Retracting
	for i, names := 0, written(t); i < len(columns); i++ {
		columns[i].Name = cmp.Or(names[columns[i].Name], columns[i].Name)
	}
	if driver == nil {
		driver = &connector.Driver{Name: "file", Takes: flow.Appends}
	}
	if changes && driver.Takes&^flow.Appends == 0 {
		what, at := streams.RetractionCause(steps)
		return nil, parse.Errorf(at, "", "%s sends rows and takes them back later, and %s can only append", what, name).
			Instead("group by a window, or write to a table that takes changes, such as connector = 'upsert-kafka'")
	}
	if changes && driver.ByKey && len(t.Key) == 0 {
		what, at := streams.RetractionCause(steps)
		return nil, parse.Errorf(at, "", "%s sends rows and takes them back later, and %s has no key by which to find them", what, name).
			Instead("write PRIMARY KEY (column) NOT ENFORCED among its columns, or group by a window")
	}
	var key []int
	var keys []table.Column
	for _, k := range t.Key {
		i := d.Schema.Find(k)
		if i < 0 {
			return nil, parse.Errorf(t.Place, k, "is part of the key, and no column that is written")
		}
		key, keys = append(key, i), append(keys, columns[i])
	}
	if driver.Append != nil && (driver.Into == nil || len(key) == 0) {
		sink, err := driver.Append(d)
		if err == nil {
			err = d.Unknown()
		}
		return appended(sink, columns), placed(t, err)
	}
	if driver.Into != nil {
		to, err := byColumns(driver, d, columns)
		switch {
		case changes:
			to = exec.Keyed(columns, key, to)
		case key != nil:
			to = exec.Routed(columns, key, to)
		}
		return to, placed(t, err)
	}
	if driver.Name == "file" {
		path, err := d.Need("path")
		if err != nil {
			return nil, placed(t, err)
		}
		return toFiles(s, path, own["format"], columns)
	}
	if f := own["format"]; f != "json" && f != "" {
		return nil, parse.Errorf(s.Place, name, "has the format %q, which its connector cannot write", f).Instead("write format = 'json' for the table")
	}
	o := rowjson.New(columns)
	if driver.Write == nil {
		return nil, parse.Errorf(s.Place, name, "has the connector %s, which can only be read", driver.Name)
	}
	sink, err := driver.Write(d)
	if err == nil {
		err = d.Unknown()
	}
	if err != nil {
		return nil, placed(t, err)
	}
	of := rowjson.New(keys)
	to := exec.Records(sink, func(c *table.Chunk, row int) (m connector.Message, err error) {
		if key != nil {
			part := table.Chunk{Rows: c.Rows}
			for _, i := range key {
				part.Columns = append(part.Columns, c.Columns[i])
			}
			if m.Key, err = of.Append(nil, &part, row); err != nil {
				return m, err
			}
		}
		if c.Back(row) {
			if m.Change = flow.Deleted; key != nil {
				return m, nil
			}
		}
		m.Value, err = o.Append(nil, c, row)
		return m, err
	})
	if changes && key != nil {
		return exec.Keyed(columns, key, to), nil
	}
	if driver.Name == "upsert-kafka" && key == nil {
		return nil, parse.Errorf(t.Place, name, "has no key, by which its rows replace each other").Instead("write PRIMARY KEY (column) NOT ENFORCED among its columns")
	}
	return to, nil
}

// toFiles is the target of a table that is a folder.
func toFiles(s *parse.Insert, path, format string, columns []table.Column) (exec.Target, error) {
	name := strings.Join(s.Table, ".")
	if !strings.Contains(path, "://") && strings.ContainsAny(path, "*?[") {
		return nil, parse.Errorf(s.Place, name, "has the path %q, a pattern, and rows are written to a folder", path).Instead("write path = 'folder/' for the table")
	}
	switch format {
	case "json":
		o := rowjson.New(columns)
		return exec.Records(file.JSONLinesSink[json.RawMessage](path), func(c *table.Chunk, row int) (json.RawMessage, error) { return o.Append(nil, c, row) }), nil
	case "csv", "parquet":
		return appended(file.RowSink(path, format, columns), columns), nil
	}
	return nil, parse.Errorf(s.Place, name, "does not say in which format its files are written").Instead("write format = 'parquet', 'csv' or 'json' for the table")
}

// appended is the target of a sink that takes new rows.
func appended(to operator.Sink[connector.Row], columns []table.Column) exec.Target {
	return exec.Records(to, func(c *table.Chunk, row int) (connector.Row, error) { return connector.RowOf(columns, c, row), nil })
}

// byColumns is the target of a connector that knows the columns of its rows.
func byColumns(driver *connector.Driver, d *connector.Definition, columns []table.Column) (exec.Target, error) {
	sink, err := driver.Into(d)
	if err == nil {
		err = d.Unknown()
	}
	if err != nil {
		return nil, err
	}
	return exec.Records(sink, func(c *table.Chunk, row int) (flow.Change[connector.Row], error) {
		change := flow.Change[connector.Row]{Row: connector.RowOf(columns, c, row)}
		switch {
		case c.Back(row):
			change.Kind = flow.Deleted
		case len(d.Schema.Key) > 0:
			change.Kind = flow.UpdatedTo
		}
		return change, nil
	}), nil
}

// typed is the query of an INSERT with the names and types of the table's columns. Those that it does not give are NULL.
func typed(s *parse.Insert, t *parse.CreateTable, columns int) (*parse.Query, error) {
	given := s.Columns
	var own []string
	for _, c := range t.Columns {
		if c.As == nil {
			own = append(own, c.Name)
		}
	}
	if given == nil {
		given = own
	}
	if len(given) != columns {
		return nil, parse.Errorf(s.Query.Place, "", "the query gives %d columns, and the table takes %d", columns, len(given)).Instead("select %s", strings.Join(given, ", "))
	}
	out := &parse.Select{Place: s.Place, From: []parse.From{&parse.Derived{Place: s.Place, Query: s.Query, Alias: parse.Alias{Name: "given", Columns: given}}}}
	known := map[string]bool{}
	for _, c := range given {
		known[c] = true
	}
	for _, c := range t.Columns {
		if c.As != nil {
			continue
		}
		var x parse.Expr = &parse.Null{Place: s.Place}
		if known[c.Name] {
			x = &parse.Name{Place: s.Place, Parts: []string{c.Name}}
			delete(known, c.Name)
		}
		typ := inFiles(c.Type)
		out.Items = append(out.Items, parse.Item{Expr: &parse.Cast{Place: s.Place, X: x, Type: &typ}, Name: c.Name})
	}
	for c := range known {
		return nil, parse.Errorf(s.Place, c, "is no column of the table that can be written").Instead("there are %s", strings.Join(own, ", "))
	}
	return &parse.Query{Place: s.Place, Body: out}, nil
}
