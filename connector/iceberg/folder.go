package iceberg

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/internal/lake"
)

// folder is the catalog of a table that has none but its own folder ("File System Tables" in the specification): the newest metadata is
// metadata/v<N>.metadata.json with the highest N, and a commit adds the next one if there is none. The file version-hint.text has a
// recent N.
type folder struct {
	at    string // as the user has named it: the table's folder, or a metadata file
	store lake.Store
	root  string
	query string // of the URL
	cache metadataCache
}

const (
	hint     = "version-hint.text"
	metaFile = ".metadata.json"
)

// useCatalog is the remedy for a table whose directory does not determine its current metadata.
const useCatalog = "specify the catalog (in SQL the options 'catalog' and 'table', in Go iceberg.REST, iceberg.Hive or iceberg.SQL)"

func (f *folder) open(ctx context.Context) error {
	if f.store != nil {
		return nil
	}
	s, root, err := lake.Open(ctx, f.at)
	if err != nil {
		return fmt.Errorf("iceberg: %w", err)
	}
	if !object.IsURL(root) {
		if root, err = filepath.Abs(root); err != nil {
			return fmt.Errorf("iceberg: %w", err)
		}
	}
	if object.IsURL(root) {
		if _, _, query, err := object.Split(f.at); err == nil && len(query) > 0 {
			f.query = "?" + query.Encode()
		}
	}
	f.store = s
	f.root = root
	return nil
}

func (f *folder) entry(name string) string { return f.root + "/metadata/" + name }

func numbered(n int) string { return fmt.Sprintf("v%d%s", n, metaFile) }

// load implements catalog.
func (f *folder) load(ctx context.Context) (*lakeTable, error) {
	if err := f.open(ctx); err != nil {
		return nil, err
	}
	if strings.HasSuffix(f.root, metaFile) { // a metadata file
		data, err := f.store.Read(ctx, f.root)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("iceberg: %w at %s", ErrNoTable, f.root)
		}
		if err != nil {
			return nil, fmt.Errorf("iceberg: reading %s: %w", f.root, err)
		}
		up := strings.TrimSuffix(f.root, "/"+path.Base(f.root))
		return f.table(data, path.Base(f.root), strings.TrimSuffix(up, "/metadata"), -1)
	}
	name, data, err := f.newest(ctx)
	if err != nil {
		return nil, err
	}
	version := -1
	if n, ok := numberOf(name); ok && strings.HasPrefix(name, "v") {
		version = n
		for { // The hint may be older.
			next, err := f.store.Read(ctx, f.entry(numbered(version+1)))
			if errors.Is(err, fs.ErrNotExist) {
				break
			}
			if err != nil {
				return nil, fmt.Errorf("iceberg: looking for a newer version of %s: %w", f.root, err)
			}
			version++
			data = next
			name = numbered(version)
		}
	}
	return f.table(data, name, f.root, version)
}

func (f *folder) table(data []byte, name, root string, version int) (*lakeTable, error) {
	m, err := f.cache.parse(data)
	if err != nil {
		return nil, fmt.Errorf("iceberg: the metadata %s of %s cannot be read: %w", name, root, err)
	}
	return &lakeTable{metadata: m, Store: f.store, name: f.root, root: root, query: f.query, file: m.Location + "/metadata/" + name,
		version: version, head: data[:min(len(data), headSize)]}, nil
}

// newest is the metadata file that is the newest one, or a little older.
func (f *folder) newest(ctx context.Context) (name string, data []byte, err error) {
	text, err := f.store.Read(ctx, f.entry(hint))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", nil, fmt.Errorf("iceberg: reading %s: %w", f.entry(hint), err)
	}
	hinted := 0
	if name := strings.TrimSpace(string(text)); name != "" {
		if n, err := strconv.Atoi(name); err == nil {
			name = numbered(n)
			hinted = n
		} else if !strings.HasSuffix(name, metaFile) {
			name += metaFile
		}
		if data, err := f.store.Read(ctx, f.entry(name)); err == nil {
			return name, data, nil
		}
	}
	all, err := f.store.List(ctx, f.root+"/metadata", "")
	if err != nil {
		return "", nil, fmt.Errorf("iceberg: listing %s: %w", f.root+"/metadata", err)
	}
	best := ""
	most := -1
	same := ""
	for _, e := range all {
		switch n, ok := numberOf(e.Name); {
		case !ok || n < most:
		case n == most:
			same = e.Name
		default:
			best = e.Name
			most = n
			same = ""
		}
	}
	switch {
	case best == "":
		return "", nil, fmt.Errorf("iceberg: %w at %s", ErrNoTable, f.root)
	case most < hinted:
		return "", nil, fmt.Errorf("iceberg: version %d of the metadata of %s is missing, although %s names it: the latest existing version is %s", hinted, f.root, hint, best)
	case same != "":
		return "", nil, user("%s has two metadata files for its latest version, %s and %s, and only the table's catalog knows "+
			"which one is current: %s, or the metadata file instead of the directory", f.root, best, same, useCatalog)
	}
	if data, err = f.store.Read(ctx, f.entry(best)); err != nil {
		return "", nil, fmt.Errorf("iceberg: reading %s: %w", f.entry(best), err)
	}
	return best, data, nil
}

// numberOf reads v12.metadata.json, v12.gz.metadata.json and 00012-<id>.metadata.json.
func numberOf(name string) (int, bool) {
	if !strings.HasSuffix(name, metaFile) && !strings.HasSuffix(name, metaFile+".gz") {
		return 0, false
	}
	digits := strings.TrimPrefix(name, "v")
	end := strings.IndexFunc(digits, func(r rune) bool { return r < '0' || r > '9' })
	n, err := strconv.Atoi(digits[:end])
	return n, err == nil && (digits[end] == '.' || digits[end] == '-')
}

// create implements catalog.
func (f *folder) create(ctx context.Context, m *metadata) (*lakeTable, error) {
	if err := f.open(ctx); err != nil {
		return nil, err
	}
	m.Location = uri(f.root)
	return f.add(ctx, m, 1)
}

// commit implements catalog.
func (f *folder) commit(ctx context.Context, t *lakeTable, c *change) (*lakeTable, error) {
	switch {
	case t.version < 0:
		return nil, user("the metadata of %s is managed by a catalog, which would not see a commit to the directory: %s",
			t.root, useCatalog)
	case plain(t.Location) != t.root:
		return nil, user("the table at %s was moved or copied: its metadata gives the location %s, and it can be written only there", t.root, t.Location)
	}
	// Metadata that was removed since must not get its number again.
	if text, err := t.Read(ctx, f.entry(hint)); err == nil {
		if n, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil && n > t.version {
			return nil, errRace
		}
	}
	if err := t.checkHead(ctx); err != nil {
		return nil, err
	}
	return t.replace(ctx, c, func(m *metadata) (*lakeTable, error) { return f.add(ctx, m, t.version+1) })
}

// replace makes the metadata that follows the table's, for catalogs that leave this to their clients. put makes it the newest.
func (t *lakeTable) replace(ctx context.Context, c *change, put func(*metadata) (*lakeTable, error)) (*lakeTable, error) {
	m := t.changed(c, time.Now())
	m.MetadataLog = append(slices.Clip(m.MetadataLog), loggedMetadata{t.file, t.LastUpdated})
	old := m.MetadataLog[:max(0, len(m.MetadataLog)-m.number(keepMetadata, 100))]
	m.MetadataLog = m.MetadataLog[len(old):]
	next, err := put(m)
	if err == nil && m.Properties[dropMetadata] == "true" {
		for _, o := range old {
			_ = t.Remove(ctx, t.path(o.File)) // One that stays does no harm.
		}
	}
	return next, err
}

// headSize is a length of a metadata file's beginning that includes the table's UUID and the time of the commit.
const headSize = 1024

// checkHead returns errRace unless the metadata file that a commit replaces is still the one that was loaded. A table
// that was dropped or recreated must not get another version of the old table's metadata.
func (t *lakeTable) checkHead(ctx context.Context) error {
	head := make([]byte, len(t.head))
	file, err := t.File(ctx, t.path(t.file), int64(len(head)))
	if err == nil {
		defer file.Close()
		_, err = file.ReadAt(head, 0)
	}
	switch {
	case err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, store.ErrNotFound):
		return fmt.Errorf("iceberg: inspecting %s: %w", t.file, err)
	case !bytes.Equal(head, t.head):
		return errRace
	}
	return nil
}

// Properties of tables ("write.metadata" in Iceberg's configuration).
const (
	dropMetadata = "write.metadata.delete-after-commit.enabled"
	keepMetadata = "write.metadata.previous-versions-max"
)

// number is a property, or what it is without.
func (m *metadata) number(property string, without int) int {
	if n, err := strconv.Atoi(m.Properties[property]); err == nil && n > 0 {
		return n
	}
	return without
}

func (f *folder) add(ctx context.Context, m *metadata, version int) (*lakeTable, error) {
	data, err := json.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("iceberg: encoding the metadata of %s: %w", f.root, err)
	}
	there, err := lake.Offer(ctx, f.store, f.entry(numbered(version)), data)
	if err != nil {
		return nil, fmt.Errorf("iceberg: writing version %d of the metadata of %s: %w", version, f.root, err)
	}
	if !bytes.Equal(there, data) {
		return nil, errRace
	}
	// Without the hint, or with an older one, our readers look for newer versions, and others list the folder or read an older one.
	_ = f.store.Set(ctx, f.entry(hint), []byte(strconv.Itoa(version)))
	f.cache = metadataCache{data, m}
	return f.table(data, numbered(version), f.root, version)
}

// Close implements catalog.
func (f *folder) Close() error {
	if f.store == nil {
		return nil
	}
	return f.store.Close()
}
