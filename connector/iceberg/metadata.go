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
	ManifestList string            `json:"manifest-list,omitempty"`
	Manifests    []string          `json:"manifests,omitempty"` // Version 1 allows these instead of a list.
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
			m.Schemas = []schema{*old.Schema}
			m.CurrentSchema = old.Schema.ID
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

// metadataCache avoids parsing a metadata file again that has not changed. Metadata is never modified.
type metadataCache struct {
	data []byte
	m    *metadata
}

func (c *metadataCache) parse(data []byte) (*metadata, error) {
	if c.m != nil && bytes.Equal(data, c.data) {
		return c.m, nil
	}
	m, err := parseMetadata(data)
	*c = metadataCache{data, m}
	return m, err
}

// maxMetadata bounds the uncompressed size of a metadata file.
const maxMetadata = 1 << 30

func (m *metadata) updated() time.Time { return time.UnixMilli(m.LastUpdated) }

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

// snapshot returns nil if the table has no snapshot with the id.
func (m *metadata) snapshot(id int64) *snapshot {
	for i := len(m.Snapshots) - 1; i >= 0; i-- {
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

// change is what a commit does to a table.
type change struct {
	schema   *schema   // becomes the current schema
	spec     *spec     // is added, but does not become the default
	snapshot *snapshot // becomes the current snapshot
	// restored snapshots are added for refs, which are set as given.
	restored []snapshot
	refs     map[string]ref
	set      map[string]string // properties
	expired  []int64           // snapshots
	// written lists the files that are orphans if the commit fails.
	written []string
}

// newRefs returns the references that the change sets. The main branch keeps its retention policy.
func (c *change) newRefs(m *metadata) map[string]ref {
	if c.snapshot == nil {
		return c.refs
	}
	main := m.Refs[mainBranch]
	main.Snapshot = c.snapshot.ID
	main.Type = "branch"
	return map[string]ref{mainBranch: main}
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
		n.CurrentSnapshot = &s.ID
		n.LastSequence = s.Sequence
	}
	if c.spec != nil {
		n.Specs = append(slices.Clip(n.Specs), *c.spec)
	}
	for _, s := range c.restored {
		n.Snapshots = append(slices.Clip(n.Snapshots), s)
		n.LastSequence = s.Sequence
	}
	n.Refs = map[string]ref{}
	maps.Copy(n.Refs, m.Refs)
	maps.Copy(n.Refs, c.newRefs(m))
	if len(c.expired) > 0 {
		n.expire(c.expired)
	}
	return &n
}

func (m *metadata) expire(ids []int64) {
	ids = slices.Sorted(slices.Values(ids))
	gone := func(id int64) bool {
		_, found := slices.BinarySearch(ids, id)
		return found
	}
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
