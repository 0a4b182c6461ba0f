package hudi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/properties"
	"github.com/weirflow/weir/internal/format/avrorow"
	"github.com/weirflow/weir/table"
)

var (
	// ErrNoTable is wrapped by the error for a location that contains no table.
	ErrNoTable = errors.New("there is no Hudi table")
	// ErrUnsupported is wrapped by the error for a table that requires a feature which this package lacks.
	ErrUnsupported = errors.New("not supported")
	// ErrChanged is wrapped by the error for a table that cannot be followed any further.
	ErrChanged = errors.New("the table cannot be followed")

	errDamaged = errors.New("the table is damaged")
	errCleaned = errors.New("the table no longer has the requested rows")
)

// failed names the table in an error, and classifies it by whether a retry may help.
func failed(root string, err error) error {
	if _, ok := errors.AsType[*flow.Failure](err); ok || err == nil {
		return err
	}
	permanent := []error{ErrNoTable, ErrUnsupported, ErrChanged, errDamaged, errCleaned, errors.ErrUnsupported, fs.ErrPermission}
	return &flow.Failure{Domain: flow.DomainExternal, Cause: fmt.Errorf("hudi: reading %s: %w", root, err),
		Retryable: !slices.ContainsFunc(permanent, func(target error) bool { return errors.Is(err, target) })}
}

const metadataFolder = ".hoodie"

// hudiTable reads the metadata of one table.
type hudiTable struct {
	lake.Store
	root   string
	config config // as of the last call of load
}

func open(ctx context.Context, location string) (*hudiTable, error) {
	s, root, err := lake.Open(ctx, location)
	if err != nil {
		return nil, fmt.Errorf("hudi: %w", err)
	}
	return &hudiTable{Store: s, root: root}, nil
}

func (h *hudiTable) metadata(name string) string { return h.root + "/" + metadataFolder + name }

// load reads the table's properties, which an upgrade may have changed, and lists its active timeline.
func (h *hudiTable) load(ctx context.Context) (_ *timeline, err error) {
	if h.config, err = h.readConfig(ctx); err != nil {
		return nil, err
	}
	if err := h.config.readable(); err != nil {
		return nil, err
	}
	active, _ := h.config.timelineFolders()
	entries, err := h.List(ctx, h.metadata(active), "")
	return newTimeline(entries), err
}

// readConfig reads hoodie.properties. While Hudi replaces that file, a backup has the previous properties.
func (h *hudiTable) readConfig(ctx context.Context) (config, error) {
	problem := fmt.Errorf("%w: the file %s/hoodie.properties does not exist; check the path", ErrNoTable, metadataFolder)
	for _, name := range []string{"/hoodie.properties", "/hoodie.properties.backup", "/hoodie.properties"} {
		data, err := h.Read(ctx, h.metadata(name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		c, err := properties.Parse(data)
		if err == nil && c["hoodie.table.name"] == "" {
			err = errors.New("has no hoodie.table.name")
		}
		if err == nil {
			return c, nil
		}
		problem = fmt.Errorf("%w: %s %w", errDamaged, metadataFolder+name, err)
	}
	return nil, problem
}

// hasArchive reports whether any instant has been archived.
func (h *hudiTable) hasArchive(ctx context.Context) (bool, error) {
	_, archive := h.config.timelineFolders()
	entries, err := h.List(ctx, h.metadata(archive), "")
	return len(entries) > 0, err
}

// readCommits reads completed instants.
func (h *hudiTable) readCommits(ctx context.Context, t *timeline, instants []instant) (all []*commit, _ error) {
	active, _ := h.config.timelineFolders()
	for _, i := range instants {
		e := t.completed[i]
		if e.Size > maxCommit {
			return nil, fmt.Errorf("%w: the commit %s has %d bytes, and the limit is %d", ErrUnsupported, e.Name, e.Size, maxCommit)
		}
		data, err := h.Read(ctx, h.metadata(active+"/"+e.Name))
		var c *commit
		if err == nil {
			c, err = parseCommit(i, data)
		}
		if err != nil {
			return nil, fmt.Errorf("the commit %s: %w", e.Name, err)
		}
		if c.schemaOnRead {
			return nil, fmt.Errorf("%w: schema evolution on read (hoodie.schema.on.read.enable), which the commit %s uses; "+
				"copy the rows with another engine to a table without it", ErrUnsupported, e.Name)
		}
		all = append(all, c)
	}
	return all, nil
}

// version is a table as of a set of commits.
type version struct {
	position position
	schema   table.Schema
	files    []baseFile
	stored   map[string]lake.Entry // has the sizes of the files
}

// loadVersion returns the table as of an instant, or as of now if asOf is "".
func (h *hudiTable) loadVersion(ctx context.Context, asOf instant) (v *version, err error) {
	for range 3 { // Hudi may archive an instant, or clean a file, between a listing and its use.
		if v, err = h.loadVersionOnce(ctx, asOf); !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errCleaned) {
			break
		}
	}
	return v, err
}

func (h *hudiTable) loadVersionOnce(ctx context.Context, asOf instant) (*version, error) {
	t, err := h.load(ctx)
	if err != nil {
		return nil, err
	}
	visible := t.instants()
	if asOf != "" {
		if t.start == "" || asOf < t.start && !t.has(asOf) {
			return nil, fmt.Errorf("%w: the instant %s precedes the active timeline, which begins at %q; request a later instant",
				errCleaned, asOf, t.start)
		}
		visible = slices.DeleteFunc(visible, func(i instant) bool { return i > asOf })
	}
	commits, err := h.readCommits(ctx, t, visible)
	if err != nil {
		return nil, err
	}
	l := newListing()
	if err := h.Walk(ctx, h.root, metadataFolder, l.add); err != nil {
		return nil, err
	}
	s, err := newSnapshot(t, commits, l)
	if err != nil {
		return nil, err
	}
	v := &version{position: t.positionAfter(visible), files: s.files(), stored: l.files}
	if err := h.verify(ctx, s, v.position); err != nil {
		return nil, err
	}
	if v.schema, err = h.schemaOf(commits, h.config["hoodie.table.create.schema"]); err == nil && len(v.schema.Columns) == 0 {
		err = fmt.Errorf("%w: it has no schema yet; write a commit first", ErrNoTable)
	}
	return v, err
}

// verify checks a snapshot against the commits after it, including those that have completed during the listing.
func (h *hudiTable) verify(ctx context.Context, s *snapshot, p position) error {
	if h.config.mergeOnRead() { // The previous version of a file group need not have a base file.
		return nil
	}
	t, err := h.load(ctx)
	if err != nil {
		return err
	}
	later, err := h.readCommits(ctx, t, t.unread(p))
	if err != nil {
		return err
	}
	return s.verify(later)
}

// metaFields are the columns that Hudi adds to each row.
var metaFields = []string{commitTimeField, "_hoodie_commit_seqno", "_hoodie_record_key", "_hoodie_partition_path", "_hoodie_file_name"}

const commitTimeField = "_hoodie_commit_time"

// schemaOf returns the columns after some commits. If neither these nor text have an Avro schema, it has no columns.
func (h *hudiTable) schemaOf(commits []*commit, text string) (s table.Schema, _ error) {
	for _, c := range commits {
		if c.schema != "" && (!c.tableService || text == "") {
			text = c.schema
		}
	}
	if text == "" {
		return s, nil
	}
	parsed, err := avrorow.Parse(text)
	if err != nil {
		return s, fmt.Errorf("%w: %w", errDamaged, err)
	}
	if h.config.hasMetaFields() {
		for _, name := range metaFields {
			s.Columns = append(s.Columns, table.Column{Name: name, Type: table.Text.Of(), Optional: true})
		}
	}
	for _, c := range parsed.Columns() {
		if !slices.Contains(metaFields, c.Name) {
			s.Columns = append(s.Columns, c)
		}
	}
	return s, nil
}
