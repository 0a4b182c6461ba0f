package iceberg

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/weirflow/weir/connector/internal/lake"
)

// metadataFiles reads and writes the metadata of a table whose catalog stores only the name of the current file.
type metadataFiles struct {
	name string
	// parameters returns the URL parameters for a location.
	parameters func(location string) string
	files      lastStore
	cache      metadataCache
}

// read loads the file whose name newest returns.
func (t *metadataFiles) read(ctx context.Context, newest func(context.Context) (string, error)) (*lakeTable, error) {
	for missing := ""; ; {
		file, err := newest(ctx)
		if err != nil {
			return nil, err
		}
		at := plain(file)
		s, err := t.open(ctx, file)
		if err != nil {
			return nil, err
		}
		data, err := s.Read(ctx, at)
		if errors.Is(err, fs.ErrNotExist) && file != missing { // Another writer may have replaced and removed it meanwhile.
			missing = file
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("iceberg: reading %s, the metadata of %s: %w", at, t.name, err)
		}
		m, err := t.cache.parse(data)
		if err != nil {
			return nil, fmt.Errorf("iceberg: the metadata of %s cannot be read: %w", t.name, err)
		}
		return t.tableOf(m, s, file), nil
	}
}

// open opens the store of a file. It names the file's directory, because a policy may allow no more of the bucket.
func (t *metadataFiles) open(ctx context.Context, file string) (lake.Store, error) {
	at := plain(file)
	if i := strings.LastIndex(at, "/"); i > len(storeOf(at)) {
		at = at[:i]
	}
	s, err := t.files.open(ctx, at+t.parameters(file))
	if err != nil {
		return nil, fmt.Errorf("iceberg: opening the table %s: %w", t.name, err)
	}
	return s, nil
}

func (t *metadataFiles) tableOf(m *metadata, s lake.Store, file string) *lakeTable {
	return &lakeTable{metadata: m, Store: s, name: t.name, root: plain(m.Location), query: t.parameters(m.Location), file: file, version: -1}
}

// writeFirst stores the metadata of a new table.
func (t *metadataFiles) writeFirst(ctx context.Context, m *metadata) (*lakeTable, error) {
	s, err := t.open(ctx, metadataName(m, 0))
	if err != nil {
		return nil, err
	}
	return t.write(ctx, s, m, 0)
}

// writeNext stores the metadata that follows that of lt.
func (t *metadataFiles) writeNext(ctx context.Context, lt *lakeTable, m *metadata) (*lakeTable, error) {
	version, _ := numberOf(path.Base(lt.file)) // 0 where its name has none
	return t.write(ctx, lt.Store, m, version+1)
}

// metadataName returns a name that nobody else has.
func metadataName(m *metadata, version int) string {
	return fmt.Sprintf("%s/metadata/%05d-%s%s", strings.TrimRight(m.Location, "/"), version, lake.NewID(), metaFile)
}

func (t *metadataFiles) write(ctx context.Context, s lake.Store, m *metadata, version int) (*lakeTable, error) {
	data, err := json.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("iceberg: encoding the metadata of %s: %w", t.name, err)
	}
	file := metadataName(m, version)
	if err := s.Set(ctx, plain(file), data); err != nil {
		return nil, fmt.Errorf("iceberg: writing %s, the metadata of %s: %w", plain(file), t.name, err)
	}
	t.cache = metadataCache{data, m}
	return t.tableOf(m, s, file), nil
}
