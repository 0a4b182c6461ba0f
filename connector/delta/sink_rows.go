package delta

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// appendRows is [Sink] for the rows of a definition.
func appendRows(d *connector.Definition) (operator.Sink[connector.Row], error) {
	location, catalog, err := tableOf(d)
	if err != nil {
		return nil, err
	}
	d.Option("follow") // The same definition may be read.
	for _, c := range d.Schema.Columns {
		if !lake.Storable(c.Type, types) {
			return nil, fmt.Errorf("delta: the column %q has type %s, which cannot be written to Delta Lake: "+
				"use a type such as text, timestamptz or numeric(18,2)", c.Name, c.Type.Declaration())
		}
	}
	w := &writing{location: location, catalog: catalog, columns: d.Schema, sql: true}
	if list := d.Option("partition-by"); list != "" {
		for name := range strings.SplitSeq(list, ",") {
			w.partitions = append(w.partitions, strings.TrimSpace(name))
		}
	}
	if err := cmp.Or(lake.Writable("delta", location), checkNames(w.columns.Columns), w.findPartitions()); err != nil {
		return nil, err
	}
	return newSink(w, nil, func(location string) *file.Sink[connector.Row] {
		files := file.RowSink(location, "parquet", d.Schema.Columns, file.NestedColumns(nil))
		if len(w.partitions) == 0 {
			return files
		}
		return files.PartitionBy(func(row connector.Row) string {
			return w.folder(func(i int) string { return rowValue(w.columns.Columns[w.indexes[i]].Type.Kind, &row[w.indexes[i]]) })
		})
	}), nil
}

// rowValue is valueOf for a value of a row.
func rowValue(k table.Kind, v *connector.Value) string {
	switch {
	case v.Null:
		return ""
	case k == table.Bool:
		return strconv.FormatBool(v.Integer != 0)
	case k == table.Date:
		return time.Unix(v.Integer*24*60*60, 0).UTC().Format(time.DateOnly)
	case k == table.Instant, k == table.Timestamp:
		return time.UnixMicro(v.Integer).UTC().Format(partitionTime)
	case k.Store() == table.InIntegers:
		return strconv.FormatInt(v.Integer, 10)
	}
	return v.Text
}
