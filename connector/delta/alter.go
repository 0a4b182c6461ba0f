package delta

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// AlterTable applies changes to a table in one version, as [evolve.Table] describes. The definition has the options of [Driver]; its
// columns are ignored.
//
// Renaming and dropping columns requires column mapping, and widening them requires type widening. A table that lacks the feature
// gets it if the definition has the option 'delta.columnMapping.mode' = 'name' or 'delta.enableTypeWidening' = 'true'.
func AlterTable(ctx context.Context, d *connector.Definition, changes []evolve.Change) (err error) {
	w := &writing{properties: propertiesOf(d), sql: true}
	if w.location, w.catalog, err = tableOf(d); err != nil {
		return err
	}
	if err := cmp.Or(lake.Writable("delta", w.location), w.checkProperties()); err != nil {
		return err
	}
	return administer(ctx, w, func(c *committer, s *state) ([]action, error) { return c.alter(s, changes) })
}

// administer commits the actions that build returns, if any, outside a job.
func administer(ctx context.Context, w *writing, build func(*committer, *state) ([]action, error)) (err error) {
	c := &committer{ctx: &operator.CommitterContext{}, w: w, seen: progress{position: noPosition},
		filesAt: func(string) (files operator.Committer, _ error) { return files, nil }} // It commits no data files.
	if ctx, err = c.enter(ctx); err != nil {
		return err
	}
	err = c.commit(ctx, func(s *state) ([]action, error) { return build(c, s) })
	if c.log != nil {
		err = errors.Join(err, c.log.Close())
	}
	return failed(err)
}

// TruncateTable removes all rows of a table in one version. See [AlterTable].
func TruncateTable(ctx context.Context, d *connector.Definition) error {
	return AlterTable(ctx, d, []evolve.Change{{Kind: evolve.Truncate}})
}

// alter returns the commit of the changes, or nil if the table has their effect.
func (c *committer) alter(s *state, changes []evolve.Change) (actions []action, err error) {
	if s.Version == newest {
		return nil, fmt.Errorf("delta: %w at %s", ErrNoTable, c.log.at)
	}
	if err := s.protocol.writable(&s.metaData); err != nil {
		return nil, fmt.Errorf("delta: altering %s: %w", c.log.at, err)
	}
	a := &alteration{header: s.header, wanted: c.w.properties}
	if a.schema, err = s.metaData.schema(); err != nil {
		return nil, err
	}
	altered, err := lake.Alter("delta", c.log.at, a, changes, s.metaData.property(lake.AlteredProperty))
	operation := "TRUNCATE"
	switch {
	case err != nil:
		return nil, err
	case altered != "" && c.table != nil:
		first := changes[slices.IndexFunc(changes, func(c evolve.Change) bool { return c.Kind != evolve.Truncate })]
		return nil, lake.Refused("delta", c.table.name, first, errors.New("its catalog would keep the old columns; alter it in Spark or Databricks"))
	case altered != "":
		a.metaData.setSchema(a.schema)
		a.metaData.set(lake.AlteredProperty, altered)
		operation = "UPDATE SCHEMA"
		if !reflect.DeepEqual(a.protocol, s.protocol) {
			actions = append(actions, action{Protocol: &a.protocol})
		}
		actions = append(actions, action{MetaData: &a.metaData})
	}
	if lake.Truncates(changes) && len(s.files) > 0 {
		if s.metaData.enabled(appendOnlyProperty) {
			return nil, lake.Refused("delta", c.log.at, evolve.Change{Kind: evolve.Truncate},
				fmt.Errorf("it is append-only; unset its property %s", appendOnlyProperty))
		}
		for _, f := range s.ordered() {
			actions = append(actions, removal(&f, true))
		}
		actions = append(actions, forgetRows(s)...)
	}
	if actions == nil {
		return nil, nil
	}
	return append([]action{operationInfo(s, operation)}, actions...), nil
}

// alteration implements [lake.Columns].
type alteration struct {
	header
	schema schema
	wanted map[string]string // the properties by which the caller permits an upgrade of the table
}

func (a *alteration) Find(name string) string {
	if c := a.schema.find(name); c != nil {
		return c.Name
	}
	return ""
}

func (a *alteration) Holds(name string, t table.Type) bool {
	return new(a.schema.find(name).field()).Mismatch(t, types) == ""
}

func (a *alteration) Add(c table.Column) error {
	if err := cmp.Or(checkStorable(c), checkNames([]table.Column{c})); err != nil {
		return err
	}
	added := []column{newColumn(c)}
	if a.protocol.mappingMode(&a.metaData) != unmapped {
		if a.metaData.property(lastIDProperty) == "" {
			return fmt.Errorf("it has column mapping without the property %s; restore its log from a backup", lastIDProperty)
		}
		a.metaData.mapColumns(added, uniqueName)
	}
	if added[0].hasType("timestamp_ntz") {
		a.protocol = a.protocol.with("timestampNtz")
	}
	a.schema.Fields = append(a.schema.Fields, added...)
	return nil
}

// needMapping enables column mapping if the caller permits it.
func (a *alteration) needMapping() error {
	switch {
	case a.protocol.mappingMode(&a.metaData) != unmapped:
		return nil
	case a.wanted[mappingProperty] != string(byName):
		return fmt.Errorf("it has no column mapping; set the table option '%s' = 'name', which its readers must support", mappingProperty)
	}
	a.protocol = a.protocol.with("columnMapping")
	a.metaData.set(mappingProperty, string(byName))
	a.metaData.mapColumns(a.schema.Fields, sameName)
	return nil
}

func (a *alteration) partitionIndex(name string) int {
	return slices.IndexFunc(a.metaData.PartitionColumns, func(p string) bool { return strings.EqualFold(p, name) })
}

func (a *alteration) Drop(name string) error {
	switch {
	case a.partitionIndex(name) >= 0:
		return errors.New("it is partitioned by that column; write to another table")
	case len(a.schema.Fields) == len(a.metaData.PartitionColumns)+1:
		return errors.New("its data files would have no column; add the other columns first")
	}
	if err := a.needMapping(); err != nil {
		return err
	}
	a.schema.Fields = slices.DeleteFunc(a.schema.Fields, func(c column) bool { return c.Name == name })
	return nil
}

func (a *alteration) Rename(from, to string) error {
	if err := a.needMapping(); err != nil {
		return err
	}
	if i := a.partitionIndex(from); i >= 0 {
		a.metaData.PartitionColumns = slices.Replace(slices.Clone(a.metaData.PartitionColumns), i, i+1, to)
	}
	a.schema.find(from).Name = to
	return nil
}

func (a *alteration) Widen(name string, t table.Type) error {
	c := a.schema.find(name)
	from, to := c.field().Type, typeName(t)
	switch {
	case !isWidening(from, to):
		return fmt.Errorf("the format cannot widen the type %s to that one; add a new column, or write to another table", from)
	case !a.metaData.enabled(wideningProperty) && a.wanted[wideningProperty] != "true":
		return fmt.Errorf("it has no type widening; set the table option '%s' = 'true', which its readers must support", wideningProperty)
	}
	a.metaData.set(wideningProperty, "true")
	a.protocol = a.protocol.with("typeWidening")
	if to == "timestamp_ntz" {
		a.protocol = a.protocol.with("timestampNtz")
	}
	var earlier struct {
		Changes []any `json:"delta.typeChanges"`
	}
	_ = json.Unmarshal(c.Metadata, &earlier) // The metadata is optional.
	c.annotate("delta.typeChanges", append(earlier.Changes, typeChange{from, to}))
	c.Type, _ = json.Marshal(to) // A string cannot fail.
	return nil
}
