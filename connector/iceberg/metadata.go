package iceberg

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/klauspost/compress/gzip"
)

var (
	// ErrUnsupported is wrapped by the error for a table that uses a feature that this package does not support.
	ErrUnsupported = errors.New("the table uses an unsupported feature")
	// ErrNoTable is wrapped by the error for a location or a name at which there is no table.
	ErrNoTable = errors.New("there is no Iceberg table")
	// ErrConflict is wrapped by the error for a change to the table that prevents the job from continuing, because it
	// affects rows that the job has read or written.
	ErrConflict = errors.New("the table was changed")
)

// metadata is a table as its metadata file has it ("Table Metadata Fields" in the specification).
type metadata struct {
	FormatVersion   int               `json:"format-version"`
	UUID            string            `json:"table-uuid"`
	Location        string            `json:"location"`
	LastSequence    int64             `json:"last-sequence-number"`
	LastUpdated     int64             `json:"last-updated-ms"`
	LastColumn      int32             `json:"last-column-id"`
	Schemas         []schema          `json:"schemas"`
	CurrentSchema   int               `json:"current-schema-id"`
	Specs           []spec            `json:"partition-specs"`
	DefaultSpec     int               `json:"default-spec-id"`
	LastPartition   int32             `json:"last-partition-id"`
	Properties      map[string]string `json:"properties,omitempty"`
	CurrentSnapshot *int64            `json:"current-snapshot-id,omitempty"`
	Snapshots       []snapshot        `json:"snapshots,omitempty"`
	SnapshotLog     []loggedSnapshot  `json:"snapshot-log,omitempty"`
	MetadataLog     []loggedMetadata  `json:"metadata-log,omitempty"`
	SortOrders      []json.RawMessage `json:"sort-orders"`
	DefaultOrder    int               `json:"default-sort-order-id"`
	Refs            map[string]ref    `json:"refs,omitempty"`
	// Statistics of snapshots, for readers that know them.
	Statistics          []json.RawMessage `json:"statistics,omitempty"`
	PartitionStatistics []json.RawMessage `json:"partition-statistics,omitempty"`
}

// first is what the first version of the format has in the place of lists.
type first struct {
	Schema *schema     `json:"schema"`
	Spec   []partition `json:"partition-spec"`
}

type snapshot struct {
	ID           int64             `json:"snapshot-id"`
	Parent       *int64            `json:"parent-snapshot-id,omitempty"`
	Sequence     int64             `json:"sequence-number"`
	Time         int64             `json:"timestamp-ms"`
	ManifestList string            `json:"manifest-list"`
	Summary      map[string]string `json:"summary,omitempty"`
	Schema       *int              `json:"schema-id,omitempty"`
}

type loggedSnapshot struct {
	ID   int64 `json:"snapshot-id"`
	Time int64 `json:"timestamp-ms"`
}

type loggedMetadata struct {
	File string `json:"metadata-file"`
	Time int64  `json:"timestamp-ms"`
}

type ref struct {
	Snapshot     int64  `json:"snapshot-id"`
	Type         string `json:"type"`
	MinSnapshots *int   `json:"min-snapshots-to-keep,omitempty"`
	MaxAge       *int64 `json:"max-snapshot-age-ms,omitempty"`
	MaxRefAge    *int64 `json:"max-ref-age-ms,omitempty"`
}

const mainBranch = "main"

// parseMetadata reads a metadata file, which may be packed.
func parseMetadata(data []byte) (*metadata, error) {
	if bytes.HasPrefix(data, []byte{0x1f, 0x8b}) {
		z, err := gzip.NewReader(bytes.NewReader(data))
		if err != nil {
			return nil, err
		}
		if data, err = io.ReadAll(io.LimitReader(z, maxMetadata+1)); err != nil {
			return nil, err
		}
		if len(data) > maxMetadata {
			return nil, fmt.Errorf("it has more than %d bytes", maxMetadata)
		}
	}
	var m metadata
	if err := json.Unmarshal(data, &m); err != nil {
		return nil, err
	}
	if m.FormatVersion < 1 || m.FormatVersion > 3 {
		return nil, fmt.Errorf("%w: format version %d; versions 1 to 3 can be read", ErrUnsupported, m.FormatVersion)
	}
	if len(m.Schemas) == 0 || len(m.Specs) == 0 {
		var old first
		if err := json.Unmarshal(data, &old); err != nil {
			return nil, err
		}
		if len(m.Schemas) == 0 && old.Schema != nil {
			m.Schemas, m.CurrentSchema = []schema{*old.Schema}, old.Schema.ID
		}
		if len(m.Specs) == 0 {
			m.Specs = []spec{{Fields: old.Spec}}
		}
	}
	for _, s := range m.Specs {
		for i := range s.Fields {
			if s.Fields[i].ID == 0 {
				s.Fields[i].ID = firstPartition + int32(i)
			}
		}
	}
	if m.CurrentSnapshot != nil && *m.CurrentSnapshot == -1 { // as some have written it
		m.CurrentSnapshot = nil
	}
	if m.schema() == nil || m.spec(m.DefaultSpec) == nil {
		return nil, errors.New("it lacks the table's schema or partition spec")
	}
	return &m, nil
}

// maxMetadata bounds what a packed file becomes.
const maxMetadata = 1 << 30

// schema is the current one.
func (m *metadata) schema() *schema { return m.schemaOf(m.CurrentSchema) }

func (m *metadata) schemaOf(id int) *schema {
	for i := range m.Schemas {
		if m.Schemas[i].ID == id {
			return &m.Schemas[i]
		}
	}
	return nil
}

func (m *metadata) spec(id int) *spec {
	for i := range m.Specs {
		if m.Specs[i].ID == id {
			return &m.Specs[i]
		}
	}
	return nil
}

// snapshot is nil if there is none with the id, or no more.
func (m *metadata) snapshot(id int64) *snapshot {
	for i := range m.Snapshots {
		if m.Snapshots[i].ID == id {
			return &m.Snapshots[i]
		}
	}
	return nil
}

// current is the newest snapshot, nil if the table has none.
func (m *metadata) current() *snapshot {
	if m.CurrentSnapshot == nil {
		return nil
	}
	return m.snapshot(*m.CurrentSnapshot)
}

// at is the snapshot that was the current one at a time.
func (m *metadata) at(t time.Time) *snapshot {
	var id *int64
	for i := range m.SnapshotLog {
		if m.SnapshotLog[i].Time <= t.UnixMilli() {
			id = &m.SnapshotLog[i].ID
		}
	}
	if id == nil {
		return nil
	}
	return m.snapshot(*id)
}

// since are the snapshots behind one, the oldest first; nil is before the first. It reports false if that one is not among the current one's
// ancestors.
func (m *metadata) since(id *int64) (all []*snapshot, ok bool) {
	for s := m.current(); s != nil; s = m.snapshot(*s.Parent) {
		if id != nil && s.ID == *id {
			slices.Reverse(all)
			return all, true
		}
		all = append(all, s)
		if s.Parent == nil {
			break
		}
	}
	slices.Reverse(all)
	return all, id == nil && (len(all) == 0 || all[0].Parent == nil)
}

// change is what a commit does to a table.
type change struct {
	schema   *schema   // becomes the current one
	snapshot *snapshot // becomes the current one
	set      map[string]string
	expired  []int64 // snapshots
	// written are the paths of files that are of no use if the commit is not done.
	written []string
}

// changed is the metadata after a change.
func (m *metadata) changed(c *change, now time.Time) *metadata {
	n := *m
	n.LastUpdated = max(now.UnixMilli(), m.LastUpdated)
	if c.schema != nil {
		n.Schemas = append(slices.Clip(n.Schemas), *c.schema)
		n.CurrentSchema, n.LastColumn = c.schema.ID, max(n.LastColumn, c.schema.last())
	}
	if len(c.set) > 0 {
		n.Properties = maps.Clone(n.Properties)
		if n.Properties == nil {
			n.Properties = map[string]string{}
		}
		maps.Copy(n.Properties, c.set)
	}
	if s := c.snapshot; s != nil {
		n.Snapshots = append(slices.Clip(n.Snapshots), *s)
		n.SnapshotLog = append(slices.Clip(n.SnapshotLog), loggedSnapshot{s.ID, s.Time})
		n.CurrentSnapshot, n.LastSequence = &s.ID, s.Sequence
		n.Refs = maps.Clone(n.Refs)
		if n.Refs == nil {
			n.Refs = map[string]ref{}
		}
		r := n.Refs[mainBranch]
		r.Snapshot, r.Type = s.ID, "branch"
		n.Refs[mainBranch] = r
	}
	if len(c.expired) > 0 {
		n.expire(c.expired)
	}
	return &n
}

func (m *metadata) expire(ids []int64) {
	gone := func(id int64) bool { return slices.Contains(ids, id) }
	m.Snapshots = slices.DeleteFunc(slices.Clone(m.Snapshots), func(s snapshot) bool { return gone(s.ID) })
	// What the log has before a gap is no history any more.
	log := slices.Clone(m.SnapshotLog)
	for i := len(log) - 1; i >= 0; i-- {
		if gone(log[i].ID) {
			log = log[i+1:]
			break
		}
	}
	m.SnapshotLog = log
	of := func(raw json.RawMessage) bool {
		var s struct {
			ID int64 `json:"snapshot-id"`
		}
		return json.Unmarshal(raw, &s) == nil && gone(s.ID)
	}
	m.Statistics = slices.DeleteFunc(slices.Clone(m.Statistics), of)
	m.PartitionStatistics = slices.DeleteFunc(slices.Clone(m.PartitionStatistics), of)
}
