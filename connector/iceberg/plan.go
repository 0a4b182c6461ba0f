package iceberg

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vmihailenco/msgpack/v5"
	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// plan finds the files of a snapshot that may have rows which are wanted ("Scan Planning" in the specification).
type plan struct {
	t      *lakeTable
	s      *snapshot
	schema *schema
	tests  []test
	// added selects only the files that the snapshot has added.
	added   bool
	sql     bool
	columns map[int32]string  // the job's names, by field id
	names   map[string]string // the job's names, by the names in files without field ids
	// undecided lists the columns with a Where condition that partition values cannot decide.
	undecided   []int32
	nameMapping []mappedField
	// nested and defaults have the nested columns that the job reads, and the initial default values, by field id.
	nested   map[int32]*parquet.Mapping
	defaults map[int32]*string
}

// note is the scan task of a file: what its reader needs to know.
type note struct {
	Table   string            `msgpack:"table,omitempty"` // the UUID
	Columns map[int32]string  `msgpack:"columns"`
	Names   map[string]string `msgpack:"names,omitempty"`
	// Nested has the nested columns, and Defaulted the names of the columns whose default values are in the split.
	Nested    map[int32]*parquet.Mapping `msgpack:"nested,omitempty"`
	Defaulted []string                   `msgpack:"defaulted,omitempty"`
	// Change is set if the source reads the change feed.
	Change *rowChange `msgpack:"change,omitempty"`
	// The other fields are set if the snapshot has delete files.
	Snapshot  int64  `msgpack:"snapshot,omitempty"`
	Sequence  int64  `msgpack:"sequence,omitempty"`
	Partition string `msgpack:"partition,omitempty"`
	Path      string `msgpack:"path,omitempty"`
}

// adapt maps the columns that the job has begun to read since the file was planned, such as a renamed one.
func (n *note) adapt(s *schema, wanted *table.Schema) {
	mapped := slices.Collect(maps.Values(n.Columns))
	for _, col := range wanted.Columns {
		c := s.find(col.Name)
		if c == nil || n.Columns == nil || slices.Contains(mapped, col.Name) {
			continue
		}
		old := n.Columns[c.ID]
		if old != "" && wanted.Find(old) >= 0 {
			continue
		}
		n.Columns[c.ID] = col.Name
		for inFile, name := range n.Names {
			if name == old {
				n.Names[inFile] = col.Name
			}
		}
	}
}

// checkPlanned returns an error if the job has begun to read a column for which the scan task lacks more than the name.
func (n *note) checkPlanned(t *lakeTable, r *reading) error {
	names := r.names()
	for id, name := range n.Columns {
		for i := len(t.Schemas) - 1; i >= 0 && slices.Contains(names, name); i-- {
			c := t.Schemas[i].column(id)
			if c == nil {
				continue
			}
			if r.sql && c.simple() == "" && n.Nested[id] == nil || c.hasDefault() && !slices.Contains(n.Defaulted, name) {
				return flow.CodeStateUnusable.Wrap(user("the job has unread files of %s that were planned before it was edited to read %q",
					t.name, name),
					fromScratch.Prefix("undo the edit until it has read them, or "))
			}
			break
		}
	}
	return nil
}

// schemaOf is that by which a snapshot is read: the one that it was made with if it was asked for, and otherwise the current one.
func (r *reading) schemaOf(t *lakeTable, s *snapshot) *schema {
	if s != nil && s.Schema != nil && r.pinned() {
		if as := t.schemaOf(*s.Schema); as != nil {
			return as
		}
	}
	return t.schema()
}

// columnName returns the job's spelling of a column in a condition.
func (r *reading) columnName(w table.Condition) string {
	if at := r.columns.Find(w.Column); at >= 0 {
		return r.columns.Columns[at].Name
	}
	return w.Column
}

// names lists the columns that the job reads or filters by.
func (r *reading) names() []string {
	names := r.columns.Names()
	for _, w := range slices.Concat(r.where, r.pushed) {
		names = append(names, r.columnName(w))
	}
	return names
}

// planOf prepares the scan of a snapshot. previous is the job's mapping of columns so far.
func (r *reading) planOf(t *lakeTable, s *snapshot, previous fieldIDs, added bool) (*plan, error) {
	p := &plan{t: t, s: s, added: added, sql: r.sql, schema: r.schemaOf(t, s), columns: map[int32]string{},
		nested: map[int32]*parquet.Mapping{}, defaults: map[int32]*string{}}
	if text := t.Properties[nameMapping]; text != "" {
		if err := json.Unmarshal([]byte(text), &p.nameMapping); err != nil {
			return nil, fmt.Errorf("iceberg: the property %s of %s cannot be read: %w", nameMapping, t.name, err)
		}
	}
	ids := bind(p.schema, r.names(), previous)
	for _, c := range r.columns.Columns {
		if err := p.want(c.Name, ids[c.Name], c.Optional || r.isFeedColumn(c.Name)); err != nil {
			return nil, err
		}
		if now := p.schema.column(ids[c.Name]); r.sql && now != nil && promoted(typeName(c.Type), now.simple()) {
			return nil, user("the column %q of the table %s was promoted from %s to %s; restart the job, after changing the type in "+
				"CREATE TABLE if that declares it", c.Name, t.name, typeName(c.Type), now.simple())
		}
	}
	for i, w := range slices.Concat(r.where, r.pushed) {
		name := r.columnName(w)
		if r.isFeedColumn(name) { // The reader evaluates the predicates of SQL.
			continue
		}
		if err := p.want(name, ids[name], false); err != nil {
			return nil, err
		}
		if i < len(r.where) && p.defaults[ids[name]] != nil {
			return nil, fmt.Errorf("iceberg: reading %s: %w: Where on the column %q, which has a default value for older rows; "+
				"use sdk.Filter instead", t.name, ErrUnsupported, name)
		}
		pointer := true
		if at := r.columns.Find(w.Column); at >= 0 && i < len(r.where) {
			pointer = r.columns.Columns[at].Optional
		}
		if t := testOf(w, p.schema.column(ids[name]), pointer); t.May != nil || w.Relation == table.IsNull || w.Relation == table.IsNotNull {
			p.tests = append(p.tests, t)
		} else if i < len(r.where) {
			p.undecided = append(p.undecided, t.column)
		}
	}
	for _, name := range r.others {
		if c := p.schema.find(name); c != nil && p.columns[c.ID] == "" && ids[name] == 0 {
			p.columns[c.ID] = name
		}
	}
	p.mapNames()
	return p, nil
}

// promoted reports whether the type to is wider than from.
func promoted(from, to string) bool { return promotes(from, to) && !promotes(to, from) }

// want adds a column to the projection. id is 0 if the job has never found the column.
func (p *plan) want(name string, id int32, optional bool) (err error) {
	c := p.schema.column(id)
	remedy := "map the column with a `parquet:\"...\"` tag, or make the field a pointer"
	if p.sql {
		remedy = "remove it from the query and from CREATE TABLE"
	}
	switch {
	case c == nil && optional:
		return nil
	case c == nil && id != 0:
		return user("the column %q was dropped from the table %s; %s", name, p.t.name, remedy)
	case c == nil:
		return user("the table %s %s; %s", p.t.name, p.t.missingColumn(p.schema, name), remedy)
	case c.simple() == "":
		p.nested[id], err = c.mapping(p.nameMapping)
	case c.hasDefault():
		p.defaults[id], err = c.initialDefault(p.sql)
	}
	if err != nil {
		return fmt.Errorf("iceberg: reading %s: %w", p.t.name, err)
	}
	p.columns[c.ID] = name
	return nil
}

// nameMapping is the table property that assigns field ids to the columns of files that have none.
const nameMapping = "schema.name-mapping.default"

// mapNames finds the names of the columns in files that were not written for the table ("Column Projection").
func (p *plan) mapNames() {
	if p.nameMapping == nil {
		return
	}
	p.names = map[string]string{}
	for _, m := range p.nameMapping {
		if name := p.columns[m.ID]; name != "" {
			for _, n := range m.Names {
				p.names[n] = name
			}
		}
	}
}

// side is how many manifests are read side by side.
const side = 8

// files returns the files to read, each with its encoded note.
func (p *plan) files(ctx context.Context) ([]file.Find, error) {
	tasks, err := p.tasks(ctx)
	if err != nil {
		return nil, err
	}
	return encodeTasks(tasks)
}

// scanTask is a file with its note.
type scanTask struct {
	file.Find
	note
}

func encodeTasks(tasks []scanTask) (files []file.Find, err error) {
	files = make([]file.Find, len(tasks))
	for i := range tasks {
		files[i] = tasks[i].Find
		if files[i].Note, err = msgpack.Marshal(&tasks[i].note); err != nil {
			return nil, fmt.Errorf("iceberg: encoding the scan task for %s: %w", files[i].Path, err)
		}
	}
	return files, nil
}

func (p *plan) tasks(ctx context.Context) ([]scanTask, error) {
	list, err := p.t.manifests(ctx, p.s)
	if err != nil {
		return nil, err
	}
	deletes := !p.added && slices.ContainsFunc(list, func(m manifest) bool { return m.Content == ofDeletes })
	var mu sync.Mutex
	type seen struct {
		scanTask
		sequence int64
	}
	var finds []seen
	group, gctx := errgroup.WithContext(ctx)
	group.SetLimit(side)
	for i := range list {
		m := &list[i]
		if m.Content != ofData || p.added && m.Snapshot != p.s.ID {
			continue
		}
		sp, types, err := p.t.specOf(int(m.Spec))
		if err != nil {
			return nil, err
		}
		if !p.mayList(m, sp, types) {
			continue
		}
		group.Go(func() error {
			return p.t.entries(gctx, m, func(e *entry) error {
				if e.Status == deleted || p.added && (e.Status != added || *e.Snapshot != p.s.ID) || !p.may(e, sp, types) {
					return nil
				}
				f, err := p.find(e, sp, types, deletes)
				mu.Lock()
				defer mu.Unlock()
				finds = append(finds, seen{f, *e.Sequence})
				return err
			})
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	slices.SortFunc(finds, func(a, b seen) int {
		return cmp.Or(cmp.Compare(a.sequence, b.sequence), strings.Compare(a.Find.Path, b.Find.Path))
	})
	all := make([]scanTask, len(finds))
	for i := range finds {
		all[i] = finds[i].scanTask
	}
	return all, nil
}

// manifests reads a snapshot's list.
func (t *lakeTable) manifests(ctx context.Context, s *snapshot) ([]manifest, error) {
	if s.ManifestList == "" {
		return nil, fmt.Errorf("iceberg: %s: %w: snapshots without a manifest list", t.name, ErrUnsupported)
	}
	data, err := t.read(ctx, s.ManifestList, 0)
	if err != nil {
		return nil, err
	}
	list, err := parseList(data)
	if err != nil {
		return nil, fmt.Errorf("iceberg: the manifest list %s cannot be read: %w", s.ManifestList, err)
	}
	return list, nil
}

// entries reads a manifest.
func (t *lakeTable) entries(ctx context.Context, m *manifest, each func(*entry) error) error {
	if len(m.KeyMetadata) > 0 {
		return fmt.Errorf("iceberg: reading %s: %w: encryption", t.name, ErrUnsupported)
	}
	sp, types, err := t.specOf(int(m.Spec))
	if err != nil {
		return err
	}
	data, err := t.read(ctx, m.Path, m.Length)
	if err == nil {
		var rejected error
		err = parseManifest(data, m, sp, types, func(e *entry) error {
			rejected = each(e)
			return rejected
		})
		if err == nil || rejected != nil {
			return rejected
		}
		err = fmt.Errorf("iceberg: the manifest %s cannot be read: %w", m.Path, err)
	}
	if actual, serr := t.Stat(ctx, t.path(m.Path)); serr == nil && actual.Size != m.Length {
		return fmt.Errorf("iceberg: %w: the manifest %s of %s has %d bytes, but its manifest list records %d, so it was edited or "+
			"copied incompletely; restore the file", errDamaged, m.Path, t.name, actual.Size, m.Length)
	}
	return err
}

// specOf is a partition spec, with the types of its partitions.
func (t *lakeTable) specOf(id int) (*spec, []string, error) {
	sp := t.spec(id)
	if sp == nil {
		return nil, nil, fmt.Errorf("iceberg: the metadata of %s lacks the partition spec %d", t.name, id)
	}
	types := make([]string, len(sp.Fields))
	for i, f := range sp.Fields {
		types[i] = f.Transform.result(t.typeOf(f.Source))
	}
	return sp, types, nil
}

// typeOf returns the latest type of a column or struct field that the table has or had, or "" if it is not primitive.
func (t *lakeTable) typeOf(id int32) string {
	if c := findField(t.schema().Fields, id); c != nil {
		return c.simple()
	}
	for _, s := range slices.Backward(t.Schemas) {
		if c := findField(s.Fields, id); c != nil {
			return c.simple()
		}
	}
	return ""
}

// nested reports whether a field id has never been that of a top-level column.
func (t *lakeTable) nested(id int32) bool {
	return !slices.ContainsFunc(t.Schemas, func(s schema) bool { return s.column(id) != nil })
}

// find is a file as package file wants it.
func (p *plan) find(e *entry, sp *spec, types []string, deletes bool) (scanTask, error) {
	f := &e.File
	switch {
	case !strings.EqualFold(f.Format, "parquet"):
		return scanTask{}, fmt.Errorf("iceberg: reading %s: %w: files in the format %s", p.t.name, ErrUnsupported, f.Format)
	case len(f.KeyMetadata) > 0:
		return scanTask{}, fmt.Errorf("iceberg: reading %s: %w: encryption", p.t.name, ErrUnsupported)
	}
	path := p.t.path(f.Path)
	if p.t.query != "" || strings.Contains(p.t.root, "://") {
		bucket := p.t.root[:strings.Index(p.t.root, "://")+3]
		if host, _, _ := strings.Cut(p.t.root[len(bucket):], "/"); !strings.HasPrefix(path, bucket+host+"/") {
			return scanTask{}, fmt.Errorf("iceberg: reading %s: %w: files in another bucket, such as %s", p.t.name, ErrUnsupported, path)
		}
	}
	n := note{Table: p.t.UUID, Columns: p.columns, Names: p.names, Nested: p.nested}
	values := map[string]*string{} // A partition value takes precedence over a default, and the file's column over both.
	for id, value := range p.defaults {
		values[p.columns[id]] = value
		n.Defaulted = append(n.Defaulted, p.columns[id])
	}
	if deletes {
		n.Snapshot, n.Sequence, n.Partition, n.Path = p.s.ID, *e.Sequence, e.partitionKey(sp.ID), f.Path
	}
	find := scanTask{file.Find{Path: path, Size: f.Size, Modified: time.UnixMilli(p.s.Time), Values: values}, n}
	for i, part := range sp.Fields {
		if name := p.columns[part.Source]; name != "" && part.Transform == identity {
			_, stored := valueOf[int64](f.Values, part.Source)
			if !stored && len(f.Values) > 0 && slices.Contains(p.undecided, part.Source) {
				return find, fmt.Errorf("iceberg: reading %s: %w: Where on the column %q of type %s, which %s has only as a partition value; "+
					"use sdk.Filter instead", p.t.name, ErrUnsupported, name, types[i], path)
			}
			if v := e.partition[i]; v != nil {
				text := textOf(types[i], *v)
				if p.sql && isBinary(types[i]) {
					text = `\x` + hex.EncodeToString([]byte(text))
				}
				find.Values[name] = &text
			} else {
				find.Values[name] = nil
			}
		}
	}
	return find, nil
}
