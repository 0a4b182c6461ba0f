package iceberg

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/internal/lake"
)

// Database is a catalog that is stored in the table iceberg_tables of a database, in the layout of Iceberg's
// JdbcCatalog and pyiceberg's SqlCatalog.
type Database struct {
	// Driver and Source are the arguments of [sql.Open]. The program must import the driver, such as
	// github.com/jackc/pgx/v5/stdlib for "pgx".
	Driver, Source string
	// Name is the name of the catalog; a database may hold several.
	Name string
	// Warehouse is the directory or bucket URL under which new tables are created, unless their namespace has a
	// location. URL parameters, such as an endpoint, apply to all tables of the catalog in that kind of storage. There
	// is no default: without a warehouse, tables can be created only in namespaces that have a location.
	Warehouse string
}

// SQL looks up the table in a catalog that is stored in a database. The table name includes its namespace:
// "sales.orders".
func SQL(d Database) CatalogOption { return CatalogOption{&database{d}} }

type database struct{ Database }

func (d *database) String() string { return d.Name + " in " + d.Driver }

func (d *database) of(name string) (catalog, error) {
	switch {
	case d.Name == "":
		return nil, errors.New("iceberg: the Database has no Name; set it to the value of the column catalog_name in iceberg_tables")
	case !slices.Contains(sql.Drivers(), d.Driver):
		return nil, fmt.Errorf("iceberg: the program has no driver %q for the catalog's database, only %q; import one, such as github.com/jackc/pgx/v5/stdlib for \"pgx\"", d.Driver, sql.Drivers())
	}
	space, table, err := splitName(name)
	if err != nil {
		return nil, err
	}
	db, err := sql.Open(d.Driver, d.Source)
	if err != nil { // Its text may have the password.
		return nil, fmt.Errorf("iceberg: the driver %q cannot parse the Source of the catalog %s", d.Driver, d.Name)
	}
	return &sqlTable{database: d, metadataFiles: metadataFiles{name: name, parameters: d.query}, db: db, space: strings.Join(space, "."), table: table}, nil
}

// sqlTable is a table's row in the catalog. It names the newest metadata file, and a commit replaces that name if it is still the one that was read.
type sqlTable struct {
	*database
	metadataFiles
	db           *sql.DB
	space, table string
}

const (
	ofTable = " WHERE catalog_name = ? AND table_namespace = ? AND table_name = ?"
	// answerWithin is how long the database may take for a statement.
	answerWithin = time.Minute
)

// statement has the places of its values as the driver wants them.
func (t *sqlTable) statement(text string) string {
	if !strings.HasPrefix(t.Driver, "pgx") && !strings.Contains(t.Driver, "postgres") {
		return text
	}
	for i := 1; strings.Contains(text, "?"); i++ {
		text = strings.Replace(text, "?", "$"+strconv.Itoa(i), 1)
	}
	return text
}

// texts reads rows of two texts as keys and values. NULL is the empty text.
func (t *sqlTable) texts(ctx context.Context, query string, args ...any) (_ map[string]string, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	defer func() {
		if err != nil {
			err = fmt.Errorf("iceberg: querying the catalog %s for %s: %w", t.database, t.name, err)
		}
	}()
	rows, err := t.db.QueryContext(ctx, t.statement(query), args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	all := map[string]string{}
	for rows.Next() {
		var key, value sql.NullString
		if err := rows.Scan(&key, &value); err != nil {
			return nil, err
		}
		all[key.String] = value.String
	}
	return all, rows.Err()
}

// change reports whether a statement has changed a row.
func (t *sqlTable) change(ctx context.Context, statement string, args ...any) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	r, err := t.db.ExecContext(ctx, t.statement(statement), args...)
	if err != nil {
		return false, err
	}
	n, err := r.RowsAffected()
	return n > 0, err
}

// newest is the metadata file that the catalog names.
func (t *sqlTable) newest(ctx context.Context) (string, error) {
	found, err := t.texts(ctx, "SELECT table_name, metadata_location FROM iceberg_tables"+ofTable, t.Name, t.space, t.table)
	if err != nil {
		return "", err
	}
	for _, file := range found { // MySQL may find it by other capitals.
		return file, nil
	}
	return "", fmt.Errorf("iceberg: %w named %s in the catalog %s", ErrNoTable, t.name, t.database)
}

// load implements catalog.
func (t *sqlTable) load(ctx context.Context) (*lakeTable, error) { return t.read(ctx, t.newest) }

// query returns the URL parameters for a location: its own, or the warehouse's if that is in the same kind of store.
func (d *database) query(at string) string {
	if _, query := lake.AzureLocation(at); query != nil {
		return "?" + query.Encode()
	}
	scheme, _, isURL := strings.Cut(plain(at), "://")
	if warehouse, query, ok := strings.Cut(d.Warehouse, "?"); ok && isURL && strings.HasPrefix(plain(warehouse), scheme+"://") {
		return "?" + query
	}
	return ""
}

// place is the folder of a new table.
func (t *sqlTable) place(ctx context.Context) (string, error) {
	properties, err := t.texts(ctx, "SELECT property_key, property_value FROM iceberg_namespace_properties WHERE catalog_name = ? AND namespace = ?", t.Name, t.space)
	if err != nil {
		return "", err
	}
	at, below := properties["location"], t.table
	if at == "" {
		at, _, _ = strings.Cut(t.Warehouse, "?")
		below = strings.ReplaceAll(t.name, ".", "/")
	}
	if at == "" {
		return "", user("the catalog %s has no table %s, and no location in which to create it: set the Warehouse of the Database", t.database, t.name)
	}
	if at = plain(at) + "/" + below; object.IsURL(at) {
		return at, nil
	}
	return filepath.Abs(at)
}

// create implements catalog.
func (t *sqlTable) create(ctx context.Context, m *metadata) (*lakeTable, error) {
	if m.Location == "" {
		at, err := t.place(ctx)
		if err != nil {
			return nil, err
		}
		m.Location = uri(at)
	}
	made, err := t.writeFirst(ctx, m)
	if err != nil {
		return nil, err
	}
	// Newer catalogs have a column iceberg_type, in which NULL is a table too. Each driver tells of a row that is there in its own way.
	_, err = t.change(ctx, "INSERT INTO iceberg_tables (catalog_name, table_namespace, table_name, metadata_location) VALUES (?, ?, ?, ?)", t.Name, t.space, t.table, made.file)
	if err != nil {
		return nil, fmt.Errorf("iceberg: adding %s to the catalog %s: %w, or %w", t.name, t.database, err, errRace)
	}
	return made, nil
}

// commit implements catalog.
func (t *sqlTable) commit(ctx context.Context, lt *lakeTable, c *change) (*lakeTable, error) {
	return lt.replace(ctx, c, func(m *metadata) (*lakeTable, error) {
		next, err := t.writeNext(ctx, lt, m)
		if err != nil {
			return nil, err
		}
		done, err := t.change(ctx, "UPDATE iceberg_tables SET metadata_location = ?, previous_metadata_location = ?"+ofTable+" AND metadata_location = ?",
			next.file, lt.file, t.Name, t.space, t.table, lt.file)
		switch {
		case err != nil:
			return nil, fmt.Errorf("iceberg: committing to %s in the catalog %s: %w: %w", t.name, t.database, errUnknown, err)
		case !done: // The file stays: a driver or a proxy may have sent the statement twice.
			return nil, errRace
		}
		return next, nil
	})
}

// Close implements catalog.
func (t *sqlTable) Close() error { return errors.Join(t.db.Close(), t.files.Close()) }
