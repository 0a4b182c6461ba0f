package session

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/format"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// sinkDriver returns the connector that writes a table.
func (n *Session) sinkDriver(t *parse.CreateTable) (*connector.Driver, error) {
	driver, err := n.driver(t)
	switch {
	case err != nil:
		return nil, err
	case driver == nil:
		return &connector.Driver{Name: "file", Takes: flow.Appends}, nil
	case driver.Write != nil && format.IsChangelog(formatName(t)):
		changelog := *driver
		// Only a message key keeps the changes of a row in one partition, and so in order.
		changelog.Takes = flow.AllChanges
		changelog.ByKey = driver.ByKey || driver.Topic != nil && !hasOption(t.Options, "key.fields")
		return &changelog, nil
	}
	return driver, nil
}

// sinkOf describes a table to the compiler.
func (n *Session) sinkOf(t *parse.CreateTable) (s physical.Sink, err error) {
	driver, err := n.sinkDriver(t)
	if err != nil {
		return s, err
	}
	var stored table.Schema
	for _, c := range t.Columns {
		if c.Writable() {
			stored.Columns = append(stored.Columns, table.Column{Name: c.Name})
		}
	}
	for _, name := range t.Key {
		i := stored.Find(name)
		if i < 0 {
			return s, cmp.Or[error](checkKey(t), parse.Errorf(t.Place, name, "is part of the primary key, but is not a column that is written"))
		}
		s.Key = append(s.Key, i)
	}
	// Two subtasks that write one key in the same transaction would each keep their row, or deadlock.
	s.Table = strings.Join(t.Name, ".")
	s.Partitioned = driver.Into != nil && s.Key != nil
	// Only after an exchange do all subtasks have the watermark, including those whose source is idle.
	s.Partitioned = s.Partitioned || strings.EqualFold(optionMap(t.Options)["sink.partition-commit.trigger"], "partition-time")
	s.UpdateBefore = driver.Write != nil && format.IsChangelog(formatName(t))
	return s, nil
}

// checkChangelog rejects a sink whose table cannot apply the retractions that it receives.
func (n *Session) checkChangelog(sink *physical.Operator) error {
	name := logical.WrittenName(sink.Sink.Table)
	driver, err := n.sinkDriver(n.catalog.Table(sink.Sink.Table))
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
			WithRemedy(flow.CodeKeyRequired, flow.AddPrimaryKey.Remedy().Suffix(", or %s", sink.AppendOnlyRemedy()))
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
		t, err := n.targetTable(s)
		if err != nil {
			return nil, err
		}
		target, err := n.target(t, s.Place, sinks[i].Columns())
		if err != nil {
			return nil, err
		}
		env.Targets = append(env.Targets, target)
		names = append(names, strings.Join(s.Table, "."))
	}
	if err := n.openDeadLetters(p); err != nil {
		return nil, err
	}
	return newGraph("insert into "+strings.Join(names, ", "), p, env)
}

// target opens the sink of a table, for rows with the given columns.
func (n *Session) target(t *parse.CreateTable, at parse.Place, rows []table.Column) (exec.Target, error) {
	driver, err := n.sinkDriver(t)
	if err != nil {
		return nil, err
	}
	d, _, err := n.definition(t)
	if err != nil {
		return nil, err
	}
	columns := slices.Clone(rows)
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
	switch {
	case driver.Append != nil && (driver.Into == nil || len(t.Key) == 0):
		ignoreFormats(d)
		var to operator.Sink[connector.Row]
		to, err = driver.Append(d)
		target = appendTarget(to, d.Name, columns)
	case driver.Into != nil:
		ignoreFormats(d)
		target, err = changeTarget(driver, d, columns)
	case driver.Name == "file":
		target, err = fileTarget(d, formatName(t), columns)
	case driver.Write == nil:
		return nil, parse.Errorf(at, d.Name, "has the connector %s, which can only be read", driver.Name)
	default:
		target, err = messageTarget(t, driver, d, columns)
	}
	if err == nil {
		err = n.checkOptions(d)
	}
	return target, atOption(t, err)
}

// messageTarget writes each row as a message.
func messageTarget(t *parse.CreateTable, driver *connector.Driver, d *connector.Definition, columns []table.Column) (exec.Target, error) {
	sink, err := driver.Write(d)
	if err != nil {
		return nil, err
	}
	declared := d.Schema
	d.Schema.Columns = slices.Clone(columns)
	if strings.Contains(formatName(t)+d.Option("key.format"), "avro") {
		for i, c := range columns { // Nullability changes the encoding, so it must be as for reading.
			d.Schema.Columns[i].Optional = declared.Columns[declared.Find(c.Name)].Optional
		}
	}
	mapping, err := openFormats(t, driver, d)
	d.Schema = declared
	if err == nil {
		_, err = mapping.NewEncoder()
	}
	return exec.Records(sink, func() exec.Recorder[connector.Message] {
		e, _ := mapping.NewEncoder() // It has succeeded before.
		return withNotNull(d.Name, columns, func(c *table.Chunk, row int) (connector.Message, error) {
			m, err := e.Encode(c, row)
			if _, classified := errors.AsType[*flow.Failure](err); err != nil && !classified {
				err = &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("a row cannot be written to table %s: %v", d.Name, err)}
			}
			return m, err
		})
	}), err
}

// fileTarget writes files to a directory.
func fileTarget(d *connector.Definition, fileFormat string, columns []table.Column) (exec.Target, error) {
	d.Ignore("key.format", "has no effect with this connector; remove it")
	options := d.Options("")
	for _, option := range []string{"follow", "source.monitor-interval", "key.format", "value.format"} {
		delete(options, option)
	}
	if fileFormat != "" {
		options["format"] = fileFormat
	}
	sink, err := file.DefinedSink(connector.Define(d.Name, table.Schema{Columns: columns}, options))
	if err != nil {
		return nil, err
	}
	return appendTarget(sink, d.Name, columns), nil
}

// appendTarget writes to a sink of inserted rows.
func appendTarget(to operator.Sink[connector.Row], name string, columns []table.Column) exec.Target {
	record := func(c *table.Chunk, row int) (connector.Row, error) { return connector.RowOf(columns, c, row), nil }
	return exec.RowsOrChunks(to, withNotNull(name, columns, record), func(c *table.Chunk) bool {
		for i := range columns {
			if !columns[i].Optional && slices.Contains(c.Columns[i].Nulls, true) {
				return false
			}
		}
		return true
	})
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

// checked is [exec.Records] for a stateless conversion, and a table whose NOT NULL constraints are enforced.
func checked[T any](to operator.Sink[T], name string, columns []table.Column, record exec.Recorder[T]) exec.Target {
	return exec.Records(to, func() exec.Recorder[T] { return withNotNull(name, columns, record) })
}

// withNotNull enforces the NOT NULL constraints of a table. A retraction is exempt, because it may carry only the key.
func withNotNull[T any](name string, columns []table.Column, record exec.Recorder[T]) exec.Recorder[T] {
	var required []int
	for i, c := range columns {
		if !c.Optional {
			required = append(required, i)
		}
	}
	if required == nil {
		return record
	}
	return func(c *table.Chunk, row int) (none T, _ error) {
		for _, i := range required {
			if c.Columns[i].Null(row) && !c.Back(row) {
				return none, &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("the column %q of table %s is NOT NULL or part of "+
					"the primary key, but is NULL in a row; filter out such rows, or use coalesce", columns[i].Name, name)}
			}
		}
		return record(c, row)
	}
}
