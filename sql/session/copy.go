package session

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// copyTo runs COPY. A single file is written by the session, in the order of the rows. A directory is written by a job.
func (n *Session) copyTo(ctx context.Context, c *parse.Copy) error {
	t, err := copyTarget(c)
	if err != nil {
		return err
	}
	expanded := *c
	if expanded.Options, err = n.expand(c.Options); err != nil {
		return err
	} else if _, err := copyTarget(&expanded); err != nil {
		return err
	} else if !writesDirectory(&expanded) {
		return atOption(t, n.export(ctx, &expanded))
	}
	_, err = n.fill(ctx, t)
	return err
}

// copyTable is the name of the table that a COPY writes.
const copyTable = "COPY"

// copyTarget returns the CREATE TABLE … AS that is equivalent to a COPY into a directory.
func copyTarget(c *parse.Copy) (*parse.CreateTable, error) {
	t := &parse.CreateTable{Place: c.Place, Name: []string{copyTable}, Options: c.Options, Query: c.Query}
	if !hasOption(t.Options, "format") {
		t.Options = append(slices.Clip(t.Options), parse.Option{Place: c.Place, Key: "format", Value: "csv"})
	}
	known := optionMap(slices.DeleteFunc(slices.Clone(c.Options), func(o parse.Option) bool { return o.Key != "path" && hasVariable(o) }))
	if writesDirectory(c) && !hasOption(c.Options, "format") {
		known["format"] = "csv"
	}
	return t, atOption(t, cmp.Or(file.CheckWriting(connector.Define("", table.Schema{}, known)), checkExtension(known, writesDirectory(c))))
}

// checkExtension rejects a path that names another format or compression than COPY writes, because readers rely on it.
func checkExtension(options map[string]string, directory bool) error {
	named, compression := formatOfPath(options["path"])
	differs := func(option, want string) bool {
		return want != "" && options[option] != "" && !strings.EqualFold(options[option], want)
	}
	switch {
	case named != "" && !slices.Contains([]string{"csv", "json", "parquet", "avro", "xlsx"}, named):
		return invalidOption("path", "has the extension of the format %s, which COPY cannot write; use .csv, .json, .parquet, .avro or .xlsx", named)
	case differs("format", named):
		return invalidOption("path", "has the extension of the format %s, but COPY would write %s; change the extension, or write (format %[1]s)", named, options["format"])
	case !directory && differs("compression", compression):
		return invalidOption("path", "has the extension of %s, but the compression is %s; change one of them", compression, options["compression"])
	}
	return nil
}

func writesDirectory(c *parse.Copy) bool {
	return strings.HasSuffix(c.Options[0].Value, "/") || hasOption(c.Options, "partition_by")
}

func optionMap(options []parse.Option) map[string]string {
	all := map[string]string{}
	for _, o := range options {
		all[o.Key] = o.Value
	}
	return all
}

func hasOption(options []parse.Option, key string) bool {
	return slices.ContainsFunc(options, func(o parse.Option) bool { return o.Key == key })
}

// export writes the result of a query to one file.
func (n *Session) export(ctx context.Context, c *parse.Copy) (err error) {
	columns, err := n.columns(ctx, c.Query) // Unlike those of a plan, they have their shapes.
	if err != nil {
		return err
	}
	p, err := n.compileQuery(ctx, c.Query)
	if err != nil {
		return err
	}
	if p.Unbounded() && (!endsAtLimit(c.Query) || p.Sinks()[0].Retracting()) {
		return parse.Errorf(c.Query.Place, "", "the query reads an unbounded table, so the file would never be complete").
			Instead("end the path with a slash to write files into a directory")
	}
	to, err := file.NewExport(connector.Define("", table.Schema{Columns: table.UniqueNames(columns)}, optionMap(c.Options)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	return n.runQuery(ctx, p, exportOutput{ctx, to}, nil)
}

type exportOutput struct {
	ctx context.Context
	to  *file.Export
}

func (exportOutput) Begin([]table.Column) error  { return nil }
func (o exportOutput) Rows(c *table.Chunk) error { return o.to.Write(c) }

func (o exportOutput) End() error {
	if err := o.ctx.Err(); err != nil { // A query that was stopped has not returned all rows.
		return err
	}
	return o.to.Commit()
}

// createTable defines a table with a connector. With AS, it also writes the rows of the query.
func (n *Session) createTable(ctx context.Context, t *parse.CreateTable) (err error) {
	name := catalog.Name(t.Name)
	if t.Like != nil {
		if err := n.Discover(ctx, t.Like.Place, t.Like.Table); err != nil {
			return err
		}
	}
	if t, err = n.catalog.ExpandLike(t); err != nil {
		return err
	}
	if t, err = n.withPlanningOptions(t); err != nil {
		return err
	}
	if t, err = n.resolveJDBC(t); err != nil {
		return err
	}
	if t.Query != nil {
		if t.IfNotExists && (slices.Contains(n.Names(), name) || n.Given[name] != nil) {
			return nil
		}
		if t, err = n.fill(ctx, t); err != nil {
			return err
		}
	}
	if t, err = n.withSchemaColumns(ctx, t); err != nil {
		return err
	}
	view, err := n.tableView(t)
	if err != nil {
		return err
	}
	return n.catalog.CreateTable(t, view, n.Given[name] != nil)
}

// fill runs the job of CREATE TABLE … AS, and returns the definition with the query's columns. It leaves the catalog
// unchanged.
func (n *Session) fill(ctx context.Context, t *parse.CreateTable) (*parse.CreateTable, error) {
	defined, err := n.createTarget(ctx, t)
	if err != nil {
		return nil, err
	}
	err = n.execute(ctx, jobStatement{inserts: insertOf(t)})
	return defined, cmp.Or(err, n.catalog.Drop(&parse.Drop{Name: t.Name}))
}

func insertOf(t *parse.CreateTable) []*parse.Insert {
	s := &parse.Insert{Place: t.Place, Table: t.Name, Query: t.Query}
	if catalog.Name(t.Name) == copyTable {
		s.Path = optionMap(t.Options)["path"]
	}
	return []*parse.Insert{s}
}

// createTarget defines the table of CREATE TABLE … AS for its job, and returns the definition for later statements. Unless
// the options say otherwise, the job refuses a directory that has the results of an earlier run.
func (n *Session) createTarget(ctx context.Context, t *parse.CreateTable) (*parse.CreateTable, error) {
	t, err := n.withPlanningOptions(t)
	if err != nil {
		return nil, err
	}
	defined := *t
	defined.Query = nil
	if t.Columns == nil {
		columns, err := n.columns(ctx, t.Query)
		if err == nil {
			defined.Columns, err = declare(t.Place, table.UniqueNames(columns))
		}
		if err != nil {
			return nil, err
		}
	}
	first := defined
	if driver, err := n.sinkDriver(t); err == nil && driver.Name == "file" && !hasOption(t.Options, "if_exists") {
		first.Options = append(slices.Clip(t.Options), parse.Option{Place: t.Place, Key: "if_exists", Value: "fail"})
	}
	return &defined, n.createTable(ctx, &first)
}

// declare returns the definitions of columns.
func declare(at parse.Place, columns []table.Column) ([]parse.ColumnDefinition, error) {
	all := make([]parse.ColumnDefinition, len(columns))
	for i, c := range columns {
		typ, err := parse.TypeNamed(c.Type.Declaration(), at)
		all[i] = (parse.ColumnDefinition{Place: at, Name: c.Name, Type: typ})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// writtenQuery returns the query whose rows COPY or CREATE TABLE … AS writes outside the session, and otherwise nil.
func writtenQuery(s parse.Statement) *parse.Query {
	switch s := s.(type) {
	case *parse.Copy:
		return s.Query
	case *parse.CreateTable:
		if s.Options != nil {
			return s.Query
		}
	}
	return nil
}
