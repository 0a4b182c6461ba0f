package iceberg

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
)

// prepared is the committable that a writer hands to the committer; docs/format/iceberg.md describes it.
type prepared struct {
	// Data and Deletes are the committables of package file for the two directories.
	Data    []byte `msgpack:"data,omitempty"`
	Deletes []byte `msgpack:"deletes,omitempty"`
	// Table is the UUID of the table for which the files were written, and Spec is their partition spec.
	Table string `msgpack:"table"`
	Spec  int    `msgpack:"spec,omitempty"`
	// Dir is the data directory, which the table's owner may have changed since. "" means the current one.
	Dir string `msgpack:"dir,omitempty"`
	// Changes is the number of changes, for a changelog sink.
	Changes int64 `msgpack:"changes,omitempty"`
	// After holds the offset that follows the rows, for each partition of their source; see [After].
	After map[string]int64 `msgpack:"after,omitempty"`
	// Complete is set in the first committable of a changelog sink's writer that has received the whole result.
	Complete resync.Completeness `msgpack:"complete,omitempty"`

	epoch flow.Epoch // set by the committer
}

func (p *prepared) encode() ([]byte, error) { return msgpack.Marshal(p) }

// committables are those of all writers for one checkpoint, after those for any aborted checkpoints before it.
type committables []prepared

func decodeCommittables(encoded [][]byte) (committables, error) {
	all := make(committables, len(encoded))
	for i, b := range encoded {
		if err := unpack.Unmarshal(b, &all[i]); err != nil {
			return nil, fmt.Errorf("iceberg: cannot decode the pre-commit data: %w", err)
		}
	}
	return all, nil
}

// checkTable rejects files that were written for another table, in which the field ids had other meanings.
func (all committables) checkTable(t *lakeTable) error {
	if slices.ContainsFunc(all, func(p prepared) bool { return p.Table != t.UUID }) {
		return recreated(t.name)
	}
	return nil
}

// offsets merges the writers' source offsets.
func (all committables) offsets() map[string]int64 {
	merged := map[string]int64{}
	for _, p := range all {
		for partition, next := range p.After {
			merged[partition] = max(merged[partition], next)
		}
	}
	return merged
}

// dir returns the directory of the data files.
func (p *prepared) dir(t *lakeTable) string {
	if p.Dir == "" {
		return t.dataDir()
	}
	return p.Dir
}

// byEpoch splits the committables by their checkpoints.
func (all committables) byEpoch() (groups []committables) {
	for i, p := range all {
		if i == 0 || p.epoch != all[i-1].epoch {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], p)
	}
	return groups
}

// files lists the files, without their metrics and partition values. The deletions of a checkpoint apply to the rows of
// earlier ones, so its generations follow theirs.
func (all committables) files(t *lakeTable) (files []*newFile, _ error) {
	first := 0
	for _, some := range all.byEpoch() {
		more, err := some.filesOfEpoch(t)
		if err != nil {
			return nil, err
		}
		next := first
		for _, f := range more {
			f.generation += first
			if f.e.File.Content == equals {
				next = max(next, f.generation+1)
			}
		}
		files = append(files, more...)
		first = next
	}
	return files, nil
}

func (all committables) filesOfEpoch(t *lakeTable) ([]*newFile, error) {
	var files []*newFile
	for _, content := range []int32{rows, equals} {
		for _, p := range all {
			dir, committable := p.dir(t), p.Data
			if content == equals {
				dir += deletesSuffix
				committable = p.Deletes
			}
			if committable == nil {
				continue
			}
			written, err := file.WrittenIn([][]byte{committable})
			if err != nil {
				return nil, err
			}
			for _, f := range written {
				d := dataFile{Content: content, Path: t.uri(dir + "/" + f.Name), Format: "PARQUET", Records: f.Records, Size: f.Size}
				files = append(files, &newFile{e: entry{Status: added, File: d}, spec: p.Spec, generation: lake.GenerationOf(f.Name)})
			}
		}
	}
	return files, nil
}

// checksum distinguishes a checkpoint's files from those that a copy of the job has written.
func checksum(files []*newFile) string {
	lines := make([]string, len(files))
	for i, f := range files {
		lines[i] = f.e.File.Path + " " + strconv.FormatInt(f.e.File.Size, 10) + "\n"
	}
	slices.Sort(lines)
	return strconv.FormatUint(xxh3.HashString(strings.Join(lines, "")), 16)
}
