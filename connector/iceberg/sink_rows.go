package iceberg

import (
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

var rowType = reflect.TypeFor[connector.Row]()

func appendRows(d *connector.Definition) (operator.Sink[connector.Row], error) {
	w, err := writingOf(d, false)
	return &sink[connector.Row]{written{w: w}}, err
}

func changeRows(d *connector.Definition) (operator.Sink[flow.Change[connector.Row]], error) {
	w, err := writingOf(d, true)
	return &changeSink[connector.Row]{written{w: w}}, err
}

// writingOf is how the rows of a definition are written.
func writingOf(d *connector.Definition, changes bool, opts ...SinkOption) (w *writing, err error) {
	w = &writing{row: rowType, columns: d.Schema, keys: d.Schema.Key, changes: changes, location: d.Option("location")}
	if w.name, w.catalog, err = nameOf(d); err != nil {
		return nil, err
	}
	if w.partitions, err = partitionsOf(d); err != nil {
		return nil, err
	}
	r := d.Reader()
	w.expire = forever
	if !strings.EqualFold(r.Option("expire-after"), "never") {
		w.expire = r.Duration("expire-after")
	}
	w.merge = int(r.Int("merge-files", 0, 2, math.MaxInt))
	w.addColumns = r.Bool("add-columns", false)
	w.ignoreRollbacks = r.Bool("ignore-rollbacks", false)
	w.staleRows = resync.PolicyOf(r, changes)
	w.positionDeletes = r.OneOf("delete-files", "equality", "position") == "position"
	if r.Option("delete-files") != "" && !changes {
		r.Fail("delete-files", "applies only to a table with a primary key; remove it")
	}
	if err := r.Err(); err != nil {
		return nil, err
	}
	d.Option("follow") // The same definition may be read.
	for _, c := range d.Schema.Columns {
		if !lake.Storable(c.Type, types) {
			return nil, lake.Unstorable(c.Type, fmt.Errorf("iceberg: the column %q has type %s, which Iceberg does not support",
				c.Name, c.Type.Declaration()))
		}
	}
	for _, o := range opts {
		o.sink(w)
	}
	return w, w.learn()
}

// partitionForm is one of those in a list: city, day(at), bucket(id, 16).
var partitionForm = lazyregexp.New(`^\s*(?:(year|month|day|hour)\(\s*([^(),]+?)\s*\)|(bucket|truncate)\(\s*([^(),]+?)\s*,\s*(\d{1,9})\s*\)|([^(),]+?))\s*(?:,|$)`)

func partitionsOf(d *connector.Definition) (all []Partition, err error) {
	for rest := d.Option("partition-by"); strings.TrimSpace(rest) != ""; {
		m := partitionForm.FindStringSubmatch(rest)
		if m == nil {
			return nil, &connector.OptionError{Option: "partition-by", Reason: fmt.Sprintf("is invalid at %q: list columns such as 'city, day(at), bucket(id, 16)'", rest)}
		}
		width, _ := strconv.Atoi(m[5]) // of the forms that have one
		rest = rest[len(m[0]):]
		switch {
		case m[1] != "":
			all = append(all, Partition{m[2], transform(m[1]), m[2] + "_" + m[1]})
		case m[3] == "bucket":
			all = append(all, Bucket(m[4], width))
		case m[3] != "":
			all = append(all, Truncate(m[4], width))
		default:
			all = append(all, Identity(m[6]))
		}
	}
	return all, nil
}

// partitionsBy reports whether the sink can derive partition values from a column.
func (w *writing) partitionsBy(name string) bool {
	k := w.columns.Columns[w.columns.Find(name)].Type.Kind
	return k.Store() != table.InFloats && (w.row != rowType || k != table.Decimal && k != table.UUID && k != table.TimeOfDay)
}

// field finds the value of a column in a record.
func (w *writing) field(name string) lake.RowField { return lake.FieldOf(w.row, w.columns, name) }
