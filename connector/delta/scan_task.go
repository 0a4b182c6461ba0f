package delta

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/internal/format/parquet"
)

// scanTask is the note of a file that has a deletion vector or mapped columns, or belongs to the change data feed;
// see docs/format/file.md.
type scanTask struct {
	Vector  *vectorLocation `msgpack:"vector,omitempty"`
	Mode    mappingMode     `msgpack:"mode"`
	Columns mappings        `msgpack:"columns,omitempty"`
	Change  *change         `msgpack:"change,omitempty"`
}

// mappings has the columns that a job reads or filters by, under their names in lower case. The mapping of a column that the
// table lacks is nil.
type mappings map[string]*parquet.Mapping

// names lists the keys of the job's mappings.
func (r *reading) names() (names []string) {
	for _, c := range r.columns.Columns {
		names = append(names, strings.ToLower(c.Name))
	}
	for _, w := range r.where {
		names = append(names, strings.ToLower(w.Column))
	}
	return names
}

// mappingsOf maps the job's columns. It returns an error if one of them has changed its identity since an earlier version,
// because the job would then read other values, or NULL, under the same name.
func (f *finder) mappingsOf(s *schema, mode mappingMode) (mappings, error) {
	all := mappings{}
	for _, name := range f.r.names() {
		all[name] = nil
		if c := s.find(name); c != nil && (!f.r.feed || (&schema{Fields: feedColumns}).find(name) == nil) {
			all[name] = new(c.mapping(mode))
		}
		if was := f.columns[name]; was != nil {
			if path := was.Lost(all[name]); path != "" {
				return nil, flow.CodeSourceChanged.Wrap(changed(f.log.at,
					"the column %q, which the job reads, was renamed, dropped or replaced", path),
					f.r.reread().Prefix("adapt the job to the table's columns %q and, unless a top-level column was only renamed or "+
						"dropped, ", s.names()))
			}
		}
	}
	return all, nil
}

// locate describes a data file to package file. partitions has the physical name of each partition column.
func (f *finder) locate(a *plannedFile, task scanTask, partitions map[string]string) (found file.Find, err error) {
	found = file.Find{Size: a.Size, Modified: time.UnixMilli(a.ModificationTime), Values: maps.Clone(a.PartitionValues)}
	if found.Path, err = f.log.resolve(a.Path); err != nil {
		return found, err
	}
	if task.Mode != unmapped {
		found.Values = map[string]*string{}
		for name, physical := range partitions {
			found.Values[name] = a.PartitionValues[physical]
		}
	}
	for name, v := range found.Values {
		if v != nil && *v == "" { // That is null for every type ("Partition Value Serialization" in PROTOCOL.md).
			found.Values[name] = nil
		}
	}
	if a.DeletionVector != nil {
		task.Vector, err = f.log.locateVector(a.DeletionVector)
	}
	task.Change = a.change
	if err == nil && a.within != nil {
		task.Change.Within, err = f.log.locateVector(a.within)
	}
	if err == nil && (task.Vector != nil || task.Mode != unmapped || task.Change != nil) {
		found.Note, err = msgpack.Marshal(&task)
	}
	return found, err
}

// view returns the columns and the deleted rows of a data file.
func (r *reading) view(ctx context.Context, note []byte) (v *parquet.View, err error) {
	var task scanTask
	if err := unpack.Unmarshal(note, &task); err != nil {
		return nil, fmt.Errorf("delta: cannot decode the scan task for a file of %s: %w", r.location, err)
	}
	v = &parquet.View{NullPartitions: true}
	if task.Vector != nil {
		if v.Gone, err = r.deletedRows(ctx, task.Vector); err != nil {
			return nil, failed(err)
		}
	}
	if c := task.Change; c != nil {
		v.Overrides = map[string]string{changeType: ""} // Spark leaves it in data files, as NULL.
		if c.Type == "" {
			v.Overrides[changeType] = changeType
		}
		if c.Within != nil {
			v.Except = &parquet.View{}
			if v.Except.Gone, err = r.deletedRows(ctx, c.Within); err != nil {
				return nil, failed(err)
			}
		}
	}
	switch task.Mode {
	case byName:
		v.Names = map[string]string{}
	case byID:
		v.Columns = map[int32]string{}
	default:
		return v, nil
	}
	v.Nested = map[string]*parquet.Mapping{}
	for _, name := range r.names() {
		m, planned := task.Columns[name]
		switch {
		case !planned:
			return nil, &flow.Failure{Domain: flow.DomainUser, Cause: flow.CodeStateUnusable.Wrap(fmt.Errorf("delta: the job has unread "+
				"files of %s that were planned for the columns %q, and was edited to read %q", r.location,
				slices.Sorted(maps.Keys(task.Columns)), name),
				r.reread().Prefix("undo the edit until it has read them, or "))}
		case m == nil:
			continue
		case task.Mode == byID:
			v.Columns[m.ID] = m.Name
		case len(m.Stored) > 0:
			v.Names[strings.ToLower(m.Stored[0])] = m.Name
		}
		v.Nested[m.Name] = m
	}
	return v, nil
}
