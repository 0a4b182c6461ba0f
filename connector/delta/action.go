package delta

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// action is a line of a commit: one of its fields is set. The names are those of Delta's protocol ("Actions" in PROTOCOL.md).
type action struct {
	Protocol   *protocol       `json:"protocol,omitempty"`
	MetaData   *metaData       `json:"metaData,omitempty"`
	Add        *add            `json:"add,omitempty"`
	Remove     *remove         `json:"remove,omitempty"`
	Txn        *txn            `json:"txn,omitempty"`
	CommitInfo json.RawMessage `json:"commitInfo,omitempty"`
}

// protocol says what a program must know that reads or writes the table.
type protocol struct {
	MinReaderVersion int      `json:"minReaderVersion"`
	MinWriterVersion int      `json:"minWriterVersion"`
	ReaderFeatures   []string `json:"readerFeatures,omitempty"`
	WriterFeatures   []string `json:"writerFeatures,omitempty"`
}

type metaData struct {
	ID               string   `json:"id"`
	Name             *string  `json:"name,omitempty"`
	Description      *string  `json:"description,omitempty"`
	Format           format   `json:"format"`
	SchemaString     string   `json:"schemaString"`
	PartitionColumns []string `json:"partitionColumns"`
	Configuration    pairs    `json:"configuration"`
	CreatedTime      *int64   `json:"createdTime,omitempty"`
}

type format struct {
	Provider string `json:"provider"`
	Options  pairs  `json:"options"`
}

type add struct {
	Path             string          `json:"path"`
	PartitionValues  pairs           `json:"partitionValues"`
	Size             int64           `json:"size"`
	ModificationTime int64           `json:"modificationTime"`
	DataChange       bool            `json:"dataChange"`
	Stats            string          `json:"stats,omitempty"`
	Tags             pairs           `json:"tags,omitempty"`
	DeletionVector   json.RawMessage `json:"deletionVector,omitempty"`
}

type remove struct {
	Path              string `json:"path"`
	DeletionTimestamp int64  `json:"deletionTimestamp,omitempty"`
	DataChange        bool   `json:"dataChange"`
}

// txn is how far an application has come: its own mark, changed in one commit with its data.
type txn struct {
	AppID       string `json:"appId"`
	Version     int64  `json:"version"`
	LastUpdated int64  `json:"lastUpdated,omitempty"`
}

// pairs is a map of texts, some of which may be null. In checkpoints it is a list of keys and values.
type pairs map[string]*string

func (p *pairs) UnmarshalJSON(b []byte) error {
	if b = bytes.TrimSpace(b); len(b) == 0 || b[0] != '[' {
		return json.Unmarshal(b, (*map[string]*string)(p))
	}
	var list []pair
	if err := json.Unmarshal(b, &list); err != nil {
		return err
	}
	*p = make(pairs, len(list))
	for _, e := range list {
		(*p)[e.Key] = e.Value
	}
	return nil
}

type pair struct {
	Key   string  `json:"key"`
	Value *string `json:"value"`
}

// ErrUnsupported is wrapped by the error for a table that uses a feature that this package does not support.
var ErrUnsupported = errors.New("the table uses an unsupported feature")

// harmless are features of tables that change nothing for who reads them, or appends to them.
var (
	harmlessToRead  = []string{"timestampNtz", "vacuumProtocolCheck"}
	harmlessToWrite = []string{"appendOnly", "invariants", "timestampNtz", "vacuumProtocolCheck"}
)

func (p *protocol) readable(m *metaData) error {
	unknown := slices.DeleteFunc(slices.Clone(p.ReaderFeatures), func(f string) bool { return slices.Contains(harmlessToRead, f) || f == "columnMapping" })
	switch mode := m.Configuration["delta.columnMapping.mode"]; {
	case p.MinReaderVersion > 3:
		return fmt.Errorf("%w: reader version %d", ErrUnsupported, p.MinReaderVersion)
	case len(unknown) > 0:
		return fmt.Errorf("%w: %s; Spark can rewrite it: ALTER TABLE … DROP FEATURE", ErrUnsupported, strings.Join(unknown, ", "))
	case mode != nil && *mode != "none" && p.MinReaderVersion > 1:
		return fmt.Errorf("%w: column mapping (delta.columnMapping.mode)", ErrUnsupported)
	case m.Format.Provider != "" && m.Format.Provider != "parquet":
		return fmt.Errorf("%w: files in the format %s", ErrUnsupported, m.Format.Provider)
	}
	return nil
}

func (p *protocol) writable(m *metaData) error {
	if err := p.readable(m); err != nil {
		return err
	}
	unknown := slices.DeleteFunc(slices.Clone(p.WriterFeatures), func(f string) bool { return slices.Contains(harmlessToWrite, f) })
	switch {
	case p.MinWriterVersion > 2 && p.MinWriterVersion != 7:
		return fmt.Errorf("%w: writer version %d; only version 2 can be written", ErrUnsupported, p.MinWriterVersion)
	case len(unknown) > 0:
		return fmt.Errorf("%w: %s, which writers must support", ErrUnsupported, strings.Join(unknown, ", "))
	case strings.Contains(m.SchemaString, `delta.invariants`):
		return fmt.Errorf("%w: column invariants, which writers must enforce", ErrUnsupported)
	}
	return nil
}

// column is one of a table's schema.
type column struct {
	Name     string          `json:"name"`
	Type     json.RawMessage `json:"type"` // a text, or an object for nested types
	Nullable bool            `json:"nullable"`
	Metadata json.RawMessage `json:"metadata"`
}

type schema struct {
	Type   string   `json:"type"`
	Fields []column `json:"fields"`
}

func (m *metaData) schema() (schema, error) {
	var s schema
	if err := json.Unmarshal([]byte(m.SchemaString), &s); err != nil {
		return s, fmt.Errorf("delta: the table's schema cannot be read: %w", err)
	}
	return s, nil
}

// find is a column by its name, in any case of letters as Delta has them; nil if there is none.
func (s *schema) find(name string) *column {
	for i := range s.Fields {
		if strings.EqualFold(s.Fields[i].Name, name) {
			return &s.Fields[i]
		}
	}
	return nil
}

// simple is a column's type, "" for a nested one.
func (c *column) simple() string {
	var t string
	if json.Unmarshal(c.Type, &t) != nil {
		return ""
	}
	return t
}

func (s *schema) names() []string {
	names := make([]string, len(s.Fields))
	for i, f := range s.Fields {
		names[i] = f.Name
	}
	return names
}
