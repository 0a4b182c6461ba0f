package replica

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Lake is a table format. A replication writes each table through the format's sink for a single table.
type Lake struct {
	Kind string
	// Conflict is wrapped by the errors about the changes of other writers.
	Conflict error
	// Stores reports whether the format has a type. TypeName names a primitive one, and Widens takes two such names.
	Stores   func(table.Type) bool
	TypeName func(table.Type) string
	Widens   func(from, to string) bool
	// Defaults has the options of a table that the user has not set.
	Defaults map[string]string
	// Restrict, if set, converts the name of a schema or a table to one that the catalog allows.
	Restrict func(string) string
	// EmptyPartitionIsNull indicates that a partition column cannot hold an empty string.
	EmptyPartitionIsNull bool
	// Open returns a [connector.TableProvider] of a table's rows.
	Open func(ctx context.Context, d *connector.Definition) (connector.Table, error)

	// Append and Changes return the sinks of tables without and with a key. The names of their files begin with prefix.
	// Their commits fail if another writer has changed the rows. If the context of Append's committer has Replace, its commits
	// replace all rows. They follow the partitioning of the table.
	Append  func(d *connector.Definition, prefix string) (operator.Sink[connector.Row], error)
	Changes func(d *connector.Definition, prefix string) (operator.Sink[flow.Change[connector.Row]], error)
	// Inspect returns nil for a table that does not exist.
	Inspect func(ctx context.Context, d *connector.Definition, o claim.Origin) (*LakeTable, error)
	Create  func(ctx context.Context, d *connector.Definition) error
	// Alter is that of [evolve.Table].
	Alter func(ctx context.Context, d *connector.Definition, changes []evolve.Change) error
	// SetKey is nil unless the format records a key.
	SetKey func(ctx context.Context, d *connector.Definition, key []string) error
	// Files calls do with the storage and the directory of a table that exists.
	Files func(ctx context.Context, d *connector.Definition, do func(ctx context.Context, files Files, root string) error) error
}

// LakeTable is the present state of a table of a [Lake].
type LakeTable struct {
	// Marked indicates that the table has the job's commit marker, whose value is Marker.
	Marked  bool
	Marker  flow.Epoch
	HasRows bool
	Columns []LakeColumn
	Key     []string
	// Partitions has the columns that cannot be dropped, because the table is or was partitioned by them.
	Partitions []string
}

// LakeColumn is a column of a [LakeTable].
type LakeColumn struct {
	Name string
	Has  func(table.Type) bool
}

// lakeTarget is a [Lake] with the user's options.
type lakeTarget struct {
	*Lake
	options map[string]string
}

// notInTableName matches the characters that have a meaning in paths, URLs, patterns or the names of a catalog.
var notInTableName = lazyregexp.New(`[^\pL\pN_-]`)

// NewLakeTarget returns the target that a definition describes: a directory, or a catalog.
func NewLakeTarget(l *Lake, d *connector.Definition) (*Target, error) {
	if d.Option("partition-by") != "" {
		return nil, &connector.OptionError{Option: "partition-by", Reason: "applies to a single table here; " +
			"add WITH ('partition-by' = 'table: column') to REPLICATE, or use replicate.PartitionBy in Go"}
	}
	for _, option := range []string{"table", "location", "add-columns", "stale-rows", "follow"} {
		if d.Option(option) != "" {
			return nil, &connector.OptionError{Option: option, Reason: "applies to a single table, and not to the target of a replication; remove it"}
		}
	}
	t := &lakeTarget{l, d.Options("")}
	delete(t.options, "connector")
	location := d.Option("catalog", "uri", "hive-conf-dir")
	if location == "" {
		var err error
		if location, err = d.Need("path"); err != nil {
			return nil, err
		}
	}
	sample := t.define(&Table{Target: Name{"s", "t"}, Columns: []Column{{Name: "k", Type: table.Int64.Of()}}, Key: []int{0}})
	if _, err := l.Changes(sample, "part"); err != nil {
		return nil, err
	}
	location, _, _ = strings.Cut(location, "?")
	return &Target{Info: operator.SinkInfo{Kind: l.Kind, Attrs: []graph.Attr{{Key: "location", Value: location}}},
		Names:  [2]string{"{schema}.{table}", "{schema}.{table}"},
		Escape: func(name string) string { return notInTableName.ReplaceAllString(name, "_") },
		Type:   func(_ string, c Column) table.Type { return t.stored(c.Type) },
		Widens: func(from, to table.Type) bool {
			was, now := l.TypeName(from), l.TypeName(to)
			return Widens(from, to) && was != "" && (was == now || l.Widens(was, now))
		},
		Check:   t.check,
		lake:    t,
		Accepts: acceptsParsed,
		Writer:  NewStageWriter,
		Committer: func(j *Job, job *operator.CommitterContext) (operator.Committer, error) {
			return newLakeCommitter(j, job, t), nil
		}}, sample.Unknown()
}

// maxLakeDigits is the highest precision of a decimal in Iceberg and Delta Lake.
const maxLakeDigits = 38

func (t *lakeTarget) stored(of table.Type) table.Type {
	item := of
	if of.Kind == table.Array {
		item = of.Item()
	}
	return textUnless(of, t.Stores(of) && (item.Kind != table.Decimal || item.Digits <= maxLakeDigits && item.Scale >= 0 &&
		item.Scale <= item.Digits))
}

// restricted applies [Lake.Restrict]. t may be nil.
func (t *lakeTarget) restricted(n Name) Name {
	if t == nil || t.Restrict == nil {
		return n
	}
	return Name{t.Restrict(n.Schema), t.Restrict(n.Table)}
}

// define returns the definition of a table for the format's sinks.
func (t *lakeTarget) define(of *Table) *connector.Definition { return t.defineNew(of, "") }

// defineNew returns the definition with which a table is created.
func (t *lakeTarget) defineNew(of *Table, partitionBy string) *connector.Definition {
	name, schema := of.Target.String(), of.Schema()
	options := map[string]string{}
	maps.Copy(options, t.Defaults)
	maps.Copy(options, t.options)
	if path, query, hasQuery := strings.Cut(options["path"], "?"); path != "" {
		options["path"] = strings.TrimRight(path, "/") + "/" + strings.ReplaceAll(name, ".", "/")
		if hasQuery {
			options["path"] += "?" + query
		}
	}
	options["stale-rows"] = "delete"
	options["partition-by"] = partitionBy
	if len(of.Key) == 0 {
		maps.DeleteFunc(options, func(option, _ string) bool {
			return option == "stale-rows" || option == "delete-files" || option == "merge-files" && t.Defaults[option] == ""
		})
	}
	return connector.Define(name, schema, options)
}

func (t *lakeTarget) check(of *Table) error {
	if name := of.Target.String(); strings.Contains(name, "..") || strings.HasPrefix(name, ".") {
		return fmt.Errorf("its name in the target, %s, has an empty part", name)
	}
	seen := map[string]string{}
	for _, c := range of.Columns {
		if other, ok := seen[strings.ToLower(c.Name)]; ok {
			return fmt.Errorf("its columns %q and %q differ only in case, so other engines could not read the target", other, c.Name)
		}
		seen[strings.ToLower(c.Name)] = c.Name
	}
	return t.checkSink(of, "")
}

func (t *lakeTarget) checkSink(of *Table, partitionBy string) (err error) {
	if len(of.Key) == 0 {
		_, err = t.Append(t.defineNew(of, partitionBy), "part")
	} else {
		_, err = t.Changes(t.defineNew(of, partitionBy), "part")
	}
	return err
}

// steps returns the changes that turn one definition of a table into a later one.
func (t *lakeTarget) steps(before, after *Table) []evolve.Change {
	a := alteration(before, after)
	for i, m := range a.Modify {
		if t.TypeName(m.From.Type) == t.TypeName(m.To.Type) {
			a.Modify[i].From.Type = m.To.Type
			a.Modify[i].From.Native = m.To.Native
		}
	}
	return keepingOneColumn(a.Steps(), len(a.Drop) == len(before.Columns)+len(before.Retired))
}

// alignment returns the changes that give an existing table the columns of a definition. They do not preserve values. keep spares the
// columns that the definition lacks.
func alignment(existing []LakeColumn, to *Table, keep bool) []evolve.Change {
	a := Alteration{Add: slices.Clone(to.Columns)}
	for _, f := range existing {
		switch at := slices.IndexFunc(a.Add, func(c Column) bool { return strings.EqualFold(c.Name, f.Name) }); {
		case at >= 0 && a.Add[at].Name == f.Name && f.Has(a.Add[at].Type):
			a.Add = slices.Delete(a.Add, at, at+1)
		case at >= 0 || !keep:
			a.Drop = append(a.Drop, f.Name)
		}
	}
	return keepingOneColumn(a.Steps(), len(a.Drop) == len(existing))
}

// keepingOneColumn surrounds changes that drop all columns by a temporary one, because a table must have a column at each step.
func keepingOneColumn(changes []evolve.Change, dropsAll bool) []evolve.Change {
	if !dropsAll {
		return changes
	}
	c := table.Column{Name: "weir_column_0", Type: table.Bool.Of(), Optional: true}
	return slices.Concat([]evolve.Change{{Kind: evolve.AddColumn, Column: c}}, changes, []evolve.Change{{Kind: evolve.DropColumn, Column: c}})
}
