package iceberg

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// manifests writes those of a new snapshot, and its list.
type manifests struct {
	t       *lakeTable
	s       *snapshot
	ctx     context.Context
	written []string
}

// put stores a file beside the table's metadata, and returns its name there.
func (w *manifests) put(name string, data []byte) (string, error) {
	path := w.t.root + "/metadata/" + name
	w.written = append(w.written, path)
	return w.t.uri(path), w.t.Set(w.ctx, path, data)
}

// of writes manifests for an epoch's files, of which the last generation is given. Files of earlier ones are older.
func (w *manifests) of(files []*newFile, last int) ([]manifest, error) {
	var all []manifest
	for _, group := range byPartition(files) {
		entries := make([]entry, len(group))
		for i, f := range group {
			e := f.e
			e.Snapshot = &w.s.ID
			if f.generation < last {
				sequence := w.s.Sequence - int64(last-f.generation)
				e.Sequence = &sequence
			}
			entries[i] = e
		}
		m, err := w.write(min(group[0].e.File.Content, ofDeletes), group[0].spec, entries)
		if err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

// write writes a manifest.
func (w *manifests) write(content int32, specID int, entries []entry) (manifest, error) {
	sp, types, err := w.t.specOf(specID)
	if err != nil {
		return manifest{}, err
	}
	avro, err := entrySchema(sp, types)
	if err != nil {
		return manifest{}, err
	}
	m := manifest{Spec: int32(specID), Content: content, Sequence: w.s.Sequence, MinSequence: w.s.Sequence, Snapshot: w.s.ID, Partitions: summaries(sp, types, entries)}
	for i := range entries {
		e := &entries[i]
		e.File.Partition = map[string]any{}
		for i, f := range sp.Fields {
			e.File.Partition[avroName(f.Name)] = toAvro(types[i], e.partition[i])
		}
		if e.Sequence != nil && e.Status != deleted {
			m.MinSequence = min(m.MinSequence, *e.Sequence)
		}
		switch e.Status {
		case added:
			m.AddedFiles++
			m.AddedRows += e.File.Records
		case existing:
			m.ExistingFiles++
			m.ExistingRows += e.File.Records
		default:
			m.DeletedFiles++
			m.DeletedRows += e.File.Records
		}
	}
	fields, err := json.Marshal(sp.Fields)
	if err != nil {
		return m, err
	}
	schema, err := json.Marshal(w.t.schema())
	if err != nil {
		return m, err
	}
	data, err := encode(avro, map[string][]byte{"schema": schema, "schema-id": []byte(strconv.Itoa(w.t.CurrentSchema)), "partition-spec": fields,
		"partition-spec-id": []byte(strconv.Itoa(specID)), "format-version": []byte("2"), "content": []byte([]string{"data", "deletes"}[content])}, entries)
	if err != nil {
		return m, fmt.Errorf("encoding a manifest: %w", err)
	}
	m.Length = int64(len(data))
	m.Path, err = w.put(fmt.Sprintf("%016x-m%d.avro", rand.Uint64(), len(w.written)), data)
	return m, err
}

// summaries are of the partitions of a manifest.
func summaries(sp *spec, types []string, entries []entry) []summary {
	all := make([]summary, len(sp.Fields))
	for i := range sp.Fields {
		s, of := &all[i], compareValues(types[i])
		for j := range entries {
			v := entries[j].partition[i]
			if v == nil {
				s.Null = true
				continue
			}
			b := []byte(*v)
			if s.Least == nil || of(*v, string(*s.Least)) < 0 {
				s.Least = &b
			}
			if s.Greatest == nil || of(*v, string(*s.Greatest)) > 0 {
				s.Greatest = &b
			}
		}
	}
	return all
}

const (
	// many small manifests are merged into one, which is small below this size.
	many        = 100
	smallerThan = 4 << 20
)

// merge makes one manifest of many small ones, so that readers have few to read.
func (w *manifests) merge(list []manifest) ([]manifest, error) {
	type kind struct{ content, spec int32 }
	// What only says which files were deleted was for the snapshot that did it.
	list = slices.DeleteFunc(list, func(m manifest) bool { return m.empty() })
	if strings.EqualFold(w.t.Properties["commit.manifest-merge.enabled"], "false") {
		return list, nil
	}
	small := map[kind][]int{}
	for i, m := range list {
		if m.Length < smallerThan && len(m.KeyMetadata) == 0 {
			k := kind{m.Content, m.Spec}
			small[k] = append(small[k], i)
		}
	}
	var gone []int
	for k, all := range small {
		if len(all) < many {
			continue
		}
		sp, types, err := w.t.specOf(int(k.spec))
		if err != nil {
			return nil, err
		}
		if _, err := entrySchema(sp, types); err != nil {
			continue // Others have written partitions that can't be written here.
		}
		var entries []entry
		for _, i := range all {
			m := &list[i]
			err := w.t.entries(w.ctx, m, func(e *entry) error {
				if e.Status == deleted {
					return nil
				}
				e.Status = existing
				entries = append(entries, *e)
				return nil
			})
			if err != nil {
				return nil, err
			}
		}
		merged, err := w.write(k.content, int(k.spec), entries)
		if err != nil {
			return nil, err
		}
		list[all[0]] = merged
		gone = append(gone, all[1:]...)
	}
	if len(gone) == 0 {
		return list, nil
	}
	slices.Sort(gone)
	kept := list[:0]
	for i, m := range list {
		if _, merged := slices.BinarySearch(gone, i); !merged {
			kept = append(kept, m)
		}
	}
	return kept, nil
}

// list writes the snapshot's manifest list.
func (w *manifests) list(all []manifest, parent *int64) error {
	before := "null"
	if parent != nil {
		before = strconv.FormatInt(*parent, 10)
	}
	data, err := encode(listSchema(), map[string][]byte{"snapshot-id": []byte(strconv.FormatInt(w.s.ID, 10)), "parent-snapshot-id": []byte(before),
		"sequence-number": []byte(strconv.FormatInt(w.s.Sequence, 10)), "format-version": []byte("2")}, all)
	if err != nil {
		return fmt.Errorf("encoding a manifest list: %w", err)
	}
	w.s.ManifestList, err = w.put(fmt.Sprintf("snap-%d.avro", w.s.ID), data)
	return err
}
