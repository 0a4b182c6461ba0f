package session

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/catalog"
	"github.com/weirflow/weir/sql/internal/exec"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/sql/internal/physical"
	"github.com/weirflow/weir/sql/session/rowjson"
	"github.com/weirflow/weir/table"
)

// sinkDriver returns the connector that writes a table.
func (n *Session) sinkDriver(t *parse.CreateTable) (*connector.Driver, error) {
	driver, err := n.driver(t)
	if driver == nil && err == nil {
		driver = &connector.Driver{Name: "file", Takes: flow.Appends}
	}
	return driver, err
}

// sinkOf describes a table to the compiler.
func (n *Session) sinkOf(t *parse.CreateTable) (s physical.Sink, err error) {
	driver, err := n.sinkDriver(t)
	if err != nil {
		return s, err
	}
	var stored table.Schema
	for _, c := range t.Columns {
		if c.As == nil {
			stored.Columns = append(stored.Columns, table.Column{Name: c.Name})
		}
	}
	for _, name := range t.Key {
		i := stored.Find(name)
		if i < 0 {
			return s, parse.Errorf(t.Place, name, "is part of the primary key, but is not a column that is written")
		}
		s.Key = append(s.Key, i)
	}
	// Two subtasks that write one key in the same transaction would each keep their row, or deadlock.
	s.Table, s.Partitioned = strings.Join(t.Name, "."), driver.Into != nil && s.Key != nil
	return s, nil
}

// checkChangelog rejects a sink whose table cannot apply the retractions that it receives.
func (n *Session) checkChangelog(sink *physical.Operator) error {
	name := sink.Sink.Table
	driver, err := n.sinkDriver(n.catalog.Table(name))
	if err != nil || !sink.Retracting() {
		return err
	}
	switch what, at := sink.RetractionCause(); {
	case driver.Takes&^flow.Appends == 0:
		upserts := "upsert-kafka"
		if driver.Name == "stream" {
			upserts = "upsert-stream"
		}
		return parse.Errorf(at, "", "%s emits retractions, but table %s is append-only", what, name).
			Instead("%s, or write to a table that accepts updates, such as one with connector = '%s'", sink.AppendOnlyRemedy(), upserts)
	case driver.ByKey && len(sink.Sink.Key) == 0:
		return parse.Errorf(at, "", "%s emits retractions, but table %s has no primary key to apply them by", what, name).
			Instead("add PRIMARY KEY (column) NOT ENFORCED to the table, or %s", sink.AppendOnlyRemedy())
	}
	return nil
}

// insertGraph opens the sinks of some INSERT statements, and returns the job graph of their plan, which may have been
// decoded and resolved.
func (n *Session) insertGraph(p *physical.Plan, inserts []*parse.Insert) (*graph.Graph, error) {
	sinks := p.Sinks()
	if len(sinks) != len(inserts) {
		return nil, fmt.Errorf("the plan has %d sinks, but the job has %d INSERT statements", len(sinks), len(inserts))
	}
	var env exec.Env
	var names []string
	for i, s := range inserts {
		target, err := n.target(s, sinks[i])
		if err != nil {
			return nil, err
		}
		env.Targets, names = append(env.Targets, target), append(names, strings.Join(s.Table, "."))
	}
	return newGraph("insert into "+strings.Join(names, ", "), p, env)
}

// target opens the sink of an INSERT.
func (n *Session) target(s *parse.Insert, sink *physical.Operator) (exec.Target, error) {
	t, err := n.targetTable(s)
	if err != nil {
		return nil, err
	}
	driver, err := n.sinkDriver(t)
	if err != nil {
		return nil, err
	}
	d, own, err := n.definition(t)
	if err != nil {
		return nil, err
	}
	name, key, columns := strings.Join(t.Name, "."), sink.Sink.Key, slices.Clone(sink.Columns())
	for i, names := 0, declaredNames(t); i < len(columns); i++ {
		// The key of a message may be NULL, but not that of a lake table. A database checks its own keys.
		columns[i].Optional = !slices.ContainsFunc(t.Columns, func(c parse.ColumnDefinition) bool {
			return c.Name == columns[i].Name && (c.NotNull || driver.Append != nil && catalog.NotNull(t, &c))
		})
		if at := d.Schema.Find(columns[i].Name); at >= 0 && d.Schema.Columns[at].Type.Equal(columns[i].Type) {
			columns[i].Type = d.Schema.Columns[at].Type // Plans do not store shapes.
		}
		columns[i].Name = cmp.Or(names[columns[i].Name], columns[i].Name)
	}
	var target exec.Target
	switch format := own["format"]; {
	case driver.Append != nil && (driver.Into == nil || len(key) == 0):
		var to operator.Sink[connector.Row]
		to, err = driver.Append(d)
		target = appendTarget(to, name, columns)
	case driver.Into != nil:
		target, err = changeTarget(driver, d, columns)
	case driver.Name == "file":
		target, err = fileTarget(d, format, columns)
	case format != "json" && format != "":
		return nil, parse.Errorf(s.Place, name, "has the format %q, which its connector cannot write", format).
			Instead("set format = 'json'")
	case driver.Write == nil:
		return nil, parse.Errorf(s.Place, name, "has the connector %s, which can only be read", driver.Name)
	case (driver.Name == "upsert-kafka" || driver.Name == "upsert-stream") && key == nil:
		return nil, parse.Errorf(t.Place, name, "has no primary key, which upserts require").
			Instead("add PRIMARY KEY (column) NOT ENFORCED to the table")
	default:
		target, err = messageTarget(driver, d, columns, key, own["key.format"])
	}
	if err == nil {
		err = d.Unknown()
	}
	return target, atOption(t, err)
}

// messageTarget writes each row as a JSON message. With a key, a deletion is a message without a value.
func messageTarget(driver *connector.Driver, d *connector.Definition, columns []table.Column, key []int, keyFormat string) (
	exec.Target, error,
) {
	sink, err := driver.Write(d)
	if err != nil {
		return nil, err
	}
	var keyColumns []table.Column
	for _, i := range key {
		keyColumns = append(keyColumns, columns[i])
	}
	encodeKey, err := newKeyEncoder(keyFormat, keyColumns)
	if err != nil {
		return nil, err
	}
	values := rowjson.New(columns)
	return checked(sink, d.Name, columns, func(c *table.Chunk, row int) (m connector.Message, err error) {
		if key != nil {
			part := table.Chunk{Rows: c.Rows}
			for _, i := range key {
				part.Columns = append(part.Columns, c.Columns[i])
			}
			if m.Key, err = encodeKey(&part, row); err != nil {
				return m, err
			}
		}
		if c.Back(row) {
			if m.Change = flow.Deleted; key != nil {
				return m, nil
			}
		}
		m.Value, err = values.Append(nil, c, row)
		return m, err
	}), nil
}

// fileTarget writes files to a directory.
func fileTarget(d *connector.Definition, format string, columns []table.Column) (exec.Target, error) {
	options := d.Options("")
	delete(options, "follow")
	delete(options, "source.monitor-interval")
	if format != "" {
		options["format"] = format
	}
	sink, err := file.DefinedSink(connector.Define(d.Name, table.Schema{Columns: columns}, options))
	if err != nil {
		return nil, err
	}
	return appendTarget(sink, d.Name, columns), nil
}

// appendTarget writes to a sink of inserted rows.
func appendTarget(to operator.Sink[connector.Row], name string, columns []table.Column) exec.Target {
	return checked(to, name, columns, func(c *table.Chunk, row int) (connector.Row, error) { return connector.RowOf(columns, c, row), nil })
}

// changeTarget writes to a sink of changes to rows.
func changeTarget(driver *connector.Driver, d *connector.Definition, columns []table.Column) (exec.Target, error) {
	sink, err := driver.Into(d)
	if err != nil {
		return nil, err
	}
	return checked(sink, d.Name, columns, func(c *table.Chunk, row int) (flow.Change[connector.Row], error) {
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

// checked is [exec.Records] for a table whose NOT NULL constraints are enforced. A retraction is exempt, because it
// may carry only the key.
func checked[T any](to operator.Sink[T], name string, columns []table.Column, record func(*table.Chunk, int) (T, error)) exec.Target {
	var required []int
	for i, c := range columns {
		if !c.Optional {
			required = append(required, i)
		}
	}
	if required == nil {
		return exec.Records(to, record)
	}
	return exec.Records(to, func(c *table.Chunk, row int) (none T, _ error) {
		for _, i := range required {
			if c.Columns[i].Null(row) && !c.Back(row) {
				return none, &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("the column %q of table %s is NOT NULL or part of "+
					"the primary key, but is NULL in a row; filter out such rows, or use coalesce", columns[i].Name, name)}
			}
		}
		return record(c, row)
	})
}
