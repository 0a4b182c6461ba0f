package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/format"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// connectorTable is a table of a connector, with the properties that SQL's own options add.
type connectorTable struct {
	connector.TableProvider
	properties table.Properties
	*badRecordHandling
	lookupHandling
	// messages is nil unless all rows are decoded from messages.
	messages *messageTable
}

// Properties implements [connector.TableProvider].
func (t *connectorTable) Properties() table.Properties { return t.properties }

// unbounded returns a table that is planned as a stream, although its source ends.
func unbounded(t connector.TableProvider) *connectorTable {
	return &connectorTable{TableProvider: t, properties: table.Properties{Unbounded: true}, badRecordHandling: &badRecordHandling{}}
}

// driver returns the connector that a table names, or nil for a fixed set of files.
func (n *Session) driver(t *parse.CreateTable) (*connector.Driver, error) {
	name, follows := "", false
	var at parse.Option
	for _, o := range t.Options {
		switch o.Key {
		case "connector":
			name = o.Value
			at = o
		case "follow", monitorInterval:
			follows = true
		}
	}
	if name == "filesystem" {
		name = "file"
	}
	if name == "" || name == "file" && !follows {
		return nil, nil
	}
	if name == "file" && watchedFormat(t) != "" {
		return n.watchDriver(watchedFormat(t)), nil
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
	return nil, parse.Errorf(at.Place, at.Value, "is not a known connector").
		Instead("the connectors are %s", strings.Join(slices.Compact(names), ", "))
}

// ownOptions are those that SQL handles itself.
var ownOptions = append([]string{"connector", "history", historyUntil, historyOverlap,
	"scan.watermark.idle-timeout", exec.MaxFutureOption}, badRecordOptions...)

// definition returns the descriptor of a table for its connector, and separately the options that SQL handles itself.
func (n *Session) definition(t *parse.CreateTable) (d *connector.Definition, own map[string]string, err error) {
	s := table.Schema{Key: t.Key}
	for _, c := range t.Columns {
		if c.As != nil {
			continue
		}
		typ := catalog.StoredType(c.Type)
		of, err := bind.TypeOf(&typ)
		if err != nil {
			return nil, nil, err
		}
		s.Columns = append(s.Columns, table.Column{Name: c.Name, Type: of, Optional: !catalog.NotNull(t, &c)})
	}
	if err := s.Validate(); err != nil && slices.ContainsFunc(t.Columns, parse.ColumnDefinition.Physical) {
		return nil, nil, cmp.Or[error](checkKey(t), parse.Errorf(t.Place, logical.WrittenName(t.Name...), "is not a valid table: %v", err))
	}
	own = map[string]string{}
	options := map[string]string{}
	for _, o := range t.Options {
		to := options
		if slices.Contains(ownOptions, o.Key) || strings.HasPrefix(o.Key, lookupPrefix) {
			to = own
		}
		if to[o.Key], err = n.option(o); err != nil {
			return nil, nil, err
		}
	}
	return connector.Define(logical.WrittenName(t.Name...), s, options), own, nil
}

// checkKey returns an error if the primary key of a table names a computed column, or no column at all.
func checkKey(t *parse.CreateTable) error {
	var names []string
	for _, c := range t.Columns {
		if c.As != nil && slices.Contains(t.Key, c.Name) {
			return parse.Errorf(c.Place, c.Name, "is a computed column, which cannot be part of the primary key").
				Instead("use the columns from which it is computed")
		} else if c.As == nil && !bind.IsChangeColumn(c.Name) {
			names = append(names, c.Name)
		}
	}
	for _, name := range t.Key {
		if !slices.Contains(names, name) {
			return parse.Errorf(t.Place, name, "is part of the primary key, but is not a column of the table").
				Instead("use one of %s", strings.Join(names, ", "))
		}
	}
	return nil
}

// atOption adds to an error about an option the option's position in the statement.
func atOption(t *parse.CreateTable, err error) error {
	o, ok := errors.AsType[*connector.OptionError](err)
	if !ok {
		return err
	}
	at := t.Place
	if i := slices.IndexFunc(t.Options, func(given parse.Option) bool { return given.Key == o.Option }); i >= 0 {
		at = t.Options[i].Place
	}
	located, e := parse.Errorf(at, o.Option, "%s", o.Reason), flow.Explain(err)
	if remedies := e.Remedies(); remedies != nil {
		return located.WithRemedy(e.Code, remedies[0])
	}
	return located
}

// connect opens a table that is read through its connector.
func (n *Session) connect(ctx context.Context, t *parse.CreateTable) (*connectorTable, error) {
	driver, err := n.driver(t)
	if err != nil {
		return nil, err
	}
	t = scanned(t, driver)
	d, own, err := n.definition(t)
	if err != nil {
		return nil, err
	}
	options := connector.Define(d.Name, d.Schema, own)
	idle, err := options.Duration("scan.watermark.idle-timeout")
	if err != nil {
		return nil, atOption(t, err)
	}
	skip := ""
	if hasRecords(driver) {
		skip = n.skipInTable("'bad-records' = 'skip'")
	}
	bad, err := newBadRecordHandling(options, skip)
	if err != nil {
		return nil, atOption(t, err)
	}
	if bad.handling.MaxFuture, err = maxFuture(t, driver, options); err != nil {
		return nil, atOption(t, err)
	}
	d.CheckNested = bad.checksNested
	opened, err := openTable(ctx, t, driver, d)
	if err != nil {
		return nil, atOption(t, err)
	}
	if len(opened.Schema().Columns) == 0 {
		return nil, withoutColumns(t)
	}
	if err := n.checkOptions(d); err != nil {
		return nil, atOption(t, err)
	}
	if columns := d.ColumnsReadAsText(); columns != nil && n.Defining {
		n.WarnOnce("these columns are read as text, so they are compared and sorted by their characters, and not by the rules of their own types: " +
			strings.Join(columns, ", "))
	}
	if opened, err = n.withArchive(ctx, t, driver, d, opened); err != nil {
		return nil, atOption(t, err)
	}
	provider := connector.ProviderOf(opened)
	properties := provider.Properties()
	if m, ok := opened.(*messageTable); ok && m.retracting() {
		properties.Unbounded, properties.Retracting = true, true
		if strings.HasPrefix(formatName(t), "debezium-") {
			n.WarnOnce(fmt.Sprintf("table %s has no primary key, so its rows are wrong if Debezium repeats an event, or if a deletion "+
				"has only the key; add PRIMARY KEY (column) NOT ENFORCED", d.Name))
		}
	}
	if driver.Name == "file" && format.IsChangelog(formatName(t)) && d.Option("follow") != "" && !isFile(d.Option("path")) {
		n.WarnOnce(fmt.Sprintf("table %s follows its files concurrently, so its rows are wrong unless all changes of a key are in one file; "+
			"to read complete files in order, replace follow with 'source.monitor-interval'", d.Name))
	}
	properties.Unbounded, properties.IdleTimeout = properties.Unbounded || n.testing.live, cmp.Or(idle, properties.IdleTimeout)
	if provider, err = n.withHistory(ctx, t, options, opened); err != nil {
		return nil, atOption(t, err)
	}
	lookups, err := newLookupHandling(own, opened, bad, reopener(d, driver.Open))
	messages, _ := opened.(*messageTable)
	return &connectorTable{provider, properties, bad, lookups, messages}, atOption(t, err)
}

// maxFuture reads the limit of a table's event times. A deletion has no event time, and a skipped update would leave a stale row.
func maxFuture(t *parse.CreateTable, driver *connector.Driver, options *connector.Definition) (time.Duration, error) {
	limit, err := options.Duration(exec.MaxFutureOption)
	if limit != 0 && (t.Watermark == nil || !hasRecords(driver) || driver.Upsert || format.IsChangelog(formatName(t))) {
		return 0, invalidOption(exec.MaxFutureOption, "applies only to append-only tables over files, topics and streams that have WATERMARK FOR; remove it")
	}
	return limit, err
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// scanned returns the definition of the rows that a table's connector reads.
func scanned(t *parse.CreateTable, driver *connector.Driver) *parse.CreateTable {
	if hasUpserts(t, driver) {
		return catalog.WithChangeColumns(t)
	}
	return t
}

// checkOptions rejects the options that a connector does not know, and warns about those that have no effect.
func (n *Session) checkOptions(d *connector.Definition) error {
	for _, warning := range d.Ignored() {
		n.WarnOnce(fmt.Sprintf("table %s: %v", d.Name, warning))
	}
	return d.Unknown()
}

// ignoreFormats accepts the formats of a table whose connector has no messages.
func ignoreFormats(d *connector.Definition) {
	for _, option := range []string{"format", "value.format", "key.format"} {
		d.Ignore(option, "has no effect with this connector; remove it")
	}
}

func openTable(ctx context.Context, t *parse.CreateTable, driver *connector.Driver, d *connector.Definition) (connector.Table, error) {
	switch {
	case driver.Open != nil && driver.Name == "file":
		return driver.Open(ctx, d)
	case driver.Open != nil:
		ignoreFormats(d)
		d.Metadata = map[string]string{}
		for _, c := range t.Columns {
			if c.From != "" {
				d.Metadata[c.Name] = c.From
			}
		}
		return driver.Open(ctx, d)
	case driver.Read == nil:
		return nil, &connector.OptionError{Option: "connector", Reason: fmt.Sprintf("is %s, which can only be written", driver.Name)}
	}
	return openMessages(ctx, t, driver, d)
}

// Watermark returns the WATERMARK clause of a table's view, or nil.
func (n *Session) Watermark(v *parse.CreateView) *parse.Watermark {
	if t := n.catalog.Table(catalog.Name(v.Name)); t != nil {
		return t.Watermark
	}
	return nil
}

// changelogOutput prepends a column to a changelog result: "+" for an insertion and "-" for a retraction.
type changelogOutput struct{ Output }

func (c changelogOutput) Begin(columns []table.Column) error {
	return c.Output.Begin(append([]table.Column{{Name: "change", Type: table.Text.Of()}}, columns...))
}

func (c changelogOutput) Rows(rows *table.Chunk) error {
	signs := table.NewVector(table.InTexts, rows.Rows)
	for i := range signs.Texts {
		signs.Texts[i] = "+"
		if rows.Back(i) {
			signs.Texts[i] = "-"
		}
	}
	with := *rows
	with.Columns = append([]table.Vector{signs}, rows.Columns...)
	return c.Output.Rows(&with)
}

// Key returns the primary key of a table's view, or nil.
func (n *Session) Key(v *parse.CreateView) []string {
	if t := n.catalog.Table(catalog.Name(v.Name)); t != nil {
		return t.Key
	}
	return nil
}
