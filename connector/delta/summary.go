package delta

import (
	"context"
	"encoding/json"
	"maps"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/format/parquet"
)

// summary is what a changelog sink remembers of a data file, so that a commit does not parse the statistics of all files again.
type summary struct {
	records int64 // including the deleted ones; -1 until it is known
	// least and greatest bound the key column of the given type in the given statistics. They are "" if unknown.
	least, greatest    string
	stats, column, typ string
	// layout describes the file's columns under the given schema, once a compaction has read its footer.
	layout, schema string
}

// summaries are by path.
type summaries map[string]*summary

func (all summaries) of(f *add) *summary {
	if all[f.Path] == nil {
		all[f.Path] = &summary{records: -1}
	}
	return all[f.Path]
}

// retain forgets the files that the table does not have.
func (all summaries) retain(s *state) {
	maps.DeleteFunc(all, func(path string, _ *summary) bool {
		_, ok := s.files[withoutFileScheme(path)]
		return !ok
	})
}

// bounds returns the arguments of [lake.KeyIndex.MayMatch].
func (s *summary) bounds(f *add, key *keyColumns) (least, greatest string, bounded bool) {
	if c := &key.stored[0]; s.stats != f.Stats || s.column != c.physical || s.typ != c.typ {
		var st stats
		if json.Unmarshal([]byte(f.Stats), &st) != nil {
			st = stats{}
		}
		s.least = c.bound(plain(st.MinValues[c.physical]), false)
		s.greatest = c.bound(plain(st.MaxValues[c.physical]), true)
		s.stats, s.column, s.typ = f.Stats, c.physical, c.typ
	}
	return s.least, s.greatest, s.greatest != ""
}

// recordsOf returns the number of rows in a file, including the deleted ones.
func (c *committer) recordsOf(ctx context.Context, f *add) (int64, error) {
	s := c.summaries.of(f)
	var st struct {
		NumRecords *int64 `json:"numRecords"`
	}
	switch {
	case s.records >= 0:
	case json.Unmarshal([]byte(f.Stats), &st) == nil && st.NumRecords != nil:
		s.records = *st.NumRecords
	default:
		r, footer, err := c.log.openParquet(ctx, f.Path, f.Size)
		if err != nil {
			return 0, err
		}
		defer r.Close()
		s.records = footer.Rows
	}
	return s.records, nil
}

// openParquet opens a file that the log references by a URI.
func (l *log) openParquet(ctx context.Context, uri string, size int64) (lake.File, *parquet.Footer, error) {
	path, err := l.resolve(uri)
	if err != nil {
		return nil, nil, err
	}
	return lake.OpenParquet(ctx, l, path, size)
}

// looseStats returns the statistics of a file with a deletion vector. They must have the number of rows, and their bounds may be those
// of deleted rows ("Per-file Statistics" in PROTOCOL.md).
func looseStats(text string, records int64) string {
	var members map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &members) != nil || members == nil {
		members = map[string]json.RawMessage{}
	}
	members["numRecords"], _ = json.Marshal(records) // A number cannot fail.
	members["tightBounds"] = json.RawMessage("false")
	b, _ := json.Marshal(members) // They are valid JSON.
	return string(b)
}
