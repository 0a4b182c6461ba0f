package delta

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/format/parquet"
)

// action is a line of a commit or a row of a checkpoint. One of its fields is set ("Actions" in PROTOCOL.md).
type action struct {
	Protocol       *protocol       `json:"protocol,omitempty"`
	MetaData       *metaData       `json:"metaData,omitempty"`
	Add            *add            `json:"add,omitempty"`
	Remove         *remove         `json:"remove,omitempty"`
	Txn            *txn            `json:"txn,omitempty"`
	DomainMetadata *domainMetadata `json:"domainMetadata,omitempty"`
	CommitInfo     json.RawMessage `json:"commitInfo,omitempty"`
	CDC            *add            `json:"cdc,omitempty"`
	Sidecar        *sidecar        `json:"sidecar,omitempty"`

	// unknown names a field of the stored action that this type lacks, so that a checkpoint would lose it.
	unknown string
}

// protocol lists what the readers and writers of the table must support. An empty list of features differs from none.
type protocol struct {
	MinReaderVersion int      `json:"minReaderVersion"`
	MinWriterVersion int      `json:"minWriterVersion"`
	ReaderFeatures   []string `json:"readerFeatures,omitzero"`
	WriterFeatures   []string `json:"writerFeatures,omitzero"`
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

// logicalFile has the fields that add and remove actions share.
type logicalFile struct {
	Path                    string          `json:"path"`
	DataChange              bool            `json:"dataChange"`
	Stats                   string          `json:"stats,omitempty"`
	Tags                    pairs           `json:"tags,omitempty"`
	DeletionVector          *deletionVector `json:"deletionVector,omitempty"`
	BaseRowID               *int64          `json:"baseRowId,omitempty"`
	DefaultRowCommitVersion *int64          `json:"defaultRowCommitVersion,omitempty"`
}

type add struct {
	logicalFile
	PartitionValues    pairs   `json:"partitionValues"`
	Size               int64   `json:"size"`
	ModificationTime   int64   `json:"modificationTime"`
	ClusteringProvider *string `json:"clusteringProvider,omitempty"`
}

type remove struct {
	logicalFile
	DeletionTimestamp    int64  `json:"deletionTimestamp,omitempty"`
	ExtendedFileMetadata *bool  `json:"extendedFileMetadata,omitempty"`
	PartitionValues      pairs  `json:"partitionValues,omitzero"`
	Size                 *int64 `json:"size,omitempty"`
}

// deletionVector locates the bitmap of a file's deleted rows.
type deletionVector struct {
	StorageType    string `json:"storageType"`
	PathOrInlineDv string `json:"pathOrInlineDv"`
	Offset         *int32 `json:"offset,omitempty"`
	SizeInBytes    int32  `json:"sizeInBytes"`
	Cardinality    int64  `json:"cardinality"`
	MaxRowIndex    *int64 `json:"maxRowIndex,omitempty"`
}

// fileKey is the primary key of a logical file: its path and the unique id of its deletion vector.
type fileKey struct{ path, vector string }

func (f *logicalFile) key() fileKey {
	k := fileKey{path: withoutFileScheme(f.Path)}
	if v := f.DeletionVector; v != nil {
		k.vector = v.StorageType + v.PathOrInlineDv
		if v.Offset != nil {
			k.vector += fmt.Sprint("@", *v.Offset)
		}
	}
	return k
}

// withoutFileScheme gives file:/a, file:///a and /a the same spelling.
func withoutFileScheme(uri string) string {
	if path, local := strings.CutPrefix(uri, "file:/"); local {
		return "/" + strings.TrimLeft(path, "/")
	}
	return uri
}

// txn is a transaction identifier: the progress of an application, which is committed together with its data.
type txn struct {
	AppID       string `json:"appId"`
	Version     int64  `json:"version"`
	LastUpdated *int64 `json:"lastUpdated,omitempty"`
}

// sidecar references a file that has some of the file actions of a V2 checkpoint.
type sidecar struct {
	Path string `json:"path"`
}

type domainMetadata struct {
	Domain        string `json:"domain"`
	Configuration string `json:"configuration"`
	Removed       bool   `json:"removed"`
}

// pairs is a map of strings, some of which may be null. A checkpoint stores it as a list of keys and values.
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

// parseActions decodes a sequence of JSON objects.
func parseActions(data []byte) (actions []action, err error) {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	for {
		var a action
		start := d.InputOffset()
		if err := d.Decode(&a); errors.Is(err, io.EOF) {
			return actions, nil
		} else if err != nil && d.InputOffset() == start {
			return nil, err
		} else if err != nil { // The object is well-formed, but has an unknown field or a value of the wrong type.
			if a, err = parseLeniently(data[start:d.InputOffset()]); err != nil {
				return nil, err
			}
		}
		actions = append(actions, a)
	}
}

func parseLeniently(line []byte) (a action, err error) {
	var members map[string]any
	if err := errors.Join(json.Unmarshal(line, &a), json.Unmarshal(line, &members)); err != nil {
		return a, err
	}
	for _, name := range []string{"commitInfo", "cdc", "sidecar", "checkpointMetadata"} { // They are not part of the table's state.
		delete(members, name)
	}
	if tombstone, ok := members["remove"].(map[string]any); ok {
		delete(tombstone, "stats")
		delete(tombstone, "tags")
	}
	a.unknown = unknownField(members, checkpointSchema)
	return a, nil
}

// unknownField returns the path of a member that has a value and is not among the fields, or "".
func unknownField(members map[string]any, fields []parquet.Field) string {
	for _, name := range slices.Sorted(maps.Keys(members)) {
		i := slices.IndexFunc(fields, func(f parquet.Field) bool { return f.Name == name })
		if i < 0 && members[name] != nil {
			return name
		}
		if nested, ok := members[name].(map[string]any); ok && fields[i].Meaning != parquet.Map {
			if path := unknownField(nested, fields[i].Fields); path != "" {
				return name + "." + path
			}
		}
	}
	return ""
}
