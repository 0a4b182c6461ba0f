package delta

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/parquet"
)

// A checkpoint has the sum of all actions up to a version, as rows of a Parquet file with a column for each kind ("Checkpoints" in
// PROTOCOL.md). So a reader need not read all commits.

// every is how many commits there are from one checkpoint to the next.
const every = 10

// kept is how long it stays in checkpoints that a file was removed: the table's files are kept as long for older readers.
const kept = 7 * 24 * time.Hour

func leaf(name string, p parquet.Physical, m parquet.Meaning) parquet.Field {
	return parquet.Field{Schema: parquet.Schema{Name: name, Physical: p, Meaning: m, Optional: true}}
}

func text(name string) parquet.Field       { return leaf(name, parquet.Bytes, parquet.Text) }
func long(name string) parquet.Field       { return leaf(name, parquet.Int64, parquet.Plain) }
func integer(name string) parquet.Field    { return leaf(name, parquet.Int32, parquet.Plain) }
func boolean(name string) parquet.Field    { return leaf(name, parquet.Bool, parquet.Plain) }
func stringMap(name string) parquet.Field  { return parquet.MapOf(name, text(""), text("")) }
func stringList(name string) parquet.Field { return parquet.ListOf(name, text("")) }

// checkpointSchema has a column for each kind of action.
var checkpointSchema = []parquet.Field{
	parquet.StructOf("txn", text("appId"), long("version"), long("lastUpdated")),
	parquet.StructOf("add", text("path"), stringMap("partitionValues"), long("size"), long("modificationTime"), boolean("dataChange"),
		text("stats"), stringMap("tags")),
	parquet.StructOf("remove", text("path"), long("deletionTimestamp"), boolean("dataChange")),
	parquet.StructOf("metaData", text("id"), text("name"), text("description"), parquet.StructOf("format", text("provider"), stringMap("options")),
		text("schemaString"), stringList("partitionColumns"), stringMap("configuration"), long("createdTime")),
	parquet.StructOf("protocol", integer("minReaderVersion"), integer("minWriterVersion"), stringList("readerFeatures"), stringList("writerFeatures")),
}

// checkpoint adds what a checkpoint's file has.
func (l *log) checkpoint(ctx context.Context, name string, s *state) error {
	data, err := l.Read(ctx, l.entry(name))
	if err != nil {
		return fmt.Errorf("delta: reading the checkpoint %s of %s: %w", name, l.at, err)
	}
	fail := func(err error) error {
		return fmt.Errorf("delta: the checkpoint %s of %s cannot be read: %w", name, l.at, err)
	}
	r := bytes.NewReader(data)
	footer, err := parquet.ReadFooter(r, r.Size())
	if err != nil {
		return fail(err)
	}
	err = footer.ReadJSON(r, wanted, func(row []byte) error {
		var a action
		if err := json.Unmarshal(row, &a); err != nil {
			return err
		}
		s.apply([]action{a})
		return nil
	})
	if err != nil {
		return fail(err)
	}
	return nil
}

// wanted selects the known kinds of actions, without their parsed statistics and partition values, which may be of any type.
func wanted(path []string) bool {
	known := slices.ContainsFunc(checkpointSchema, func(f parquet.Field) bool { return f.Name == path[0] })
	return known && (len(path) < 2 || !strings.HasSuffix(path[1], "_parsed"))
}

// listed makes pairs a list, as checkpoints have them.
func (p pairs) listed() []pair {
	list := make([]pair, 0, len(p))
	for _, k := range slices.Sorted(maps.Keys(p)) {
		list = append(list, pair{k, p[k]})
	}
	return list
}

// sum writes the checkpoint of a state.
func (l *log) sum(ctx context.Context, s *state) error {
	type object = map[string]any
	lines := []object{{"protocol": s.protocol}, {"metaData": object{
		"id": s.metaData.ID, "name": s.metaData.Name, "description": s.metaData.Description, "schemaString": s.metaData.SchemaString,
		"format":           object{"provider": s.metaData.Format.Provider, "options": s.metaData.Format.Options.listed()},
		"partitionColumns": append([]string{}, s.metaData.PartitionColumns...), "configuration": s.metaData.Configuration.listed(), "createdTime": s.metaData.CreatedTime,
	}}}
	for _, id := range slices.Sorted(maps.Keys(s.txns)) {
		lines = append(lines, object{"txn": s.txns[id]})
	}
	for _, f := range s.ordered() {
		tags := any(f.Tags.listed())
		if f.Tags == nil {
			tags = nil
		}
		lines = append(lines, object{"add": object{"path": f.Path, "partitionValues": f.PartitionValues.listed(), "size": f.Size,
			"modificationTime": f.ModificationTime, "dataChange": false, "stats": f.Stats, "tags": tags}})
	}
	for _, path := range slices.Sorted(maps.Keys(s.removed)) {
		if f := s.removed[path]; time.Since(time.UnixMilli(f.DeletionTimestamp)) < kept {
			lines = append(lines, object{"remove": f})
		}
	}
	var out bytes.Buffer
	w, err := parquet.NewNestedWriter(&out, checkpointSchema, parquet.Snappy, parquet.CreatedBy("", ""))
	if err != nil {
		return err
	}
	for _, line := range lines {
		b, err := json.Marshal(line)
		if err != nil {
			return err
		}
		if err := w.WriteJSON(b); err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	if err := l.Set(ctx, l.entry(fmt.Sprintf("%020d.checkpoint.parquet", s.version)), out.Bytes()); err != nil {
		return err
	}
	b, err := json.Marshal(object{"version": s.version, "size": len(lines)})
	if err != nil {
		return err
	}
	return l.Set(ctx, l.entry("_last_checkpoint"), b)
}
