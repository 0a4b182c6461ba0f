package pgcatalog

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// The schemas that every database has without storing them.
const (
	CatalogSchema     = "pg_catalog"
	InformationSchema = "information_schema"
	WeirSchema        = "weir_catalog"
)

// Environment is what a statement sees of its database and its connection. A job may call its functions, except where noted.
type Environment struct {
	Catalog *metadata.Catalog
	// Databases are all databases of the server. Database is the name of the current one.
	Databases []*metadata.Object
	Database  string
	User      string
	ReadOnly  bool
	ProcessID int
	Backends  Backends
	// TemporarySchema is the name that the schema of the connection's temporary objects has, if it exists.
	TemporarySchema string
	// SearchPath has the names of the schemas in search_path, including those that do not exist.
	SearchPath []string
	// Settings returns the run-time parameters by name.
	Settings func() map[string]string
	// Set changes a run-time parameter, and returns its new value. No job calls it.
	Set func(name, value string, local bool) (string, error)
	// Size returns the size of an object that stores rows.
	Size func(*metadata.Object) (rows, bytes int64)
	// Monitoring has the relations of [WeirSchema].
	Monitoring []Unstored
	// Streams returns the streams that have a schema. They are listed in the schema public.
	Streams func() ([]Unstored, error)
}

// Unstored is a relation that is not in the catalog.
type Unstored struct {
	Name string
	// Columns may be slow. It is called only by [Snapshot.Relation], and only for the relations that list columns.
	Columns func() []table.Column
}

// Snapshot has the system relations and functions of one statement. Any goroutine may run its functions.
type Snapshot struct {
	Environment
	ctx   context.Context
	model func() (*model, error)
	built map[*definition]*exec.Stored
}

// New returns the snapshot of a statement, which has the given context. It does no work until it is used.
func New(ctx context.Context, e Environment) *Snapshot {
	s := &Snapshot{Environment: e, ctx: ctx, built: map[*definition]*exec.Stored{}}
	s.model = sync.OnceValues(s.newModel)
	return s
}

// The OIDs of fixed objects. They are PostgreSQL's where it has the object.
const (
	ownerOID, userOID                                       = 10, 12
	catalogSchemaOID, informationSchemaOID, weirSchemaOID   = 11, 13000, 15000
	heapOID, btreeOID, sourceOID, externalOID, streamOID    = 2, 403, 15001, 15002, 15003
	firstMonitoringOID                                      = 15100
	defaultCollationOID, tablespaceOID, internalLanguageOID = 100, 1663, 12
	classOID, namespaceOID, databaseOID, rewriteOID         = 1259, 2615, 1262, 2618
	constraintOID                                           = 2606
)

// owner is the role that owns all objects.
const owner = "weir"

// The offsets from the id of an object to the OIDs that are derived from it, and the start of the ranges for defaults and streams.
// All OIDs fit a signed 32-bit integer, in which some clients keep them.
const (
	primaryIndexOffset = (1 + iota) << 27
	constraintOffset
	ruleOffset
	firstDefaultOID
	firstStreamOID = 1 << 30
)

type namespace struct {
	oid           int64
	name, comment string
}

// relation is an entry of pg_class.
type relation struct {
	oid    int64
	schema *namespace
	name   string
	// kind is the relkind: r, v, m or i.
	kind    string
	method  int64
	columns []metadata.Column
	// discover, if set, returns the columns instead.
	discover func() []table.Column
	// object is nil for a relation that is not in the catalog.
	object  *metadata.Object
	indexes []*relation

	// An index has the table that it is on, and the numbers of its key columns in that table.
	on              *relation
	key             []int
	primary, unique bool
}

// constraint returns the OID of the constraint that a primary key's index belongs to.
func (r *relation) constraint() int64 { return r.on.oid + constraintOffset }

func (r *relation) allColumns() []metadata.Column {
	if r.discover == nil {
		return r.columns
	}
	found := r.discover()
	columns := metadata.ColumnsOf(found)
	for i, c := range found {
		columns[i].NotNull = !c.Optional
	}
	return columns
}

func isTemporary(schema string) bool { return strings.HasPrefix(schema, "pg_temp_") }

func (s *Snapshot) isOtherTemporary(schema string) bool {
	return isTemporary(schema) && schema != s.TemporarySchema
}

func (r *relation) isView() bool { return r.kind == "v" || r.kind == "m" }

func (r *relation) comment() string {
	if r.object == nil {
		return ""
	}
	return r.object.Comment
}

// model has the schemas and relations of a database, in PostgreSQL's terms.
type model struct {
	*Snapshot
	schemas   []*namespace
	relations []*relation
	byOID     map[int64]*relation
	byName    map[[2]string]*relation
	// path has the existing schemas of the search path, and the implicit ones.
	path []string
}

func (s *Snapshot) newModel() (*model, error) {
	m := &model{Snapshot: s, schemas: s.namespaces(), path: s.currentSchemas(true), byOID: map[int64]*relation{}, byName: map[[2]string]*relation{}}
	for _, d := range definitions() {
		m.add(&relation{oid: d.oid, schema: m.schemaNamed(d.schema), name: d.name, kind: d.kind, columns: d.visible})
	}
	for i, u := range s.Monitoring {
		m.add(&relation{oid: firstMonitoringOID + int64(i), schema: m.schemaNamed(WeirSchema), name: u.Name, kind: "v", discover: sync.OnceValue(u.Columns)})
	}
	objects := s.Catalog.Objects()
	for _, o := range objects {
		if o.IsRelation() && !o.Implicit {
			m.addObject(o)
		}
	}
	for _, o := range objects {
		if o.Kind == metadata.Index {
			m.addIndex(&relation{oid: int64(o.ID), name: o.Name, object: o}, m.byOID[int64(o.Depends[0])], &o.Version)
		} else if r := m.byOID[int64(o.ID)]; r != nil && r.kind == "r" && o.Unique && len(o.Key) > 0 {
			m.addIndex(&relation{oid: r.oid + primaryIndexOffset, name: m.keyName(r), primary: true, unique: true}, r, &o.Version)
		}
	}
	return m, m.addStreams()
}

func (s *Snapshot) namespaces() []*namespace {
	all := []*namespace{{oid: catalogSchemaOID, name: CatalogSchema}, {oid: informationSchemaOID, name: InformationSchema}, {oid: weirSchemaOID, name: WeirSchema}}
	for _, o := range s.Catalog.Objects() {
		if o.Kind == metadata.Schema {
			all = append(all, &namespace{int64(o.ID), o.Name, o.Comment})
		}
	}
	return all
}

// currentSchemas returns the schemas of the search path that exist.
func (s *Snapshot) currentSchemas(implicit bool) []string {
	all := []string{}
	if implicit && s.Catalog.Named(metadata.Schema, s.TemporarySchema) != nil {
		all = append(all, s.TemporarySchema)
	}
	if implicit && !slices.Contains(s.SearchPath, CatalogSchema) {
		all = append(all, CatalogSchema)
	}
	for _, name := range s.SearchPath {
		exists := name == CatalogSchema || name == InformationSchema || name == WeirSchema || s.Catalog.Named(metadata.Schema, name) != nil
		if exists && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}

func (m *model) schemaWhere(f func(*namespace) bool) *namespace {
	if i := slices.IndexFunc(m.schemas, f); i >= 0 {
		return m.schemas[i]
	}
	return nil
}

func (m *model) schemaNamed(name string) *namespace {
	return m.schemaWhere(func(n *namespace) bool { return n.name == name })
}

func (m *model) schemaOf(oid int64) *namespace {
	return m.schemaWhere(func(n *namespace) bool { return n.oid == oid })
}

func (m *model) add(r *relation) {
	m.relations = append(m.relations, r)
	m.byOID[r.oid], m.byName[[2]string{r.schema.name, r.name}] = r, r
}

// addObject adds a relation of the catalog. Those with a connector are ordinary tables, since many tools omit foreign tables; their
// access method tells them apart.
func (m *model) addObject(o *metadata.Object) {
	r := &relation{oid: int64(o.ID), schema: m.schemaOf(int64(o.Schema)), name: o.Name, kind: "r", method: heapOID, columns: o.Columns, object: o}
	switch o.Kind {
	case metadata.View:
		r.kind = "v"
		r.method = 0
	case metadata.MaterializedView:
		r.kind = "m"
	case metadata.Source:
		r.method = sourceOID
	case metadata.External:
		r.method = externalOID
	}
	m.add(r)
}

// addIndex adds an index on the key columns of v.
func (m *model) addIndex(index, on *relation, v *metadata.Version) {
	index.schema = on.schema
	index.kind = "i"
	index.method = btreeOID
	index.on = on
	for _, k := range v.Key {
		c := v.Columns[k]
		index.columns, index.key = append(index.columns, metadata.Column{Name: c.Name, Type: c.Type}), append(index.key, k+1)
	}
	on.indexes = append(on.indexes, index)
	m.add(index)
}

// keyName returns the name of a table's primary key, which no object of its schema has.
func (m *model) keyName(r *relation) string {
	name := r.name + "_pkey"
	for i := 1; m.Catalog.In(r.object.Schema, name) != nil; i++ {
		name = fmt.Sprint(r.name, "_pkey", i)
	}
	return name
}

// addStreams adds the streams whose names no object hides.
func (m *model) addStreams() error {
	public := m.schemaOf(int64(metadata.Public))
	if m.Streams == nil || public == nil {
		return nil
	}
	streams, err := m.Streams()
	if err != nil {
		return err
	}
	for _, u := range slices.SortedFunc(slices.Values(streams), func(a, b Unstored) int { return cmp.Compare(a.Name, b.Name) }) {
		oid := firstStreamOID + int64(crc32.ChecksumIEEE([]byte(u.Name))>>3)
		for m.byOID[oid] != nil {
			oid++
		}
		if m.byName[[2]string{public.name, u.Name}] == nil {
			m.add(&relation{oid: oid, schema: public, name: u.Name, kind: "r", method: streamOID, discover: sync.OnceValue(u.Columns)})
		}
	}
	return nil
}

// find returns the relation with a name of up to three parts, or nil.
func (m *model) find(name []string) *relation {
	switch {
	case len(name) == 3 && name[0] == m.Database:
		return m.find(name[1:])
	case len(name) == 2 && name[0] == "pg_temp":
		return m.byName[[2]string{m.TemporarySchema, name[1]}]
	case len(name) == 2:
		return m.byName[[2]string(name)]
	case len(name) == 1:
		for _, schema := range m.path {
			if r := m.byName[[2]string{schema, name[0]}]; r != nil {
				return r
			}
		}
	}
	return nil
}

// visible reports whether the search path finds a relation.
func (m *model) visible(r *relation) bool { return m.find([]string{r.name}) == r }

// nameOf returns the name of a relation as SQL text, with its schema unless it is visible.
func (m *model) nameOf(r *relation) string {
	if m.visible(r) {
		return parse.QuoteName(r.name)
	}
	return parse.QuoteName(r.schema.name, r.name)
}

// size returns the size of a relation's own storage. rows is -1 if it has none.
func (m *model) size(r *relation) (rows, bytes int64) {
	if r.object == nil || r.object.Storage == 0 {
		return -1, 0
	}
	return m.Size(r.object)
}

// roles returns the names of the roles by OID: the owner of all objects, and the current user.
func (s *Snapshot) roles() map[int64]string {
	if s.User == owner {
		return map[int64]string{ownerOID: owner}
	}
	return map[int64]string{ownerOID: owner, userOID: s.User}
}
