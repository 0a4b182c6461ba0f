package hudi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// maxCommit bounds the metadata of one commit, in bytes.
const maxCommit = 256 << 20

// commitMetadata is the content of a completed instant: JSON up to table version 6, and an Avro file from version 8 on.
type commitMetadata struct {
	Writes    map[string][]writeStat `json:"partitionToWriteStats" avro:"partitionToWriteStats"`
	Replaced  map[string][]string    `json:"partitionToReplaceFileIds" avro:"partitionToReplaceFileIds"`
	Extra     map[string]string      `json:"extraMetadata" avro:"extraMetadata"`
	Operation string                 `json:"operationType" avro:"operationType"`
}

// writeStat describes a file that a commit has written.
type writeStat struct {
	Path     string `json:"path" avro:"path"`
	Previous string `json:"prevCommit" avro:"prevCommit"` // the instant of the base file that it rewrites, or "null"
	Rows     int64  `json:"numWrites" avro:"numWrites"`
	Updates  int64  `json:"numUpdateWrites" avro:"numUpdateWrites"`
	Deletes  int64  `json:"numDeletes" avro:"numDeletes"`
}

// fileGroup identifies a file group. The partition is a directory relative to the table, or "".
type fileGroup struct{ partition, id string }

// baseFile is one version of a file group.
type baseFile struct {
	fileGroup
	path    string // relative to the table
	instant instant
	// The metadata of its commit has these, unless it is archived.
	previous      instant // "" for the first version
	rows, changed int64   // changed counts the rows of the previous version that were updated or deleted
}

// baseFileName matches FILEID_WRITETOKEN_INSTANT.parquet.
var baseFileName = lazyregexp.New(`^([^_.][^_]*)_[^_]+_(\d+)\.parquet$`)

func parseBaseFile(name string) (f baseFile, ok bool) {
	dir, base := path.Split(name)
	m := baseFileName.FindStringSubmatch(base)
	if m == nil || !fs.ValidPath(name) {
		return f, false
	}
	return baseFile{fileGroup: fileGroup{strings.TrimSuffix(dir, "/"), m[1]}, path: name, instant: m[2]}, true
}

// commit is a completed instant.
type commit struct {
	instant instant
	// empty is true if the instant has no metadata, so that only a listing finds its files.
	empty    bool
	files    []baseFile // ordered by path
	replaced []fileGroup
	// tableService is true for clustering and compaction, which change neither the rows nor the schema.
	tableService bool
	// schema is the table's Avro schema, or "".
	schema string
	// schemaOnRead is true if columns are identified by ids that the data files lack.
	schemaOnRead bool
}

func parseCommit(i instant, data []byte) (*commit, error) {
	if len(data) == 0 {
		return &commit{instant: i, empty: true}, nil
	}
	var m commitMetadata
	if err := m.decode(data); err != nil {
		return nil, fmt.Errorf("%w: %w; restore the file from a backup", errDamaged, err)
	}
	c := &commit{instant: i, schemaOnRead: m.Extra["latest_schema"] != "",
		tableService: slices.Contains([]string{"CLUSTER", "COMPACT", "LOG_COMPACT"}, m.Operation)}
	if schema := m.Extra["schema"]; strings.HasPrefix(strings.TrimSpace(schema), "{") { // A delete may have the schema "null".
		c.schema = schema
	}
	for partition, ids := range m.Replaced {
		for _, id := range ids {
			c.replaced = append(c.replaced, fileGroup{partition, id})
		}
	}
	at := map[string]int{} // Flink may write a file several times in one commit.
	for _, writes := range m.Writes {
		for _, w := range writes {
			f, ok := parseBaseFile(w.Path)
			if !ok && (w.Path == "" || strings.Contains(path.Base(w.Path), ".log.")) {
				continue
			} else if !ok {
				return nil, fmt.Errorf("%w: the file %q, which is not a Parquet base file that Hudi has written; "+
					"if the table was converted from another format, read it in that format", ErrUnsupported, w.Path)
			}
			if _, again := at[w.Path]; !again {
				at[w.Path], c.files = len(c.files), append(c.files, f)
			}
			to := &c.files[at[w.Path]]
			to.rows, to.changed = w.Rows, to.changed+w.Updates+w.Deletes
			if to.previous == "" && w.Previous != "null" {
				to.previous = w.Previous
			}
		}
	}
	slices.SortFunc(c.files, func(a, b baseFile) int { return strings.Compare(a.path, b.path) })
	return c, nil
}

func (m *commitMetadata) decode(data []byte) error {
	if !bytes.HasPrefix(data, []byte("Obj\x01")) {
		return json.Unmarshal(data, m)
	}
	r, err := ocf.NewReader(bytes.NewReader(data), ocf.WithMaxBlockBytes(maxCommit), ocf.WithMaxDecompressedBlockBytes(maxCommit),
		ocf.WithDecodeOpts(avro.SkipUnknown()))
	if err != nil {
		return err
	}
	defer r.Close()
	return r.Decode(m)
}
