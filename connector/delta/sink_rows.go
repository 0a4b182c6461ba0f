package delta

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// appendRows is [Sink] for the rows of a definition.
func appendRows(d *connector.Definition) (operator.Sink[connector.Row], error) {
	w, err := writingOf(d, nil)
	if err != nil {
		return nil, err
	}
	return newSink[connector.Row](w, nil), nil
}

// changeRows is [ChangeSink] for the rows of a definition.
func changeRows(d *connector.Definition) (operator.Sink[flow.Change[connector.Row]], error) {
	if len(d.Schema.Key) == 0 {
		return nil, flow.CodeKeyRequired.Wrap(errors.New("delta: changes require a primary key"), flow.AddPrimaryKey.Remedy())
	}
	w, err := writingOf(d, d.Schema.Key)
	if err != nil {
		return nil, err
	}
	return &changeSink[connector.Row]{newSink[connector.Row](w, nil)}, nil
}

func writingOf(d *connector.Definition, keys []string) (w *writing, err error) {
	w = &writing{columns: d.Schema, keys: keys, properties: propertiesOf(d), sql: true}
	if w.location, w.catalog, err = tableOf(d); err != nil {
		return nil, err
	}
	d.Option("follow") // The same definition may be read.
	for _, c := range d.Schema.Columns {
		if err := checkStorable(c); err != nil {
			return nil, fmt.Errorf("delta: %w", err)
		}
	}
	r := d.Reader()
	w.partitions = r.List("partition-by")
	w.staleRows = resync.PolicyOf(r, w.keyed())
	if r.Option("merge-files") != "" && !w.keyed() {
		r.Fail("merge-files", "applies only to a table with a primary key; remove it")
	}
	w.merge = int(r.Int("merge-files", 0, 2, math.MaxInt))
	return w, cmp.Or(r.Err(), lake.Writable("delta", w.location), checkNames(w.columns.Columns),
		w.findPartitions(), w.checkKeys(), w.checkProperties())
}

// propertiesOf returns the options that are table properties.
func propertiesOf(d *connector.Definition) map[string]string {
	all := map[string]string{}
	for name, value := range d.Options("delta.") {
		all["delta."+name] = value
	}
	return all
}

func checkStorable(c table.Column) error {
	if lake.Storable(c.Type, types) {
		return nil
	}
	return lake.Unstorable(c.Type, fmt.Errorf("the column %q has type %s, which cannot be written to Delta Lake",
		c.Name, c.Type.Declaration()))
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
