package delta

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// SinkOption is an option of [Sink].
type SinkOption func(*writing)

// writing is how a table is written.
type writing struct {
	location   string
	partitions []string
	files      []file.SinkOption
	columns    table.Schema
	// Of the partitions: their columns, and the fields of a struct.
	places []int
	fields [][]int
}

// PartitionBy writes the rows to one directory per value of the columns. An existing table must be partitioned by the
// same columns.
func PartitionBy(columns ...string) SinkOption {
	return func(w *writing) { w.partitions = append(w.partitions, columns...) }
}

// RollSize sets the size in bytes at which the sink rolls over to a new file. The default is 128 MB.
func RollSize(bytes int64) SinkOption {
	return func(w *writing) { w.files = append(w.files, file.RollSize(bytes)) }
}

// Sink appends structs to a table, which it creates if it does not exist. Fields are mapped to columns as for
// [file.ParquetSink]. Each checkpoint of the job creates one version of the table, so a longer checkpoint interval
// (--checkpoint-interval 1m) produces fewer files and versions.
//
// Every tenth version has a Delta log checkpoint, as in tables that Spark writes. Small files and old versions remain
// until you compact and vacuum the table, with Spark or with the Python package deltalake.
func Sink[T any](location string, opts ...SinkOption) operator.Sink[T] {
	w := &writing{location: location}
	for _, o := range opts {
		o(w)
	}
	s := &sink[T]{w: w, err: cmp.Or(lake.Writable("delta", location), w.learn(reflect.TypeFor[T]()))}
	files := file.ParquetSink[T](location, w.files...)
	if len(w.partitions) > 0 && s.err == nil {
		files = files.PartitionBy(func(v T) string {
			return w.folder(func(i int) string { return valueOf(reflect.ValueOf(v).FieldByIndex(w.fields[i])) })
		})
	}
	s.Sink = files
	return s
}

type sink[T any] struct {
	*file.Sink[T]
	w   *writing
	err error
}

// Validate says what is wrong with the sink's options or its type, before the job runs.
func (s *sink[T]) Validate() error { return cmp.Or(s.err, s.Sink.Validate()) }

func (s *sink[T]) Info() operator.SinkInfo {
	info := s.Sink.Info()
	info.Kind = "delta"
	return info
}

func (s *sink[T]) Writer(ctx *operator.WriterContext) (operator.Writer[T], error) {
	if s.err != nil {
		return nil, s.err
	}
	return s.Sink.Writer(ctx)
}

func (s *sink[T]) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	if s.err != nil {
		return nil, s.err
	}
	c := *ctx
	c.Tell, c.Replace = nil, false // A table always has files, which the log names: see replace.go.
	files, err := s.Sink.Committer(&c)
	if err != nil {
		return nil, err
	}
	return &committer{ctx: ctx, w: s.w, files: files, app: "weir/" + string(ctx.Job) + "/" + string(ctx.Operator)}, nil
}

// types are those of Delta for the kinds of columns.
var types = map[table.Kind]string{table.Bool: "boolean", table.Int16: "short", table.Int32: "integer", table.Int64: "long", table.Float32: "float",
	table.Float64: "double", table.Text: "string", table.Bytes: "binary", table.Instant: "timestamp", table.Date: "date"}

// typeName is Delta's for the type of a column, "" where it has none.
func typeName(t table.Type) string { return lake.TypeName(t, types) }

func (w *writing) learn(t reflect.Type) (err error) {
	if w.columns, err = file.ParquetSchema(t); err != nil {
		return err
	}
	for _, c := range w.columns.Columns {
		if typeName(c.Type) == "" {
			return fmt.Errorf("delta: the column %q of %s has a type that Delta Lake does not support; use a signed number, bool, string, []byte or time.Time", c.Name, t)
		}
	}
	if err := w.findPartitions(); err != nil {
		return err
	}
	for _, name := range w.partitions {
		for _, f := range reflect.VisibleFields(t) {
			tag, _, _ := strings.Cut(f.Tag.Get("parquet"), ",")
			if f.IsExported() && !f.Anonymous && cmp.Or(tag, f.Name) == name {
				w.fields = append(w.fields, f.Index)
				break
			}
		}
	}
	return nil
}

// findPartitions finds their columns.
func (w *writing) findPartitions() error {
	for i, name := range w.partitions {
		at := w.columns.Find(name)
		if at < 0 {
			return fmt.Errorf("delta: PartitionBy names the column %q, for which the rows have no field; the columns are %q", name, w.columns.Names())
		}
		if k := w.columns.Columns[at].Type.Kind; k == table.Bytes || k == table.Float32 || k == table.Float64 {
			return fmt.Errorf("delta: the table cannot be partitioned by %q, which has type %s", name, k)
		}
		w.partitions[i], w.places = w.columns.Columns[at].Name, append(w.places, at)
	}
	return nil
}

const (
	// noValue is the folder of rows without a value, as Hive names it.
	noValue = "__HIVE_DEFAULT_PARTITION__"
	// partitionTime is how a time stands in a partition.
	partitionTime = "2006-01-02 15:04:05.000000"
)

// folder is that of a record, which has a value for each partition: column=value/...
func (w *writing) folder(value func(partition int) string) string {
	var b strings.Builder
	for i, name := range w.partitions {
		if i > 0 {
			b.WriteByte('/')
		}
		b.WriteString(escape(name + "=" + value(i)))
	}
	return b.String()
}

// valueOf is a partition's value as the log has it (PROTOCOL.md has a table of them).
func valueOf(v reflect.Value) string {
	if v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return noValue
		}
		v = v.Elem()
	}
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		return v.Interface().(time.Time).UTC().Format(partitionTime)
	case v.CanInt():
		return strconv.FormatInt(v.Int(), 10)
	case v.Kind() == reflect.Bool:
		return strconv.FormatBool(v.Bool())
	case v.String() == "":
		return noValue // Delta knows no empty texts here.
	}
	return v.String()
}

// escape keeps a column and its value within one folder. Package file replaces more of a name in the same way.
func escape(folder string) string { return strings.NewReplacer("%", "%25", "/", "%2F").Replace(folder) }

// values reads the folders of a file's name back.
func values(name string) (pairs, error) {
	p := pairs{}
	folders := strings.Split(name, "/")
	for _, f := range folders[:len(folders)-1] {
		for range 2 { // Once for package file, and once for escape.
			text, err := url.PathUnescape(f)
			if err != nil {
				return nil, fmt.Errorf("delta: the directory %q: %w", f, err)
			}
			f = text
		}
		column, value, _ := strings.Cut(f, "=")
		if p[column] = &value; value == noValue {
			p[column] = nil
		}
	}
	return p, nil
}

// committer makes an epoch's files visible, and then names them in the log, together with the mark that says which epoch is the newest there.
type committer struct {
	ctx   *operator.CommitterContext
	w     *writing
	files operator.Committer
	log   *log
	state *state
	app   string // by which the mark is known
}

var (
	_ operator.Recoverer = (*committer)(nil)
	_ operator.Ender     = (*committer)(nil)
	_ operator.Clearer   = (*committer)(nil)
	_ operator.Auditor   = (*committer)(nil)
)

// look reads the table's log, once.
func (c *committer) look(ctx context.Context) error {
	if c.state != nil {
		return nil
	}
	var err error
	if c.log == nil {
		if c.log, err = open(ctx, c.w.location); err != nil {
			return err
		}
	}
	s, err := c.log.load(ctx, newest, time.Time{})
	if errors.Is(err, ErrNoTable) {
		s, err = &state{version: newest, files: map[string]add{}, txns: map[string]txn{}, removed: map[string]remove{}}, nil
	}
	if err == nil {
		c.state = s
	}
	return err
}

// begin are the actions that make a table.
func (c *committer) begin() []action {
	s := schema{Type: "struct"}
	for _, col := range c.w.columns.Columns {
		s.Fields = append(s.Fields, column{Name: col.Name, Type: json.RawMessage(strconv.Quote(typeName(col.Type))), Nullable: true, Metadata: json.RawMessage("{}")})
	}
	text, _ := json.Marshal(s) // It has texts alone.
	now := time.Now().UnixMilli()
	return []action{{Protocol: &protocol{MinReaderVersion: 1, MinWriterVersion: 2}},
		{MetaData: &metaData{ID: lake.NewID(), Format: format{Provider: "parquet", Options: pairs{}}, SchemaString: string(text),
			PartitionColumns: append([]string{}, c.w.partitions...), Configuration: pairs{}, CreatedTime: &now}}}
}

// fits refuses a table that can't take the rows.
func (c *committer) fits(s *state) error {
	if s.version == newest {
		return nil
	}
	if err := s.protocol.writable(&s.metaData); err != nil {
		return fmt.Errorf("delta: writing to %s: %w", c.log.at, err)
	}
	user := func(format string, args ...any) error {
		return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("delta: the table "+c.log.at+" "+format, args...)}
	}
	there, err := s.metaData.schema()
	if err != nil {
		return err
	}
	for _, col := range c.w.columns.Columns {
		f := there.find(col.Name)
		switch want := typeName(col.Type); {
		case f == nil:
			return user("has no column %q; its columns are %q; add the column, or exclude the field with the tag `parquet:\"-\"`", col.Name, there.names())
		case f.Name != col.Name:
			return user("has the column %q, not %q; map it with the tag `parquet:%q`", f.Name, col.Name, f.Name)
		case f.simple() != want:
			return user("has the column %q of type %s, but its field has type %s", col.Name, f.Type, want)
		case !f.Nullable && col.Optional:
			return user("has the NOT NULL column %q, so its field must not be a pointer", col.Name)
		}
	}
	for _, f := range there.Fields {
		if !f.Nullable && c.w.columns.Find(f.Name) < 0 {
			return user("has the NOT NULL column %q, but there is no field for it", f.Name)
		}
	}
	if !slices.Equal(s.metaData.PartitionColumns, c.w.partitions) && len(s.metaData.PartitionColumns)+len(c.w.partitions) > 0 {
		return user("is partitioned by %q, not by %q; set delta.PartitionBy", s.metaData.PartitionColumns, c.w.partitions)
	}
	return nil
}

// mark is the commit's own part in the log.
func (c *committer) mark(e flow.Epoch) action {
	return action{Txn: &txn{AppID: c.app, Version: int64(e), LastUpdated: time.Now().UnixMilli()}}
}

// info is what people see of the commit. Mode is Append, or Overwrite where files are removed.
func (c *committer) info(mode string) action {
	b, _ := json.Marshal(map[string]any{"timestamp": time.Now().UnixMilli(), "operation": "WRITE", "operationParameters": map[string]string{"mode": mode},
		"isBlindAppend": mode == appends, "engineInfo": "weir", "txnId": fmt.Sprintf("%016x", rand.Uint64())}) // It has simple values alone.
	return action{CommitInfo: b}
}

// Commit implements operator.Committer.
func (c *committer) Commit(ctx context.Context, epoch flow.Epoch, prepared [][]byte) error {
	files, err := file.WrittenIn(prepared)
	if err != nil {
		return err
	}
	if err := c.look(ctx); err != nil {
		return failed(err)
	}
	if len(files) == 0 || c.state.txns[c.app].Version >= int64(epoch) {
		return nil
	}
	if err := c.fits(c.state); err != nil {
		return failed(err)
	}
	if err := c.files.Commit(ctx, epoch, prepared); err != nil {
		return err
	}
	adds, err := c.adds(ctx, files)
	if err != nil {
		return failed(err)
	}
	written, replaced := false, 0
	err = c.log.append(ctx, c.state, func(s *state) ([]action, error) {
		if s.txns[c.app].Version >= int64(epoch) {
			return nil, c.same(s, epoch, adds) // Another attempt has committed it.
		}
		if err := c.fits(s); err != nil {
			return nil, err
		}
		actions := c.replace(s)
		if replaced = len(actions); replaced == 0 {
			actions = []action{c.info(appends)}
		}
		if s.version == newest {
			actions = append(actions, c.begin()...)
		}
		written = true
		return append(append(actions, c.mark(epoch)), adds...), nil
	})
	if err != nil {
		c.state = nil // It is read anew.
		return failed(err)
	}
	c.tellReplaced(replaced)
	if written && c.state.version%every == 0 && c.state.version > 0 {
		if err := c.log.sum(ctx, c.state); err != nil && c.ctx.Log != nil { // Readers do without.
			c.ctx.Log.Warn("a Delta log checkpoint could not be written; the next one will be attempted as usual", "table", c.log.at, "version", c.state.version, "err", err)
		}
	}
	return nil
}

// same makes sure that it was this epoch which another attempt has committed meanwhile. A copy of the job would do so under the same mark.
func (c *committer) same(s *state, epoch flow.Epoch, adds []action) error {
	for _, a := range adds {
		_, there := s.files[a.Add.Path]
		if _, was := s.removed[a.Add.Path]; !there && !was {
			return lake.Copies("delta", c.log.at, epoch)
		}
	}
	return nil
}

// Recover implements operator.Recoverer.
func (c *committer) Recover(ctx context.Context, restored flow.Epoch) error {
	if err := c.look(ctx); err != nil {
		return failed(err)
	}
	if err := c.fits(c.state); err != nil {
		return failed(err)
	}
	anew, err := lake.Resume("delta", c.log.at, flow.Epoch(c.state.txns[c.app].Version), restored)
	if err != nil {
		return err
	}
	if err := c.greet(ctx, anew); err != nil {
		c.state = nil
		return failed(err)
	}
	return c.files.(operator.Recoverer).Recover(ctx, restored)
}

// End implements operator.Ender.
func (c *committer) End(ctx context.Context, finished bool) error {
	if finished {
		if err := c.replaceAll(ctx); err != nil {
			c.state = nil
			return failed(err)
		}
	}
	return c.files.(operator.Ender).End(ctx, finished)
}

// Clear implements operator.Clearer.
func (c *committer) Clear(ctx context.Context, again bool) error {
	return c.files.(operator.Clearer).Clear(ctx, again)
}

// Records implements operator.Auditor.
func (c *committer) Records(data [][]byte) (int64, error) {
	return c.files.(operator.Auditor).Records(data)
}

// Close implements operator.Committer.
func (c *committer) Close() error {
	err := c.files.Close()
	if c.log != nil {
		err = errors.Join(err, c.log.Close())
	}
	return err
}
