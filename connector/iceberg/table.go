package iceberg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/checkpoint/store/s3"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
)

// catalog knows which metadata a table has.
type catalog interface {
	// load reads the newest; ErrNoTable if there is none.
	load(ctx context.Context) (*lakeTable, error)
	// create makes the table; errRace if it is there.
	create(ctx context.Context, m *metadata) (*lakeTable, error)
	// commit changes the table that t is, or returns errRace if it is another one by now, or may be.
	commit(ctx context.Context, t *lakeTable, c *change) (*lakeTable, error)
	Close() error
}

// CatalogOption selects the catalog in which a table is registered. It applies to sources and sinks.
type CatalogOption struct{ c catalogs }

func (o CatalogOption) source(r *reading) { r.catalog = o.c }
func (o CatalogOption) sink(w *writing)   { w.catalog = o.c }

// catalogs knows tables by their names.
type catalogs interface {
	// of does no I/O.
	of(name string) (catalog, error)
	// String has no password.
	String() string
}

// splitName parts a table's name from the levels of its namespace.
func splitName(name string) (space []string, table string, err error) {
	parts := strings.Split(name, ".")
	if len(parts) < 2 || slices.Contains(parts, "") || strings.Contains(name, "/") {
		return nil, "", fmt.Errorf("iceberg: the name of a table in a catalog must include its namespace, as in sales.orders; it is %q", name)
	}
	return parts[:len(parts)-1], parts[len(parts)-1], nil
}

// lastStore is the store that a catalog has opened last.
type lastStore struct {
	store lake.Store
	at    string
	lease *object.Lease
}

func (f *lastStore) open(ctx context.Context, at string) (lake.Store, error) {
	if f.store != nil && f.at == at && f.lease == object.Leased(ctx) {
		return f.store, nil
	}
	_ = f.Close() // Nothing is written to it by now.
	s, _, err := lake.Open(ctx, at)
	*f = lastStore{s, at, object.Leased(ctx)}
	return s, err
}

func (f *lastStore) Close() error {
	if f.store == nil {
		return nil
	}
	return f.store.Close()
}

// errUnknown is returned by a commit that may have succeeded. Only the reloaded table tells.
var errUnknown = errors.New("it is unknown whether the commit succeeded")

// errRace is returned by a commit that conflicts with another one. It may be retried on the reloaded table.
var errRace = errors.New("another writer committed first")

// errAgain is returned by a commit that the catalog has rejected, but may accept in another form.
var errAgain = errors.New("the commit must be repeated")

// errDamaged is wrapped by the error for a file that contradicts the table's metadata.
var errDamaged = errors.New("the table is damaged")

// lakeTable is a table as it was read.
type lakeTable struct {
	*metadata
	lake.Store
	name string // for messages
	root string // the path of its folder
	// query has the parameters of the folder's URL: "?endpoint=...", or "".
	query string
	file  string // the metadata's own, as the next one names it
	// version is the metadata's number in a folder that is its own catalog, -1 if another one knows the table.
	version int
	head    []byte // the beginning of the metadata file, for a table without a catalog
	// lease has the credentials from the table's catalog, or is nil.
	lease *object.Lease
	// serverPlans is true if the catalog forbids its clients to plan scans from the manifests.
	serverPlans bool
}

// named is the catalog of a table and its name, or of its location.
func named(name string, in catalogs) (catalog, error) {
	switch {
	case name == "":
		return nil, errors.New("iceberg: the table has no name")
	case in != nil:
		return in.of(name)
	case object.IsURL(name) && !strings.HasPrefix(name, "file://"):
		if err := object.Check(name); err != nil {
			return nil, fmt.Errorf("iceberg: %w", err)
		}
	}
	return &folder{at: name}, nil
}

// read reads a metadata file. size is the length that its referrer records, or 0.
func (t *lakeTable) read(ctx context.Context, name string, size int64) (data []byte, err error) {
	path := t.path(name)
	if size <= 0 || size > maxMetadata {
		data, err = t.Read(ctx, path)
	} else {
		var f lake.File
		if f, err = t.File(ctx, path, size); err == nil {
			data = make([]byte, size)
			if _, err = f.ReadAt(data, 0); errors.Is(err, io.EOF) {
				err = nil // The decoder rejects the padding.
			}
			err = errors.Join(err, f.Close())
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, store.ErrNotFound):
		return nil, fmt.Errorf("iceberg: the metadata of %s references %s, but that %w; its snapshot has probably just expired, "+
			"so retain snapshots for longer", t.name, path, fs.ErrNotExist)
	case err != nil:
		return nil, fmt.Errorf("iceberg: reading %s of %s: %w", path, t.name, err)
	}
	return data, nil
}

// with has buckets that are opened use the credentials of the table's catalog.
func (t *lakeTable) with(ctx context.Context) context.Context { return object.WithLease(ctx, t.lease) }

// failed says whether a repeat may help.
func failed(err error) error {
	if _, ok := errors.AsType[*flow.Failure](err); ok || err == nil {
		return err
	}
	stays := false
	for _, is := range []error{ErrUnsupported, ErrNoTable, ErrConflict, errRefused, errDamaged, lake.ErrVector,
		store.ErrUnconditional, errors.ErrUnsupported, fs.ErrPermission, s3.ErrNoCredentials} {
		stays = stays || errors.Is(err, is)
	}
	return &flow.Failure{Domain: flow.DomainExternal, Retryable: !stays, Cause: explainNoTable(err)}
}

// explainNoTable adds a remedy to an error that wraps [ErrNoTable].
func explainNoTable(err error) error {
	if errors.Is(err, ErrNoTable) {
		return fmt.Errorf("%w; check the name or the path, or create the table", err)
	}
	return err
}

// user is a failure that only the user can mend.
func user(format string, args ...any) error {
	return &flow.Failure{Domain: flow.DomainUser, Message: "iceberg: " + fmt.Sprintf(format, args...)}
}

// writable rejects a table that requires features which the sink lacks.
func (t *lakeTable) writable() error {
	remedy := "write to another table"
	switch format := t.Properties["write.format.default"]; {
	case t.FormatVersion == 1:
		remedy = "set the table property format-version to 2"
		fallthrough
	case t.FormatVersion != 2:
		return fmt.Errorf("iceberg: writing to %s: %w: tables of format version %d are read-only, because only version 2 can be written; %s",
			t.name, ErrUnsupported, t.FormatVersion, remedy)
	case format != "" && !strings.EqualFold(format, "parquet"):
		return fmt.Errorf("iceberg: writing to %s: %w: it requires files in the format %s; set the table property write.format.default "+
			"to parquet", t.name, ErrUnsupported, format)
	}
	return nil
}
