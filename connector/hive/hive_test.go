package hive

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	_ "github.com/weirflow/weir/checkpoint/store/s3"
	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/internal/format/metastore/metastoretest"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

type options = map[string]string

// fixture is a metastore with at most one table, default.t.
type fixture struct {
	*metastoretest.Server
	t      *testing.T
	client *metastore.Client
	s3     *storetest.S3
	table  *metastore.Table
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{Server: metastoretest.Start(t, metastoretest.Options{}), t: t, s3: storetest.NewS3()}
	f.client = &metastore.Client{Config: metastore.Config{URIs: f.URI}}
	t.Cleanup(func() { _ = f.client.Close() })
	t.Cleanup(f.s3.Close)
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	return f
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if f, ok := errors.AsType[*flow.Failure](err); err == nil || !strings.Contains(err.Error(), text) || ok && f.Retryable {
		t.Errorf("got the error %v, want a permanent one with %q", err, text)
	}
}

// columnsOf parses "name type; name type".
func columnsOf(text string) (all []metastore.Column) {
	for c := range strings.SplitSeq(text, "; ") {
		if name, typ, ok := strings.Cut(c, " "); ok {
			all = append(all, metastore.Column{Name: name, Type: typ})
		}
	}
	return all
}

// create replaces the table with one of comma-separated text.
func (f *fixture) create(columns, keys string, edits ...func(*metastore.Table)) {
	f.t.Helper()
	t := metastore.NewTable("default", "t", metastore.Storage{Columns: columnsOf(columns), Location: "file:" + f.t.TempDir(),
		SerDe: textSerDe, InputFormat: textInput, SerDeParameters: options{"field.delim": ","}})
	t.PartitionKeys = columnsOf(keys)
	for _, edit := range edits {
		edit(t)
	}
	f.Drop("default.t", "")
	must(f.t, f.client.CreateTable(f.t.Context(), t))
	f.table, _ = f.client.Table(f.t.Context(), "default", "t")
}

func property(name, value string) func(*metastore.Table) {
	return func(t *metastore.Table) { t.Parameters[name] = value }
}

// put stores a file in a location.
func (f *fixture) put(location, name, contents string) {
	f.t.Helper()
	s, root, err := lake.Open(f.t.Context(), lake.Path(location)+lake.S3{Endpoint: f.s3.URL}.Query(location))
	must(f.t, err)
	must(f.t, errors.Join(s.Set(f.t.Context(), root+"/"+name, []byte(contents)), s.Close()))
}

// add adds a partition with one file, and returns its location.
func (f *fixture) add(name, contents string, edits ...func(*metastore.Partition)) string {
	f.t.Helper()
	values, _ := metastore.PartitionValues(f.table.PartitionKeys, name)
	p := f.table.NewPartition(values, f.table.Location+"/"+name)
	for _, edit := range edits {
		edit(p)
	}
	if contents != "" {
		f.put(p.Location, "000000_0", contents)
	}
	must(f.t, f.client.AddPartition(f.t.Context(), p))
	return p.Location
}

func at(location string) func(*metastore.Partition) {
	return func(p *metastore.Partition) { p.Location = location }
}

func (f *fixture) define(columns []table.Column, o options) *connector.Definition {
	all := options{"uri": f.URI, "s3.endpoint": f.s3.URL}
	maps.Copy(all, o)
	return connector.Define("t", table.Schema{Columns: columns}, all)
}

func (f *fixture) open(o options) (connector.TableProvider, error) {
	d := f.define(nil, o)
	opened, err := Driver().Open(f.t.Context(), d)
	if err != nil {
		return nil, err
	}
	return connector.ProviderOf(opened), d.Unknown()
}

// scan reads a table, and restores the source from its saved state for each poll.
type scan struct {
	t       *testing.T
	columns []table.Column
	source  operator.Source[table.Chunk]
	state   []byte
	chunks  []table.Chunk
	err     error
}

func (f *fixture) scan(o options, conditions ...table.Condition) *scan {
	p, err := f.open(o)
	if err != nil {
		return &scan{t: f.t, err: err}
	}
	schema := p.Schema()
	request := table.ScanRequest{Columns: schema.Names()}
	for _, c := range conditions {
		predicate, err := table.PredicateOf(c, schema.Columns[schema.Find(c.Column)].Type)
		must(f.t, err)
		request.Predicates = append(request.Predicates, predicate)
	}
	return &scan{t: f.t, columns: schema.Columns, source: p.Source(request)}
}

// poll returns the new rows, with bars between their values.
func (s *scan) poll() (rows []string, _ error) {
	if s.err != nil {
		return nil, s.err
	}
	e, err := s.source.Enumerator()
	must(s.t, err)
	defer e.Close()
	if s.state != nil {
		must(s.t, e.Restore(s.state))
	}
	d, err := e.Discover(s.t.Context())
	if err != nil {
		return nil, err
	}
	r, err := s.source.Reader(&operator.ReaderContext{Context: s.t.Context(), Bad: func(b operator.BadRecord) error { return errors.New(b.Reason) }})
	must(s.t, err)
	defer r.Close()
	for _, split := range d.Splits {
		must(s.t, r.Add(split))
	}
	for status := (operator.Status{}); !status.Wait; {
		var into operator.Records[table.Chunk]
		if status, err = r.Read(&into, 100); err != nil {
			return nil, err
		}
		for _, c := range into.Values {
			s.chunks, rows = append(s.chunks, c), append(rows, s.format(&c)...)
		}
	}
	s.state, err = e.Snapshot()
	return rows, err
}

func (s *scan) format(c *table.Chunk) (rows []string) {
	for row := range c.Rows {
		values := slices.Repeat([]string{"NULL"}, len(s.columns))
		for i, v := range c.Columns {
			if !v.Null(row) {
				values[i] = v.Text(s.columns[i].Type, row)
			}
		}
		rows = append(rows, strings.Join(values, "|"))
	}
	return rows
}

func (s *scan) want(rows ...string) {
	s.t.Helper()
	if got, err := s.poll(); err != nil || !slices.Equal(got, rows) {
		s.t.Errorf("got %q, %v\nwant %q", got, err, rows)
	}
}

func (s *scan) fails(text string) {
	s.t.Helper()
	_, err := s.poll()
	wantError(s.t, err, text)
}

func (f *fixture) sink(columns []table.Column, o options) (operator.Sink[connector.Row], error) {
	d := f.define(columns, o)
	sink, err := Driver().Append(d)
	return sink, cmp.Or(err, d.Unknown())
}

// insert writes rows in one checkpoint of a new job.
func (f *fixture) insert(columns []table.Column, o options, rows ...connector.Row) error {
	sink, err := f.sink(columns, o)
	if err != nil {
		return err
	}
	j := &sinktest.Job[connector.Row]{Name: flow.JobID(f.t.TempDir())}
	defer j.Stop()
	if err := j.Start(f.t.Context(), sink); err != nil {
		return err
	} else if err := j.Write(rows...); err != nil {
		return err
	}
	_, err = j.End(f.t.Context())
	return err
}

func TestHiveSite(t *testing.T) {
	s, dir := metastoretest.Start(t, metastoretest.Options{Framed: true}), t.TempDir()
	open := func(setting string) error {
		site := "<configuration><property><name>hive.metastore.uris</name><value> " + s.URI + " </value></property>" +
			"<property><name>" + setting + "</name><value>true</value></property></configuration>"
		must(t, os.WriteFile(filepath.Join(dir, "hive-site.xml"), []byte(site), 0o600))
		_, err := Driver().Open(t.Context(), connector.Define("t", table.Schema{}, options{"hive-conf-dir": dir}))
		return err
	}
	wantError(t, open("metastore.thrift.framed.transport.enabled"), "reading default.t: there is no such table")
	wantError(t, open("hive.metastore.sasl.enabled"), "Kerberos")
	wantError(t, open("<"), "not valid XML")
}

// TestMetastoreOptions checks the list against the options that are read.
func TestMetastoreOptions(t *testing.T) {
	d := connector.Define("t", table.Schema{}, options{"uri": "thrift://localhost", "other": "x"})
	_, err := identifierOf(d)
	must(t, err)
	wantError(t, d.Unknown(), "the supported options are "+strings.Join(slices.Sorted(slices.Values(metastoreOptions)), ", "))
}
