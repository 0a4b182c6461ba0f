package delta

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/format/parquet"
)

// A Delta checkpoint has the reconciled actions of a version as the rows of a Parquet file, so that readers need not
// replay the whole log ("Checkpoints" in PROTOCOL.md).

func leaf(name string, p parquet.Physical, m parquet.Meaning) parquet.Field {
	return parquet.Field{Schema: parquet.Schema{Name: name, Physical: p, Meaning: m, Optional: true}}
}

func text(name string) parquet.Field       { return leaf(name, parquet.Bytes, parquet.Text) }
func long(name string) parquet.Field       { return leaf(name, parquet.Int64, parquet.Plain) }
func integer(name string) parquet.Field    { return leaf(name, parquet.Int32, parquet.Plain) }
func boolean(name string) parquet.Field    { return leaf(name, parquet.Bool, parquet.Plain) }
func stringMap(name string) parquet.Field  { return parquet.MapOf(name, text(""), text("")) }
func stringList(name string) parquet.Field { return parquet.ListOf(name, text("")) }

// fileAction returns the column of add or remove actions: the fields that they share, and their own.
func fileAction(name string, own ...parquet.Field) parquet.Field {
	vector := parquet.StructOf("deletionVector", text("storageType"), text("pathOrInlineDv"), integer("offset"), integer("sizeInBytes"),
		long("cardinality"), long("maxRowIndex"))
	shared := []parquet.Field{text("path"), stringMap("partitionValues"), long("size"), boolean("dataChange"), vector, long("baseRowId"),
		long("defaultRowCommitVersion")}
	return parquet.StructOf(name, append(shared, own...)...)
}

// checkpointSchema has a column for each kind of action.
var checkpointSchema = []parquet.Field{
	parquet.StructOf("txn", text("appId"), long("version"), long("lastUpdated")),
	fileAction("add", long("modificationTime"), text("stats"), stringMap("tags"), text("clusteringProvider")),
	fileAction("remove", long("deletionTimestamp"), boolean("extendedFileMetadata")),
	parquet.StructOf("metaData", text("id"), text("name"), text("description"),
		parquet.StructOf("format", text("provider"), stringMap("options")),
		text("schemaString"), stringList("partitionColumns"), stringMap("configuration"), long("createdTime")),
	parquet.StructOf("protocol", integer("minReaderVersion"), integer("minWriterVersion"), stringList("readerFeatures"),
		stringList("writerFeatures")),
	parquet.StructOf("domainMetadata", text("domain"), text("configuration"), boolean("removed")),
}

// readCheckpoint adds the actions in a file of a checkpoint, and in its sidecars, to a state.
func (l *log) readCheckpoint(ctx context.Context, name string, s *state) error {
	sidecars, err := l.readActions(ctx, name, s)
	for i := 0; i < len(sidecars) && err == nil && !l.headerOnly; i++ {
		// The path may be absolute, but the file is always in the table's own directory of sidecars.
		var unescaped string
		if unescaped, err = url.PathUnescape(sidecars[i]); err != nil {
			return fmt.Errorf("delta: the checkpoint %s of %s has an invalid path: %w", name, l.at, err)
		}
		_, err = l.readActions(ctx, "_sidecars/"+path.Base(unescaped), s)
	}
	return err
}

// readActions adds the actions in one JSON or Parquet file to a state, and returns the sidecars that it references.
func (l *log) readActions(ctx context.Context, name string, s *state) (sidecars []string, _ error) {
	data, err := l.Read(ctx, l.entry(name))
	if err != nil {
		return nil, fmt.Errorf("delta: reading the checkpoint %s of %s: %w", name, l.at, err)
	}
	each := func(rows []byte) error {
		actions, err := parseActions(rows)
		s.reconcile(actions)
		for i := range actions {
			if f := actions[i].Sidecar; f != nil {
				sidecars = append(sidecars, f.Path)
			}
		}
		return err
	}
	var footer *parquet.Footer
	if r := bytes.NewReader(data); strings.HasSuffix(name, ".json") {
		err = each(data)
	} else if footer, err = parquet.ReadFooter(r, r.Size()); err == nil && l.headerOnly {
		err = footer.ReadJSON(r, func(path []string) bool { return (path[0] == "protocol" || path[0] == "metaData") && isKnown(path) }, each)
	} else if err == nil {
		if err = footer.ReadJSON(r, isStored, each); errors.Is(err, parquet.ErrUnsupported) {
			s.unknown = "a column of " + name
			err = footer.ReadJSON(r, isKnown, each)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("delta: the checkpoint %s of %s cannot be read: %w", name, l.at, err)
	}
	return sidecars, nil
}

// isStored selects the columns of a checkpoint that the next one must retain. Parsed statistics and partition values
// repeat other columns.
func isStored(path []string) bool {
	return path[0] != "commitInfo" && path[0] != "cdc" && (len(path) < 2 || !strings.HasSuffix(path[1], "_parsed"))
}

// isKnown selects the columns of checkpointSchema, and the paths of sidecars.
func isKnown(path []string) bool {
	fields := append(slices.Clip(checkpointSchema), parquet.StructOf("sidecar", text("path")))
	for _, name := range path[:min(len(path), 2)] {
		i := slices.IndexFunc(fields, func(f parquet.Field) bool { return f.Name == name })
		if i < 0 {
			return false
		}
		fields = fields[i].Fields
	}
	return true
}

const lastCheckpointName = "_last_checkpoint"

// lastCheckpoint returns the version in _last_checkpoint. That file is a hint, so it may be absent or malformed; the
// result is then newest.
func (l *log) lastCheckpoint(ctx context.Context) (version, error) {
	data, err := l.Read(ctx, l.entry(lastCheckpointName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("delta: reading %s of %s: %w", lastCheckpointName, l.at, err)
	}
	var hint struct {
		Version *version `json:"version"`
	}
	if json.Unmarshal(data, &hint) != nil || hint.Version == nil {
		return newest, nil
	}
	return *hint.Version, nil
}

// checkpointObstacle returns why a checkpoint of the state would not be what the table requires, or "".
func (s *state) checkpointObstacle() string {
	switch {
	case s.unknown != "":
		return fmt.Sprintf("its log contains %s, which this version of Weir does not know", s.unknown)
	case s.metaData.enabled("delta.checkpoint.writeStatsAsStruct"):
		return "delta.checkpoint.writeStatsAsStruct is true"
	case strings.EqualFold(s.metaData.property("delta.checkpoint.writeStatsAsJson"), "false"):
		return "delta.checkpoint.writeStatsAsJson is false"
	}
	for _, f := range s.files {
		if f.DeletionVector != nil && f.Stats == "" {
			return "a file with a deletion vector has only parsed statistics"
		}
	}
	return ""
}

// expireTombstones drops the tombstones that are older than the table's retention period.
func (s *state) expireTombstones(now time.Time) {
	if retention := s.metaData.tombstoneRetention(); retention != forever {
		maps.DeleteFunc(s.tombstones, func(_ fileKey, f remove) bool { return now.Sub(time.UnixMilli(f.DeletionTimestamp)) > retention })
	}
}

// listed converts a map to the form that it has in checkpoints. The result is never nil.
func (p pairs) listed() []pair {
	list := make([]pair, 0, len(p))
	for _, k := range slices.Sorted(maps.Keys(p)) {
		list = append(list, pair{k, p[k]})
	}
	return list
}

// listedOrNull is like listed for an optional field.
func (p pairs) listedOrNull() []pair {
	if p == nil {
		return nil
	}
	return p.listed()
}

// checkpointRows yields the column and the value of each row of a checkpoint.
func (s *state) checkpointRows(yield func(string, any) bool) {
	p, m := s.protocol, s.metaData
	if p.MinReaderVersion >= featuresReader { // Readers reject null here.
		p.ReaderFeatures = append([]string{}, p.ReaderFeatures...)
	}
	if p.MinWriterVersion >= featuresWriter {
		p.WriterFeatures = append([]string{}, p.WriterFeatures...)
	}
	m.PartitionColumns = append([]string{}, m.PartitionColumns...)
	more := yield("protocol", p) && yield("metaData", struct {
		metaData
		Format        any    `json:"format"`
		Configuration []pair `json:"configuration"`
	}{m, map[string]any{"provider": m.Format.Provider, "options": m.Format.Options.listed()}, m.Configuration.listed()})
	for _, id := range slices.Sorted(maps.Keys(s.txns)) {
		more = more && yield("txn", s.txns[id])
	}
	for _, name := range slices.Sorted(maps.Keys(s.domains)) {
		more = more && yield("domainMetadata", s.domains[name])
	}
	for _, f := range s.ordered() {
		f.DataChange = false
		more = more && yield("add", struct {
			add
			PartitionValues []pair `json:"partitionValues"`
			Tags            []pair `json:"tags"`
		}{f, f.PartitionValues.listed(), f.Tags.listedOrNull()})
	}
	byKey := func(a, b fileKey) int { return cmp.Or(cmp.Compare(a.path, b.path), cmp.Compare(a.vector, b.vector)) }
	for _, key := range slices.SortedFunc(maps.Keys(s.tombstones), byKey) {
		f := s.tombstones[key]
		f.DataChange = false
		more = more && yield("remove", struct {
			remove
			PartitionValues []pair `json:"partitionValues"`
		}{f, f.PartitionValues.listedOrNull()})
	}
}

// encodeCheckpoint returns the checkpoint of a state, and its number of rows.
func (s *state) encodeCheckpoint() (data []byte, rows int, err error) {
	var out bytes.Buffer
	w, err := parquet.NewNestedWriter(&out, checkpointSchema, parquet.Snappy, parquet.CreatedBy("", ""))
	if err != nil {
		return nil, 0, err
	}
	for column, value := range s.checkpointRows {
		row, err := json.Marshal(map[string]any{column: value})
		if err == nil {
			err = w.WriteJSON(row)
		}
		if err != nil {
			return nil, 0, err
		}
		rows++
	}
	err = w.Close()
	return out.Bytes(), rows, err
}

// writeCheckpoint writes the checkpoint of a state, unless another writer has done so.
func (l *log) writeCheckpoint(ctx context.Context, s *state) error {
	s.expireTombstones(time.Now())
	data, rows, err := s.encodeCheckpoint()
	if err != nil {
		return err
	}
	if err := l.verify(ctx, s.position); err != nil {
		return err
	}
	if err := l.Add(ctx, l.entry(checkpointName(s.Version)), data); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	if last, err := l.lastCheckpoint(ctx); err != nil || last > s.Version {
		return err
	}
	return l.Set(ctx, l.entry(lastCheckpointName), fmt.Appendf(nil, `{"version":%d,"size":%d}`, s.Version, rows))
}
