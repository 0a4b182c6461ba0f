package iceberg

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/metastore"
)

// Metastore is a Hive Metastore, which holds tables in the layout of Iceberg's HiveCatalog.
type Metastore struct {
	// URI is thrift://host:9083. Several are separated by commas, and are tried in order.
	URI string
	// Framed selects Thrift's framed transport. The default is the buffered one.
	Framed bool
	// Timeout limits each request. The default is one minute.
	Timeout time.Duration
	// Warehouse is the directory under which new tables are created if their database has no location.
	Warehouse string
	// S3Region and S3Endpoint say how to reach the tables' S3 buckets. The defaults are those of package s3.
	S3Region, S3Endpoint string
}

// Hive looks up the table in a Hive Metastore. The table name includes its database: "sales.orders".
func Hive(m Metastore) CatalogOption {
	return CatalogOption{&hive{lake.Metastore{Config: metastore.Config{URIs: m.URI, Framed: m.Framed, Timeout: m.Timeout},
		S3: lake.S3{Region: m.S3Region, Endpoint: m.S3Endpoint}, Database: "default", Warehouse: m.Warehouse}}}
}

type hive struct{ lake.Metastore }

func (h *hive) of(name string) (catalog, error) {
	if err := h.Validate(); err != nil {
		return nil, fmt.Errorf("iceberg: the URI of a Hive Metastore %w", err)
	}
	database, table, err := metastore.SplitName(name, h.Database)
	if err != nil {
		return nil, fmt.Errorf("iceberg: %w", err)
	}
	return &hiveTable{hive: h, metadataFiles: metadataFiles{name: name, parameters: h.Query}, client: metastore.Client{Config: h.Config},
		database: database, table: table}, nil
}

// hiveTable is a table's entry in a metastore. Its parameter metadata_location names the current metadata file.
type hiveTable struct {
	*hive
	metadataFiles
	client          metastore.Client
	database, table string
	// staleColumns is true once the metastore has rejected the table's columns.
	staleColumns bool
}

const (
	metadataLocation = "metadata_location"
	// lockEnabled is the table property by which all writers agree to rely on the metastore's conditional update alone.
	lockEnabled = "engine.hive.lock-enabled"
	// lockPatience is the default of Iceberg's iceberg.hive.lock-timeout-ms.
	lockPatience = 3 * time.Minute
)

func (t *hiveTable) entry(ctx context.Context) (*metastore.Table, error) {
	e, err := t.client.Table(ctx, t.database, t.table)
	switch {
	case errors.Is(err, metastore.ErrNoObject):
		return nil, fmt.Errorf("iceberg: %w named %s.%s in the Hive Metastore %s", ErrNoTable, t.database, t.table, t.hive)
	case err != nil:
		return nil, fmt.Errorf("iceberg: %w", err)
	case !e.IsIceberg() || e.Parameters[metadataLocation] == "":
		return nil, user("%s in the Hive Metastore %s is not an Iceberg table; use connector = 'hive' in SQL, or choose another name", e, t.hive)
	}
	return e, nil
}

// checkLocation rejects a location that is not safe to open.
func (t *hiveTable) checkLocation(location string) error {
	if _, _, err := t.Locate(location); err != nil {
		return user("the table %s cannot be opened: %v", t.name, err)
	}
	return nil
}

// load implements catalog.
func (t *hiveTable) load(ctx context.Context) (*lakeTable, error) {
	lt, err := t.read(ctx, func(ctx context.Context) (string, error) {
		e, err := t.entry(ctx)
		if err != nil {
			return "", err
		}
		return e.Parameters[metadataLocation], t.checkLocation(e.Parameters[metadataLocation])
	})
	if err != nil {
		return nil, err
	}
	return lt, t.checkLocation(lt.Location)
}

// create implements catalog. It needs no lock, because the metastore rejects a second table of the same name.
func (t *hiveTable) create(ctx context.Context, m *metadata) (*lakeTable, error) {
	location, err := t.client.DefaultLocation(ctx, t.database, t.table, t.Warehouse)
	switch {
	case errors.Is(err, metastore.ErrNoObject):
		return nil, user("the Hive Metastore %s has no database %q; create it first", t.hive, t.database)
	case err != nil:
		return nil, fmt.Errorf("iceberg: %w", err)
	case m.Location == "" && location == "":
		return nil, user("the database %q has no location in which to create %s; set the warehouse, or the table's location", t.database, t.name)
	case m.Location == "":
		m.Location = location
	}
	if err := t.checkLocation(m.Location); err != nil {
		return nil, err
	} else if strings.HasPrefix(m.Location, "/") {
		m.Location = uri(m.Location) // The metastore would look in its default file system.
	}
	made, err := t.writeFirst(ctx, m) // This also checks that the process may access the directory that the metastore creates.
	if err != nil {
		return nil, err
	}
	e := metastore.NewTable(t.database, t.table, metastore.Storage{Location: m.Location, SerDe: "org.apache.hadoop.hive.serde2.lazy.LazySimpleSerDe",
		InputFormat: "org.apache.hadoop.mapred.FileInputFormat", OutputFormat: "org.apache.hadoop.mapred.FileOutputFormat"})
	e.Parameters["table_type"], e.Parameters["uuid"], e.Parameters["DO_NOT_UPDATE_STATS"] = "ICEBERG", m.UUID, "true"
	describeIn(e, made)
	switch err := t.client.CreateTable(ctx, e); {
	case err == nil:
		return made, nil
	case errors.Is(err, metastore.ErrExists) || flow.FailureOf(err).Retryable:
		return nil, fmt.Errorf("iceberg: creating %s: %w, or %w", t.name, err, errRace)
	default:
		return nil, fmt.Errorf("iceberg: creating %s: %w", t.name, err)
	}
}

// describeIn makes a table's entry refer to a version of its metadata. Other engines display the columns and the statistics.
func describeIn(e *metastore.Table, lt *lakeTable) {
	if previous := e.Parameters[metadataLocation]; previous != "" {
		e.Parameters["previous_metadata_location"] = previous
	}
	e.Parameters[metadataLocation], e.Parameters["snapshot-count"] = lt.file, strconv.Itoa(len(lt.Snapshots))
	for _, stale := range []string{"COLUMN_STATS_ACCURATE", "current-snapshot-summary"} {
		delete(e.Parameters, stale)
	}
	if lt.CurrentSnapshot != nil && lt.snapshot(*lt.CurrentSnapshot) != nil {
		s := lt.snapshot(*lt.CurrentSnapshot)
		e.Parameters["current-snapshot-id"], e.Parameters["current-snapshot-timestamp-ms"] = strconv.FormatInt(s.ID, 10), strconv.FormatInt(s.Time, 10)
		for parameter, total := range map[string]string{"numFiles": "total-data-files", "numRows": "total-records", "totalSize": "total-files-size"} {
			e.Parameters[parameter] = s.Summary[total]
			if s.Summary[total] == "" {
				delete(e.Parameters, parameter)
			}
		}
	}
	var columns []metastore.Column
	for _, f := range lt.schema().Fields {
		c := metastore.Column{Name: f.Name}
		if i := slices.IndexFunc(e.Columns, func(c metastore.Column) bool { return strings.EqualFold(c.Name, f.Name) }); i >= 0 {
			c = e.Columns[i]
		}
		// Another engine's spelling of the type remains, as does a type that this package cannot read.
		if typ := f.field().SQLType(kinds); c.Type == "" || typ.Kind != 0 && metastore.TypeName(typ) != metastore.TypeName(metastore.ParseType(c.Type)) {
			c.Type = metastore.TypeName(typ)
		}
		columns = append(columns, c)
	}
	if !slices.Equal(columns, e.Columns) {
		e.Columns = columns
		delete(e.Parameters, "current-schema")
	}
}

// commit implements catalog.
func (t *hiveTable) commit(ctx context.Context, lt *lakeTable, c *change) (*lakeTable, error) {
	return lt.replace(ctx, c, func(m *metadata) (*lakeTable, error) {
		next, err := t.writeNext(ctx, lt, m)
		if err != nil {
			return nil, err
		}
		sent, err := t.swap(ctx, lt, next)
		if err != nil && !sent {
			_ = lt.Remove(ctx, plain(next.file)) // An orphan file is harmless.
		}
		return next, err
	})
}

// swap replaces the name of the metadata file if it is still that of base, and reports whether it has sent the request.
//
// Other writers rely on either the table's lock or the conditional update, which older metastores ignore. Using both is
// safe beside all of them.
func (t *hiveTable) swap(ctx context.Context, base, next *lakeTable) (sent bool, err error) {
	var lock *metastore.Lock
	if !strings.EqualFold(base.Properties[lockEnabled], "false") {
		if lock, err = t.client.Lock(ctx, t.database, t.table, lockPatience); errors.Is(err, metastore.ErrNoLock) {
			return false, fmt.Errorf("%w: %w", errRace, err)
		} else if err != nil {
			return false, fmt.Errorf("iceberg: committing to %s: %w%s", t.name, err, lockAdvice(err))
		}
		defer lock.Release(ctx)
	}
	e, err := t.entry(ctx)
	if err != nil {
		return false, err
	} else if e.Parameters[metadataLocation] != base.file {
		return false, errRace
	}
	if lock != nil {
		if err := lock.Renew(ctx); err != nil {
			return false, fmt.Errorf("%w: %w", errRace, err)
		}
	}
	columns := e.Columns
	describeIn(e, next)
	if t.staleColumns {
		e.Columns = columns
	}
	switch err := t.client.AlterTable(ctx, e, metadataLocation, base.file); {
	case errors.Is(err, metastore.ErrInvalidOperation) && !slices.Equal(columns, e.Columns):
		t.staleColumns = true // They are only displayed, so the next attempt commits without them.
		return true, fmt.Errorf("%w: the metastore has rejected the table's columns, and will list outdated ones: %w", errAgain, err)
	case err == nil:
		return true, nil
	case errors.Is(err, metastore.ErrModified):
		return true, fmt.Errorf("%w: %w", errRace, err)
	case flow.FailureOf(err).Retryable:
		return true, fmt.Errorf("iceberg: committing to %s: %w: %w", t.name, errUnknown, err)
	default:
		return true, fmt.Errorf("iceberg: committing to %s: %w", t.name, err)
	}
}

// lockAdvice returns the remedy for a metastore that cannot lock.
func lockAdvice(err error) string {
	if _, ok := errors.AsType[*metastore.Exception](err); !ok {
		return ""
	}
	return "; if the metastore lacks the tables for locks, and is of version 2.3.10 or 4, set the table property " + lockEnabled + " to false"
}

// Close implements catalog.
func (t *hiveTable) Close() error { return errors.Join(t.client.Close(), t.files.Close()) }
