package database

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// executeDefinition runs a statement that changes the catalog, or that writes outside the database.
func (r *resolver) executeDefinition(ctx context.Context, command parse.Command) (*Result, error) {
	command, err := r.withOwnOptions(command)
	if err != nil {
		return nil, err
	}
	switch s := command.(type) {
	case *parse.CreateNamed:
		return &Result{Tag: "CREATE " + strings.ToUpper(string(s.Kind))}, r.createNamed(ctx, s)
	case *parse.CreateCatalog:
		return &Result{Tag: "CREATE CATALOG"}, r.createCatalog(ctx, s)
	case *parse.CreateTable:
		if s.HasConnector() {
			return &Result{Tag: "CREATE TABLE"}, r.createExternal(ctx, s, metadata.External)
		}
		return r.createTable(ctx, s)
	case parse.CreateSource:
		return &Result{Tag: "CREATE SOURCE"}, r.createExternal(ctx, s.CreateTable, metadata.Source)
	case *parse.CreateView:
		return &Result{Tag: "CREATE VIEW"}, r.createView(ctx, s)
	case *parse.CreateMaterializedView:
		return &Result{Tag: "CREATE MATERIALIZED VIEW"}, r.createMaterializedView(ctx, s)
	case *parse.CreateIndex:
		return &Result{Tag: "CREATE INDEX"}, r.createIndex(s)
	case *parse.CreateSink:
		return &Result{Tag: "CREATE SINK"}, r.createSink(ctx, s)
	case *parse.CreateJob:
		return &Result{Tag: "CREATE JOB"}, r.createJob(ctx, s)
	case *parse.DropObjects:
		return &Result{Tag: "DROP " + strings.ToUpper(string(s.Kind))}, r.drop(ctx, s)
	case *parse.Undrop:
		return &Result{Tag: "UNDROP " + strings.ToUpper(string(s.Kind))}, r.undrop(ctx, s)
	case *parse.Purge:
		return &Result{Tag: "PURGE"}, r.purge(ctx, s)
	case *parse.Alter:
		return &Result{Tag: "ALTER " + strings.ToUpper(string(s.Kind))}, r.alter(ctx, s)
	case *parse.Comment:
		return &Result{Tag: "COMMENT"}, r.comment(s)
	case *parse.Refresh:
		return &Result{Tag: "REFRESH " + strings.ToUpper(string(s.Kind))}, r.refresh(s)
	case *parse.Copy:
		if err := r.conn.checkAutocommit("COPY to a file"); err != nil {
			return nil, err
		}
		return r.runInSession(ctx, r.querySession(), s, "COPY")
	}
	return nil, errorAt(command.At(), "0A000", "this statement is not supported in a database")
}

func (r *resolver) createNamed(ctx context.Context, s *parse.CreateNamed) (err error) {
	o := &metadata.Object{Kind: metadata.Kind(s.Kind), Name: s.Name}
	switch o.Kind { //nolint:exhaustive // The parser accepts no other kinds.
	case metadata.Database:
		first := r.d.server.first.primary()
		if first == nil {
			return errDemoted
		}
		if exists := s.Name == DefaultName || first.catalog().Conflict(o) != nil; exists && s.IfNotExists {
			return nil
		} else if exists {
			return Errorf("42P04", "database %q already exists", s.Name)
		}
		if err := r.conn.checkAutocommit("CREATE DATABASE"); err != nil {
			return err
		}
		o.ID = first.newID()
		return first.edit(ctx, true, create(o))
	case metadata.Schema:
		if err := checkSchemaName(s.Name); err != nil {
			return err
		}
	case metadata.Secret:
		if o.Sealed, err = r.d.seal(s.Value); err != nil {
			return err
		} else if existing := r.catalog.Conflict(o); existing != nil && s.Replace {
			for _, dependent := range r.catalog.Dependents(existing.ID) {
				r.warnIfMoved(dependent)
			}
			return r.edit(update(existing.ID, func(_ *metadata.Catalog, secret *metadata.Object) error { secret.Sealed = o.Sealed; return nil }))
		}
	}
	o.ID = r.d.newID()
	if r.unlessExists(o, s.IfNotExists) == nil {
		return nil
	}
	return r.edit(func(c *metadata.Catalog) error {
		if s.IfNotExists && c.Conflict(o) != nil { // Another transaction has created it since.
			return nil
		}
		return create(o)(c)
	})
}

func checkSchemaName(name string) error {
	if strings.HasPrefix(name, "pg_") || strings.HasPrefix(name, "@") || slices.Contains([]string{"information_schema", monitoringSchema, "connector"}, name) {
		return Errorf("42939", "the schema name %q is reserved", name).WithHint("choose another name")
	}
	return nil
}

func (r *resolver) createCatalog(ctx context.Context, s *parse.CreateCatalog) error {
	o := r.unlessExists(&metadata.Object{ID: r.d.newID(), Kind: metadata.ExternalCatalog, Name: s.Name}, s.IfNotExists)
	if o == nil {
		return nil
	} else if r.catalog.Named(metadata.Schema, s.Name) != nil {
		return errorAt(s.Place, "42710", "%q is the name of a schema", s.Name).Instead("choose another name")
	} else if err := r.querySession().Run(ctx, s, nil); err != nil {
		return err
	}
	for _, option := range s.Options {
		o.Options = append(o.Options, metadata.Option{Key: option.Key, Value: option.Value})
	}
	o.Depends = secretsIn(r.catalog, o.Options)
	return r.edit(create(o))
}

// retentionOption sets [metadata.Object.Retention].
const retentionOption = "retention"

// takeRetention sets the retention of an object, and returns the other options.
func takeRetention(o *metadata.Object, options []parse.Option) (others []parse.Option, err error) {
	for _, option := range options {
		if option.Key != retentionOption {
			others = append(others, option)
		} else if o.Retention, err = durationOption(option); err != nil {
			return nil, err
		}
	}
	return others, nil
}

// durationOption parses a duration that has a unit.
func durationOption(option parse.Option) (time.Duration, error) {
	d, _ := parseDuration(option.Value)
	if d <= 0 || strings.Trim(option.Value, "0123456789") == "" {
		return 0, errorAt(option.Place, "22023", "the %s must be a duration, such as '7 d'", option.Key)
	}
	return d, nil
}

// serialTypes are the types that make an identity column.
var serialTypes = map[string]table.Kind{"smallserial": table.Int16, "serial2": table.Int16, "serial": table.Int32, "serial4": table.Int32,
	"bigserial": table.Int64, "serial8": table.Int64}

// typeOf returns the type in which the values of a declared one are stored.
func typeOf(t *parse.Type) (table.Type, error) { return bind.TypeOf(new(catalog.StoredType(t))) }

// castTo returns an expression that is converted to a type.
func castTo(e parse.Expr, t table.Type) parse.Expr {
	typ, _ := parse.TypeNamed(t.Declaration(), e.At()) // Every declaration parses.
	return &parse.Cast{Place: e.At(), X: e, Type: typ}
}

func (r *resolver) columnOf(ctx context.Context, c *parse.ColumnDefinition) (column metadata.Column, err error) {
	if !c.Physical() {
		return column, errorAt(c.Place, "0A000", "a table without a connector cannot have the computed column %s", c.Name).Instead("compute it in a view")
	}
	column = metadata.Column{Name: c.Name, NotNull: c.NotNull, Identity: c.Identity, Always: c.Always}
	column.Padded = c.Type.IsPadded()
	if kind := serialTypes[c.Type.Name]; kind != 0 {
		column.Type.Kind = kind
		column.Identity = true
	} else if column.Type.Type, err = typeOf(c.Type); err != nil {
		return column, err
	}
	switch kind := column.Type.Kind; {
	case column.Identity && (c.Default != nil || kind != table.Int16 && kind != table.Int32 && kind != table.Int64):
		return column, errorAt(c.Place, "22023", "the identity column %s must be an integer without a default", c.Name)
	case column.Identity:
		column.NotNull = true
	}
	column.Default, err = r.defaultText(ctx, c.Default, column.Type.Type)
	return column, err
}

// defaultText checks the default of a column, which may be nil, and returns it as it is stored.
func (r *resolver) defaultText(ctx context.Context, e parse.Expr, t table.Type) (string, error) {
	if e == nil {
		return "", nil
	} else if parse.HasQuery(e) {
		return "", errorAt(e.At(), "0A000", "cannot use a subquery in a DEFAULT expression")
	}
	if _, err := r.evaluate(ctx, e, t); err != nil {
		return "", err
	}
	return r.defaultWithOffsets(ctx, e, t)
}

// withoutStorageParameters returns the options that have an effect, and tells the client of the others.
func (r *resolver) withoutStorageParameters(options []parse.Option) (others []parse.Option) {
	for _, o := range options {
		if o.IsStorageParameter() {
			r.conn.notify("NOTICE", "00000", "the storage parameter %s has no effect", o.Key)
		} else {
			others = append(others, o)
		}
	}
	return others
}

// checkIndexOptions accepts only storage parameters.
func (r *resolver) checkIndexOptions(options []parse.Option) error {
	if others := r.withoutStorageParameters(options); others != nil {
		return errorAt(others[0].Place, "22023", "unrecognised parameter %q", others[0].Key).Instead("remove it")
	}
	return nil
}

func (r *resolver) createTable(ctx context.Context, s *parse.CreateTable) (*Result, error) {
	result := &Result{Tag: "CREATE TABLE"}
	o, err := r.newObject(s.Place, metadata.Table, s.Name, s.Temporary, s.IfNotExists)
	if o == nil {
		return result, err
	} else if _, err := takeRetention(o, r.withoutStorageParameters(s.Options)); err != nil {
		return nil, err
	}
	copied := copiedDefinition{key: s.Key}
	for i := range s.Columns {
		if like := s.Columns[i].Like; like != nil {
			if err := r.addLike(ctx, o, like, &copied); err != nil {
				return nil, err
			}
			continue
		}
		column, err := r.columnOf(ctx, &s.Columns[i])
		o.Columns = append(o.Columns, column)
		if err != nil {
			return nil, err
		}
	}
	if s.Query != nil && s.Columns == nil {
		plan, err := r.bind(ctx, s.Query)
		if err != nil {
			return nil, err
		}
		o.Columns = metadata.ColumnsOf(plan.Columns())
	}
	o.Storage = r.d.newID()
	o.Ready = true
	o.Key = []int{0}
	if copied.key != nil {
		if err := setKey(s.Place, o, copied.key); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(checkColumns(s.Place, o.Columns), defineAppendOnly(o, s), setAppendOnlyOptions(r.catalog, o, s.Options, false)); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(o.Columns, func(c metadata.Column) bool { return c.Padded }) {
		r.conn.notify("NOTICE", "00000", "char(n) is stored as text without trailing spaces; apply rtrim to a padded value "+
			"that is compared with such a column, unless that is a literal or a parameter and the column is read from its table")
	}
	before := *r // The query must not see the new table.
	err = r.edit(create(o))
	for i := 0; i < len(copied.indexes) && err == nil; i++ {
		err = r.createIndex(&parse.CreateIndex{Place: s.Place, Table: []string{r.catalog.Get(o.Schema).Name, o.Name}, Columns: copied.indexes[i]})
	}
	if err != nil || s.Query == nil {
		return result, err
	}
	w, err := before.insert(ctx, o, &parse.Modify{Place: s.Place, Verb: "insert", Query: s.Query, Overriding: true})
	if err != nil {
		return nil, err
	}
	return &Result{Tag: fmt.Sprint("SELECT ", w.count)}, nil
}

func (r *resolver) createExternal(ctx context.Context, s *parse.CreateTable, kind metadata.Kind) error {
	o, err := r.newObject(s.Place, kind, s.Name, s.Temporary, s.IfNotExists)
	if o == nil {
		return err
	} else if s.Query != nil {
		return errorAt(s.Place, "0A000", "in a database, a table with a connector cannot have AS").
			Instead("use CREATE SINK, or declare its columns and use INSERT INTO; or run the statement as a job, with weir sql and without a database")
	}
	if s, err = r.expandLike(ctx, s); err != nil {
		return err
	} else if len(s.Options) == 0 {
		return errorAt(s.Place, "0A000", "a table with a connector needs WITH (connector = '…')").
			Instead("add that clause, or write CREATE TABLE name (LIKE other) for a table that the database stores")
	}
	t := *s
	if t.Options, err = takeRetention(o, s.Options); err != nil {
		return err
	}
	for _, option := range t.Options {
		if shared := sharingOptions[option.Value]; option.Key == "connector" && shared != "" {
			o.Kind = metadata.Source // It cannot be read up to an end.
		}
	}
	if t.Options, err = takeCommitInterval(o, t.Options); err != nil {
		return err
	}
	if err := r.defineExternal(ctx, o, &t); err != nil {
		return err
	}
	if o.Kind == metadata.External {
		return r.edit(create(o))
	}
	if o, err = r.withStorage(ctx, s.Place, o); err != nil {
		return err
	}
	o.FollowsColumns = reloadsItself(o) && !slices.ContainsFunc(s.Columns, parse.ColumnDefinition.Physical)
	r.conn.txn.builds = append(r.conn.txn.builds, o.Storage)
	return r.edit(func(c *metadata.Catalog) error {
		source := *o
		source.Job = jobFor(c, o, fmt.Sprint(o.Storage))
		return create(&source)(c)
	})
}

func (r *resolver) createView(ctx context.Context, s *parse.CreateView) error {
	o, err := r.newObject(s.Place, metadata.View, s.Name, s.Temporary, s.IfNotExists)
	if o == nil {
		return err
	}
	d, _, err := r.defineQuery(ctx, namedQuery(s), false)
	if err != nil {
		return err
	}
	existing := r.catalog.Conflict(o)
	o.Version = d.version
	if existing == nil || !s.Replace || existing.Kind != metadata.View {
		return r.edit(both(d.prerequisites(), create(o)))
	}
	return r.edit(both(d.prerequisites(), update(existing.ID, func(c *metadata.Catalog, view *metadata.Object) error {
		for _, dependent := range c.AllDependents(view.ID) {
			if dependent.Kind != metadata.View && view.Query != d.version.Query {
				if view.Query == d.written { // An earlier release has stored the same query, without offsets.
					return nil
				}
				return Errorf("2BP01", "%s cannot be replaced, because %s is computed from it", c.Describe(view), c.Describe(dependent)).
					WithHint("create a new view, and replace the materialized view with one that reads it")
			}
		}
		err := checkReplacement(c, view, &d.version, false)
		view.Version = withComments(d.version, view.Columns)
		return err
	})))
}

func both(first, second edit) edit {
	return func(c *metadata.Catalog) error {
		if err := first(c); err != nil {
			return err
		}
		return second(c)
	}
}

func (r *resolver) createMaterializedView(ctx context.Context, s *parse.CreateMaterializedView) error {
	o, err := r.newObject(s.Place, metadata.MaterializedView, s.Name, false, s.IfNotExists)
	if o == nil {
		return err
	}
	others, err := takeRetention(o, r.withoutStorageParameters(s.Options))
	skips := false
	for i := 0; i < len(others) && err == nil; i++ {
		skips, err = skipsFailingRows(others[i])
	}
	if err != nil {
		return err
	}
	d, _, err := r.planView(ctx, s.CreateView)
	if err != nil {
		return err
	}
	r.warnAboutInputs(&d.version, d.added)
	for _, path := range d.paths {
		r.conn.notify("NOTICE", "00000", "the view reads %s only once; REFRESH MATERIALIZED VIEW %s FULL reads it again, and CREATE SOURCE can follow new files",
			parse.QuoteString(withoutPasswords(path)), r.catalog.QualifiedName(o))
	}
	existing := r.catalog.Conflict(o)
	o.Version, o.Storage = d.version, r.d.newID()
	o.SkipsFailingRows = skips
	if existing == nil || !s.Replace || existing.Kind != metadata.MaterializedView {
		return r.build(o.Storage, both(d.prerequisites(), create(o)))
	}
	r.noteChangedSettings(existing, &o.Version)
	return r.build(o.Storage, both(d.prerequisites(), update(existing.ID, func(c *metadata.Catalog, view *metadata.Object) error {
		view.Retention = cmp.Or(o.Retention, view.Retention)
		next := o.Version
		if others == nil {
			next.SkipsFailingRows = view.SkipsFailingRows
		}
		return replace(c, view, next)
	})))
}

// replace makes a version the next one of a view, or its current one if that has never been ready.
func replace(c *metadata.Catalog, view *metadata.Object, next metadata.Version) error {
	if err := checkReplacement(c, view, &next, false); err != nil {
		return err
	} else if view.Ready {
		view.Next = &next
	} else {
		view.Version = next
	}
	return nil
}

// build adds an edit whose commit waits for a version to be ready.
func (r *resolver) build(storage metadata.ID, f edit) error {
	err := r.edit(f)
	if err == nil {
		r.conn.txn.builds = append(r.conn.txn.builds, storage)
	}
	return err
}

// warnAboutInputs tells the client where a new job does not read what its query seems to say.
func (r *resolver) warnAboutInputs(v *metadata.Version, added map[metadata.ID]*metadata.Object) {
	for _, id := range v.Inputs {
		if input := cmp.Or(added[id], r.catalog.Get(id)); input.Bounded {
			r.conn.notify("NOTICE", "00000", "%s is bounded, and is stored as it was when it was read; REFRESH SOURCE %s reads it again", input.Name, r.catalog.QualifiedName(input))
		}
	}
}

func (r *resolver) createIndex(s *parse.CreateIndex) error {
	on, err := r.find(s.Place, s.Table, metadata.Table, metadata.MaterializedView, metadata.Source)
	if err != nil {
		return err
	} else if err := r.checkIndexOptions(s.Options); err != nil {
		return err
	} else if on.HasConnector() && on.AppendOnly {
		return errorAt(s.Place, "0A000", "an append-only source cannot have an index").Instead("select its rows in a materialized view, and index that")
	}
	o := &metadata.Object{ID: r.d.newID(), Kind: metadata.Index, Schema: on.Schema, Name: s.Name}
	o.Version = metadata.Version{Columns: metadata.ColumnsOf(on.TableColumns()), Depends: []metadata.ID{on.ID}, Inputs: []metadata.ID{on.ID}, Storage: r.d.newID()}
	for _, name := range s.Columns {
		if i := on.Column(name); i < 0 {
			return errorAt(s.Place, "42703", "column %q does not exist", name)
		} else if !slices.Contains(o.Key, i) {
			o.Key = append(o.Key, i)
		}
	}
	for n := 0; s.Name == "" && (n == 0 || r.catalog.Conflict(o) != nil); n++ {
		o.Name = fmt.Sprintf("%.100s_%.100s_idx%.d", on.Name, strings.Join(s.Columns, "_"), n)
	}
	if r.unlessExists(o, s.IfNotExists) == nil {
		return nil
	}
	d := definition{used: map[metadata.ID]*metadata.Object{on.ID: on}}
	return r.build(o.Storage, both(d.prerequisites(), create(o)))
}
