package iceberg

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
)

// What a manifest has.
const (
	ofData    = 0
	ofDeletes = 1
)

// manifest is an entry of a manifest list ("Manifest Lists" in the specification).
type manifest struct {
	Path          string    `avro:"manifest_path"`
	Length        int64     `avro:"manifest_length"`
	Spec          int32     `avro:"partition_spec_id"`
	Content       int32     `avro:"content"`
	Sequence      int64     `avro:"sequence_number"`
	MinSequence   int64     `avro:"min_sequence_number"`
	Snapshot      int64     `avro:"added_snapshot_id"`
	AddedFiles    int32     `avro:"added_files_count"`
	ExistingFiles int32     `avro:"existing_files_count"`
	DeletedFiles  int32     `avro:"deleted_files_count"`
	Partitions    []summary `avro:"partitions,omitzero"`
	AddedRows     int64     `avro:"added_rows_count"`
	ExistingRows  int64     `avro:"existing_rows_count"`
	DeletedRows   int64     `avro:"deleted_rows_count"`
	KeyMetadata   []byte    `avro:"key_metadata,omitzero"`
	// Older writers had other names for the numbers of files.
	OldAdded    int32 `avro:"added_data_files_count"`
	OldExisting int32 `avro:"existing_data_files_count"`
	OldDeleted  int32 `avro:"deleted_data_files_count"`
}

// empty reports whether the manifest only records deleted files.
func (m *manifest) empty() bool { return m.DeletedFiles > 0 && m.AddedFiles+m.ExistingFiles == 0 }

// summary is of the values that one field of the spec has.
type summary struct {
	Null     bool    `avro:"contains_null"`
	NaN      *bool   `avro:"contains_nan"`
	Least    *[]byte `avro:"lower_bound"`
	Greatest *[]byte `avro:"upper_bound"`
}

var listSchema = sync.OnceValue(func() *avro.Schema {
	field := func(name string, id int, typ string) string {
		return fmt.Sprintf(`{"name":%q,"type":%s,"field-id":%d}`, name, typ, id)
	}
	maybe := func(name string, id int, typ string) string {
		return fmt.Sprintf(`{"name":%q,"type":["null",%s],"default":null,"field-id":%d}`, name, typ, id)
	}
	of := `{"type":"record","name":"r508","fields":[` + strings.Join([]string{
		field("contains_null", 509, `"boolean"`), maybe("contains_nan", 518, `"boolean"`), maybe("lower_bound", 510, `"bytes"`), maybe("upper_bound", 511, `"bytes"`),
	}, ",") + `]}`
	return avro.MustParse(`{"type":"record","name":"manifest_file","fields":[` + strings.Join([]string{
		field("manifest_path", 500, `"string"`), field("manifest_length", 501, `"long"`), field("partition_spec_id", 502, `"int"`),
		field("content", 517, `"int"`), field("sequence_number", 515, `"long"`), field("min_sequence_number", 516, `"long"`), field("added_snapshot_id", 503, `"long"`),
		field("added_files_count", 504, `"int"`), field("existing_files_count", 505, `"int"`), field("deleted_files_count", 506, `"int"`),
		field("added_rows_count", 512, `"long"`), field("existing_rows_count", 513, `"long"`), field("deleted_rows_count", 514, `"long"`),
		maybe("partitions", 507, `{"type":"array","items":`+of+`,"element-id":508}`), maybe("key_metadata", 519, `"bytes"`),
	}, ",") + `]}`)
})

// What becomes of an entry's file.
const (
	existing = 0
	added    = 1
	deleted  = 2
)

// What a file has.
const (
	rows      = 0
	positions = 1 // of deleted rows
	equals    = 2 // values of deleted rows
)

// entry is one of a manifest ("Entries in Manifests"). Numbers that it lacks are the manifest's.
type entry struct {
	Status       int32    `avro:"status"`
	Snapshot     *int64   `avro:"snapshot_id"`
	Sequence     *int64   `avro:"sequence_number"`
	FileSequence *int64   `avro:"file_sequence_number"`
	File         dataFile `avro:"data_file"`
	// partition is File's, in the order of the spec.
	partition tuple
	types     []string // of the partition values, in an entry that was read
}

// partitionKey identifies the entry's partition; see [tuple.key].
func (e *entry) partitionKey(spec int) string { return e.partition.key(spec, e.types) }

type dataFile struct {
	Content      int32          `avro:"content"`
	Path         string         `avro:"file_path"`
	Format       string         `avro:"file_format"`
	Partition    map[string]any `avro:"partition"`
	Records      int64          `avro:"record_count"`
	Size         int64          `avro:"file_size_in_bytes"`
	ColumnSizes  []count        `avro:"column_sizes,omitzero"`
	Values       []count        `avro:"value_counts,omitzero"`
	Nulls        []count        `avro:"null_value_counts,omitzero"`
	NaNs         []count        `avro:"nan_value_counts,omitzero"`
	Least        []bound        `avro:"lower_bounds,omitzero"`
	Greatest     []bound        `avro:"upper_bounds,omitzero"`
	KeyMetadata  []byte         `avro:"key_metadata,omitzero"`
	SplitOffsets []int64        `avro:"split_offsets,omitzero"`
	EqualityIDs  []int32        `avro:"equality_ids,omitzero"`
	SortOrder    *int32         `avro:"sort_order_id"`
	Referenced   *string        `avro:"referenced_data_file"`
	// The range of a deletion vector in its Puffin file, in format version 3.
	ContentOffset *int64 `avro:"content_offset"`
	ContentSize   *int64 `avro:"content_size_in_bytes"`
}

type count struct {
	Column int32 `avro:"key"`
	Value  int64 `avro:"value"`
}

type bound struct {
	Column int32  `avro:"key"`
	Value  []byte `avro:"value"`
}

func valueOf[V any, E interface{ pair() (int32, V) }](all []E, column int32) (v V, ok bool) {
	for _, e := range all {
		if c, v := e.pair(); c == column {
			return v, true
		}
	}
	return v, false
}

func (c count) pair() (int32, int64)  { return c.Column, c.Value }
func (b bound) pair() (int32, string) { return b.Column, string(b.Value) }

// entrySchema is that of manifests of a spec, whose columns have these types.
func entrySchema(s *spec, types []string) (*avro.Schema, error) {
	parts := make([]string, len(s.Fields))
	for i, f := range s.Fields {
		typ := avroType(f, types[i])
		if typ == "" {
			return nil, fmt.Errorf("%w: writing partitions of type %s", ErrUnsupported, types[i])
		}
		parts[i] = fmt.Sprintf(`{"name":%q,"type":["null",%s],"default":null,"field-id":%d}`, avroName(f.Name), typ, f.ID)
	}
	pairs := func(name string, id, key int, value string) string {
		return fmt.Sprintf(`{"name":%q,"type":["null",{"type":"array","logicalType":"map","items":{"type":"record","name":"k%d_v%d","fields":[`+
			`{"name":"key","type":"int","field-id":%d},{"name":"value","type":%s,"field-id":%d}]}}],"default":null,"field-id":%d}`, name, key, key+1, key, value, key+1, id)
	}
	return avro.Parse(`{"type":"record","name":"manifest_entry","fields":[{"name":"status","type":"int","field-id":0},` +
		`{"name":"snapshot_id","type":["null","long"],"default":null,"field-id":1},{"name":"sequence_number","type":["null","long"],"default":null,"field-id":3},` +
		`{"name":"file_sequence_number","type":["null","long"],"default":null,"field-id":4},{"name":"data_file","field-id":2,"type":{"type":"record","name":"r2","fields":[` +
		strings.Join([]string{
			`{"name":"content","type":"int","field-id":134}`, `{"name":"file_path","type":"string","field-id":100}`, `{"name":"file_format","type":"string","field-id":101}`,
			`{"name":"partition","field-id":102,"type":{"type":"record","name":"r102","fields":[` + strings.Join(parts, ",") + `]}}`,
			`{"name":"record_count","type":"long","field-id":103}`, `{"name":"file_size_in_bytes","type":"long","field-id":104}`,
			pairs("column_sizes", 108, 117, `"long"`), pairs("value_counts", 109, 119, `"long"`), pairs("null_value_counts", 110, 121, `"long"`), pairs("nan_value_counts", 137, 138, `"long"`),
			pairs("lower_bounds", 125, 126, `"bytes"`), pairs("upper_bounds", 128, 129, `"bytes"`),
			`{"name":"key_metadata","type":["null","bytes"],"default":null,"field-id":131}`,
			`{"name":"split_offsets","type":["null",{"type":"array","items":"long","element-id":133}],"default":null,"field-id":132}`,
			`{"name":"equality_ids","type":["null",{"type":"array","items":"int","element-id":136}],"default":null,"field-id":135}`,
			`{"name":"sort_order_id","type":["null","int"],"default":null,"field-id":140}`, `{"name":"referenced_data_file","type":["null","string"],"default":null,"field-id":143}`,
		}, ",") + `]}}]}`)
}

// avroName is a name that Avro allows. Readers know the field by its id.
func avroName(name string) string {
	var b strings.Builder
	for i, r := range name {
		switch letter := r == '_' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z'; {
		case letter || i > 0 && '0' <= r && r <= '9':
			b.WriteRune(r)
		case '0' <= r && r <= '9':
			b.WriteString("_" + string(r))
		default:
			b.WriteString("_x" + strings.ToUpper(strconv.FormatInt(int64(r), 16)))
		}
	}
	return b.String()
}

// encode writes an Avro file.
func encode[E any](s *avro.Schema, about map[string][]byte, all []E) ([]byte, error) {
	var b bytes.Buffer
	w, err := ocf.NewWriter(&b, s, ocf.WithCodec(ocf.DeflateCodec(-1)), ocf.WithMetadata(about))
	if err != nil {
		return nil, err
	}
	for i := range all {
		if err := w.Encode(&all[i]); err != nil {
			return nil, err
		}
	}
	err = w.Close()
	return b.Bytes(), err
}

// maxBlock bounds a block of an Avro file, packed and unpacked.
const maxBlock = 512 << 20

// decode calls each for the records of an Avro file. begin is told the file's schema before.
func decode[E any](data []byte, begin func(*avro.Schema), each func(*E) error) error {
	lax := ocf.WithSchemaOpts(avro.WithLaxNames(nil)) // names of partitions are the users'
	r, err := ocf.NewReader(bytes.NewReader(data), lax, ocf.WithMaxBlockBytes(maxBlock), ocf.WithMaxDecompressedBlockBytes(maxBlock), ocf.WithDecodeOpts(avro.SkipUnknown()))
	if err != nil {
		return err
	}
	defer r.Close()
	if begin != nil {
		begin(r.Schema())
	}
	for {
		var e E
		if err := r.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := each(&e); err != nil {
			return err
		}
	}
}

// parseList reads a manifest list.
func parseList(data []byte) (all []manifest, err error) {
	err = decode(data, nil, func(m *manifest) error {
		m.AddedFiles = max(m.AddedFiles, m.OldAdded)
		m.ExistingFiles = max(m.ExistingFiles, m.OldExisting)
		m.DeletedFiles = max(m.DeletedFiles, m.OldDeleted)
		all = append(all, *m)
		return nil
	})
	return all, err
}

// parseManifest calls each for a manifest's entries, with the numbers that they take from it. types are those of the spec's partitions.
func parseManifest(data []byte, m *manifest, s *spec, types []string, each func(*entry) error) error {
	names := make([]string, len(s.Fields)) // as this file has them
	return decode(data, func(schema *avro.Schema) {
		for i, f := range s.Fields {
			names[i] = nameByID(schema.Root(), f)
		}
	}, func(e *entry) error {
		if e.Snapshot == nil {
			e.Snapshot = &m.Snapshot
		}
		if e.Sequence == nil {
			e.Sequence = &m.Sequence
		}
		if e.FileSequence == nil {
			e.FileSequence = &m.Sequence
		}
		e.partition = make(tuple, len(s.Fields))
		e.types = types
		for i, name := range names {
			var err error
			if e.partition[i], err = fromAvro(types[i], e.File.Partition[name]); err != nil {
				return err
			}
		}
		return each(e)
	})
}

// nameByID is what a manifest calls a partition.
func nameByID(entry *avro.SchemaNode, f partition) string {
	child := func(n *avro.SchemaNode, name string) *avro.SchemaNode {
		for i := range n.Fields {
			if n.Fields[i].Name == name {
				return &n.Fields[i].Type
			}
		}
		return &avro.SchemaNode{}
	}
	for _, p := range child(child(entry, "data_file"), "partition").Fields {
		if id, ok := p.Props["field-id"].(int64); ok && id == int64(f.ID) {
			return p.Name
		}
	}
	return f.Name
}
