package database

import (
	"cmp"
	"context"
	"slices"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/parse"
)

func (r *resolver) alter(ctx context.Context, s *parse.Alter) error {
	if s.Kind == "database" && (s.Action == "set" || s.Action == "reset") {
		return r.alterDatabase(s)
	}
	kinds := kindsOf(s.Kind)
	if s.Kind == "table" { // As in PostgreSQL, ALTER TABLE applies to any relation.
		kinds = nil
	}
	o, err := r.find(s.Place, s.Name, kinds...)
	switch {
	case isMissing(err) && s.IfExists:
		r.conn.notify("NOTICE", "00000", "%s %q does not exist, skipping", s.Kind, s.Name[len(s.Name)-1])
		return nil
	case err != nil:
		return err
	case s.Action == "owner":
		r.conn.notify("NOTICE", "00000", "objects have no owners, so the statement has no effect")
		return nil
	case o.Kind == metadata.Table && excludesWriters(s) && r.conn.txn.locked[o.ID] < exclusiveLock:
		if err := r.conn.lock(ctx, o.ID, exclusiveLock); err != nil {
			return err
		}
		return r.conn.withResolver(ctx, func(r *resolver) error { return r.alter(ctx, s) }) // It needs a later snapshot.
	case s.Action == "reset watermark":
		return r.resetWatermark(ctx, s.Place, o)
	case s.Action == "add column" && o.Kind == metadata.Table:
		return r.addColumn(ctx, s, o)
	case s.Action == "add column" && reloadsItself(o):
		return r.addSourceColumn(ctx, s, o)
	case s.Action == "add primary key" && o.Kind == metadata.Table:
		return r.addPrimaryKey(ctx, s, o)
	case s.ColumnName != "" && o.Kind == metadata.Table:
		return r.alterColumn(ctx, s, o)
	case s.Action == "rename" && (o.Schema != 0 && !o.Implicit || o.Kind == metadata.Schema && o.ID != metadata.Public):
		if err := checkSchemaName(s.To); err != nil && o.Kind == metadata.Schema {
			return err
		}
		return r.edit(move(o.ID, 0, s.To))
	case s.Action == "set schema" && o.IsRelation() && !o.Implicit:
		schema, err := r.find(s.Place, []string{s.To}, metadata.Schema)
		if err != nil {
			return err
		}
		return r.edit(move(o.ID, schema.ID, ""))
	case (s.Action == "set" || s.Action == "reset") && o.Schema != 0 && o.Kind != metadata.View && o.Kind != metadata.Index:
		return r.alterOptions(ctx, s, o)
	}
	return errorAt(s.Place, "0A000", "this ALTER is not supported for %s", r.catalog.Describe(o))
}

// excludesWriters reports whether ALTER TABLE would conflict with the rows that another transaction inserts.
func excludesWriters(s *parse.Alter) bool {
	if c := s.Column; c != nil {
		return c.NotNull || c.Default != nil || c.Identity || c.Type != nil && serialTypes[c.Type.Name] != 0
	}
	return s.Action == "add primary key" || s.Action == "restart" || s.Action == "reset watermark"
}

// move returns the edit that gives an object another schema or name. Its indexes follow it.
func move(id, schema metadata.ID, name string) edit {
	return func(c *metadata.Catalog) error {
		if c.Get(id) == nil {
			return errConcurrentDefinition
		}
		for _, o := range append(c.Indexes(id), c.Get(id)) {
			moved := *o
			moved.Schema = cmp.Or(schema, o.Schema)
			if o.ID == id {
				moved.Name = cmp.Or(name, o.Name)
			}
			if err := create(&moved)(c); err != nil {
				return err
			}
		}
		return nil
	}
}

// addColumn changes only the catalog, unless the column has a default.
func (r *resolver) addColumn(ctx context.Context, s *parse.Alter, o *metadata.Object) error {
	column, err := r.columnOf(ctx, s.Column)
	if err != nil {
		return err
	} else if o.Column(column.Name) >= 0 && s.IfNotExists {
		r.conn.notify("NOTICE", "42701", "column %q of relation %q already exists, skipping", column.Name, o.Name)
		return nil
	}
	width := len(o.Columns)
	err = r.edit(update(o.ID, func(_ *metadata.Catalog, table *metadata.Object) error {
		if len(table.Columns) != width {
			return errConcurrentDefinition
		}
		table.Columns = append(slices.Clip(table.Columns), column)
		return checkColumns(s.Column.Place, table.Columns)
	}))
	if err != nil || !hasValue(column) {
		return err
	}
	_, err = r.conn.modify(ctx, &parse.Modify{Place: s.Place, Verb: "update", Target: &parse.Table{Place: s.Place, Name: s.Name}, Set: []parse.Item{{Name: column.Name}}})
	return err
}

func (r *resolver) alterColumn(ctx context.Context, s *parse.Alter, o *metadata.Object) error {
	column := o.Column(s.ColumnName)
	switch {
	case column < 0:
		return errorAt(s.Place, "42703", "column %q of relation %q does not exist", s.ColumnName, o.Name)
	case s.Action == "restart":
		return r.restartColumn(ctx, s, o, column)
	case o.Columns[column].Identity:
		return errorAt(s.Place, "0A000", "the default of the identity column %q cannot change", s.ColumnName).Instead("set its next value with RESTART WITH")
	}
	text, err := r.defaultText(ctx, s.Value, o.Columns[column].Type.Type)
	if err != nil {
		return err
	}
	return r.edit(update(o.ID, func(_ *metadata.Catalog, table *metadata.Object) error {
		if table.Column(s.ColumnName) != column {
			return errConcurrentDefinition
		}
		table.Columns = slices.Clone(table.Columns)
		table.Columns[column].Default = text
		return nil
	}))
}

// fixedOptions decide which rows a connector reads or where it writes, so a job's position does not survive a change of them.
var fixedOptions = []string{"connector", "path", "topic", "topic-pattern", "stream", "table", "table-name", "schema-name", "index", "key-prefix",
	"slot", "slot.name", "shared-source", "changelog-mode", "history", "follow", "source.monitor-interval", "scan.bounded.mode"}

func (r *resolver) alterOptions(ctx context.Context, s *parse.Alter, o *metadata.Object) error {
	changed, options := *o, s.Options
	if o.Definition == "" {
		options = r.withoutStorageParameters(options)
	}
	for _, option := range options {
		switch {
		case option.Key == retentionOption && o.Kind != metadata.Sink:
			changed.Retention = 0
			if s.Action == "set" {
				if _, err := takeRetention(&changed, []parse.Option{option}); err != nil {
					return err
				}
			}
		case option.Key == intervalOption && o.Kind == metadata.Source:
			changed.CommitInterval = 0
			if s.Action == "set" {
				if _, err := takeCommitInterval(&changed, []parse.Option{option}); err != nil {
					return err
				}
			}
		case option.Key == afterRestoreOption && o.Kind == metadata.Sink:
			if err := r.resumeAfterRestore(ctx, o, option); err != nil {
				return err
			}
		case o.Kind == metadata.MaterializedView:
			if s.Action == "reset" {
				option.Value = "fail"
			}
			var err error
			if changed.SkipsFailingRows, err = skipsFailingRows(option); err != nil {
				return err
			}
		case o.Kind == metadata.Table && isAppendOnlyOption(option): // The edit applies it.
		case o.Kind == metadata.Table && o.AppendOnly:
			return errorAt(option.Place, "22023", "the only options of %s are retention, '%s' and '%s'", r.catalog.Describe(o),
				rowRetentionOption, exec.MaxFutureOption)
		case o.Definition == "":
			return errorAt(option.Place, "22023", "the only option of %s is retention", r.catalog.Describe(o))
		case o.Storage != 0 && slices.Contains(fixedOptions, option.Key):
			return errorAt(option.Place, "0A000", "the option %s of %s cannot change", option.Key, r.catalog.Describe(o)).Instead("create another %s", o.Kind)
		default:
			changed.Options = slices.DeleteFunc(slices.Clone(changed.Options), func(other metadata.Option) bool { return other.Key == option.Key })
			if s.Action == "set" {
				changed.Options = append(changed.Options, metadata.Option{Key: option.Key, Value: option.Value})
			}
		}
	}
	if !slices.Equal(changed.Options, o.Options) {
		if err := r.checkOptions(ctx, s.Place, &changed); err != nil {
			return err
		}
		r.warnIfMoved(o)
	}
	return r.edit(update(o.ID, func(c *metadata.Catalog, o *metadata.Object) error {
		if reloadsItself(o) && (o.Load.Cause != nil && !slices.Equal(o.Options, changed.Options) ||
			o.Option(badValuesOption) != changed.Option(badValuesOption) || o.Option(nullColumnsOption) != changed.Option(nullColumnsOption)) {
			requestLoad(o, false)
		}
		if !slices.Equal(o.Options, changed.Options) {
			o.Parked = nil // Its position may not apply to the new options.
		}
		o.CommitInterval = changed.CommitInterval
		o.Retention = changed.Retention
		o.Options = changed.Options
		if slices.ContainsFunc(options, func(option parse.Option) bool { return option.Key == badRecordsOption }) {
			for _, v := range o.Versions() {
				v.SkipsFailingRows = changed.SkipsFailingRows
			}
		}
		o.DeriveFailures()
		if o.Definition != "" {
			o.Depends = changed.Depends
			return nil
		}
		return setAppendOnlyOptions(c, o, options, s.Action == "reset")
	}))
}

// checkOptions returns an error unless the job of an object can continue with its new options. It updates the object's dependencies.
func (r *resolver) checkOptions(ctx context.Context, at parse.Place, o *metadata.Object) error {
	o.Depends = slices.DeleteFunc(slices.Clone(o.Depends), func(id metadata.ID) bool {
		return r.catalog.Get(id).Kind == metadata.Secret || o.HasConnector()
	})
	o.Depends = append(o.Depends, secretsIn(r.catalog, o.Options)...)
	if name := o.Option("bad-records.table"); name != "" && o.HasConnector() {
		letters, err := r.find(at, []string{name}, metadata.External)
		if err != nil {
			return err
		}
		o.Depends = append(o.Depends, letters.ID)
	}
	if o.Storage == 0 {
		return nil
	}
	catalog := r.catalog.Clone()
	catalog.Put(o)
	if err := r.d.checkJob(ctx, r.snapshot, catalog, o); err != nil {
		return jobError(inPhase(err, bindError))
	}
	return nil
}

func (r *resolver) comment(s *parse.Comment) error {
	name, kinds := s.Name, kindsOf(s.Kind)
	if s.Kind == "column" && len(name) > 1 {
		name = name[:len(name)-1]
		kinds = nil
	} else if s.Kind == "database" {
		return errorAt(s.Place, "0A000", "a database cannot have a comment")
	}
	o, err := r.find(s.Place, name, kinds...)
	if err != nil {
		return err
	}
	return r.edit(update(o.ID, func(_ *metadata.Catalog, o *metadata.Object) error {
		if kinds != nil {
			o.Comment = s.Text
			return nil
		}
		column := o.Column(s.Name[len(s.Name)-1])
		if column < 0 {
			return errorAt(s.Place, "42703", "column %q of relation %q does not exist", s.Name[len(s.Name)-1], o.Name)
		}
		o.Columns = slices.Clone(o.Columns)
		o.Columns[column].Comment = s.Text
		return nil
	}))
}

func (r *resolver) refresh(s *parse.Refresh) error {
	o, err := r.find(s.Place, s.Name, kindsOf(s.Kind)...)
	switch {
	case err != nil:
		return err
	case o.Kind == metadata.MaterializedView && (s.Full || o.Stopped()):
		next := rebuilt(o.Version, r.d.newID())
		r.conn.setHistoryOptions(next)
		r.warnAboutInputs(next, nil)
		return r.build(next.Storage, update(o.ID, func(c *metadata.Catalog, view *metadata.Object) error {
			if view.Storage != o.Storage {
				return errConcurrentDefinition
			}
			return replace(c, view, *next)
		}))
	case o.Kind == metadata.MaterializedView: // It is always current with its stored inputs.
		if len(o.Inputs) == 0 || slices.ContainsFunc(r.catalog.Upstream(o), func(input *metadata.Object) bool { return input.Bounded }) {
			r.conn.notify("NOTICE", "00000", "nothing was read again: REFRESH SOURCE reads a bounded table again, and REFRESH MATERIALIZED VIEW … FULL a quoted path")
		}
		return failureOf(r.catalog, o)
	case o.Kind == metadata.Sink:
		return r.refreshSink(s.Place, o)
	case !o.HasConnector():
		return errorAt(s.Place, "0A000", "only a materialized view, a source or a sink can be refreshed")
	case o.Storage == 0: // Each query reads it.
		return nil
	case o.Ready && !o.Bounded && sharingOptions[o.Option("connector")] == "":
		return errorAt(s.Place, "0A000", "%s has no snapshot to read again", r.catalog.Describe(o)).Instead("refresh only bounded and CDC sources")
	}
	return r.resnapshot(o)
}

// resnapshot restarts the job of a source or a sink with empty state. That of a CDC source loads only its table, if it can continue.
func (r *resolver) resnapshot(o *metadata.Object) error {
	if t := r.conn.txn; !slices.Contains(t.builds, o.Storage) {
		t.refreshed = append(t.refreshed, o.Storage)
	}
	var options metadata.Version
	r.conn.setHistoryOptions(&options)
	return r.build(o.Storage, update(o.ID, func(_ *metadata.Catalog, o *metadata.Object) error {
		o.AllowHistoryLoss = options.AllowHistoryLoss
		o.SkipsHistory = options.SkipsHistory
		o.Resnapshot = o.Ready || o.Kind == metadata.Sink
		if isCaptured(o) {
			if o.Failure != nil {
				leaveOut(o, nil)
			}
			requestLoad(o, true)
		}
		o.Failure = nil
		return nil
	}))
}
