package hive

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

const (
	streamingOption = "streaming-source.enable"
	intervalOption  = "streaming-source.monitor-interval"
	includeOption   = "streaming-source.partition.include"
	orderOption     = "streaming-source.partition-order"
	startOption     = "streaming-source.consume-start-offset"
)

// The values of orderOption.
const (
	byName         = "partition-name"
	byCreationTime = "create-time"
	byTime         = "partition-time"
)

// reading is a table that SQL reads.
type reading struct {
	lake.Defined
	id identifier
	// follow is the interval at which new partitions are discovered, or 0.
	follow time.Duration
	// reload is the interval at which a lookup join reads the table again.
	reload    time.Duration
	latest    bool
	order     string
	start     string
	extractor timeExtractor
	badAsNull bool

	planned *metastore.Table
	// first is start, parsed. It is nil if all partitions are read.
	first *rank
}

func readingOf(d *connector.Definition) (r *reading, err error) {
	r = &reading{start: d.Option(startOption)}
	options := d.Reader()
	r.id, err = identifierOf(d)
	options.Check(err)
	r.latest = options.OneOf(includeOption, "all", "latest") == "latest"
	r.badAsNull = options.OneOf("bad-values", "fail", "null") == "null"
	r.order = cmp.Or(options.OneOf(orderOption, byName, byCreationTime, byTime), byName)
	r.extractor = timeExtractorOf(options)
	streaming := options.Bool(streamingOption, false)
	interval := options.Duration(options.Alias(intervalOption, "follow"))
	r.reload = time.Hour
	switch { // The defaults are Flink's.
	case r.latest:
		r.reload = cmp.Or(interval, time.Hour)
	case streaming || d.Option("follow") != "":
		r.follow, r.reload = cmp.Or(interval, time.Minute), 0
	}
	return r, options.Err()
}

// bind completes the provider with the table as it is when the query is planned.
func (r *reading) bind(t *metastore.Table, options *connector.OptionReader) error {
	r.planned, r.Of, r.Follow, r.Read = t, schemaOf(t), r.follow > 0, r.source
	r.Estimate = func() (s table.Statistics) {
		rows, _ := strconv.ParseUint(t.Parameters["numRows"], 10, 63) // Hive stores -1 if it is unknown.
		bytes, _ := strconv.ParseUint(t.Parameters["totalSize"], 10, 63)
		return table.Statistics{Rows: int64(rows), Bytes: int64(bytes)}
	}
	if len(t.PartitionKeys) == 0 || len(t.Columns) == 0 { // The columns of an Avro table may be in a file.
		if _, err := storageOf(t, whole(t)); err != nil {
			return r.id.failed("reading", err)
		}
	}
	switch {
	case len(t.PartitionKeys) == 0 && r.latest:
		options.Fail(includeOption, "is 'latest', but %s has no partitions; remove it", t)
	case r.start == "":
	case len(t.PartitionKeys) == 0:
		options.Fail(startOption, "selects partitions, but %s has none; remove it", t)
	case r.order == byName:
		values, ok := metastore.PartitionValues(t.PartitionKeys, r.start)
		r.first = &rank{values: values}
		if !ok {
			options.Invalid(startOption, fmt.Sprintf("the name of a partition, such as '%s=…'", t.PartitionKeys[0].Name))
		}
	default:
		r.first = &rank{time: options.Time(startOption).Round(time.Microsecond).UTC()}
	}
	return options.Err()
}

// ReloadInterval tells SQL how often a lookup join reads the table again by default. It is 0 for an unbounded table.
func (r *reading) ReloadInterval() time.Duration { return r.reload }

func (r *reading) source(request table.ScanRequest, columns table.Schema, conditions []table.Condition) operator.Source[table.Chunk] {
	find := func() (file.Finder, error) {
		return &finder{r: r, client: r.id.client(), columns: columns.Columns, conditions: conditions}, nil
	}
	return &source{file.MixedTable(r.id.String(), r.Of, r.layout, file.FoundBy(find, r.follow > 0), file.FoundRepeatedly()).Source(request), r}
}

func (r *reading) layout(note []byte) (*file.Layout, error) {
	var s storage
	if err := unpack.Unmarshal(note, &s); err != nil || !slices.Contains([]string{"parquet", "orc", "text"}, s.Format) {
		return nil, r.id.failed("reading", errors.Join(rejected("the saved format of a file is invalid"), err))
	}
	l := s.layout(&r.id, r.planned.Columns)
	l.Text.InvalidAsNull = r.badAsNull
	return l, nil
}

type source struct {
	operator.Source[table.Chunk]
	r *reading
}

func (s *source) Info() operator.SourceInfo {
	info := s.Source.Info()
	info.Kind, info.Attrs = "hive", slices.DeleteFunc(info.Attrs, func(a graph.Attr) bool { return a.Key == "format" })
	for i, a := range info.Attrs {
		if a.Key == "path" {
			info.Attrs[i].Key = "table"
		}
	}
	if s.r.latest {
		info.Attrs = append(info.Attrs, graph.Attr{Key: "partitions", Value: "latest"})
	}
	return info
}

// LendingReader returns a reader for the SQL engine; see [lake.Lending].
func (s *source) LendingReader(ctx *operator.ReaderContext) (operator.Reader[table.Chunk], error) {
	return lake.Lending(s.Reader(ctx))
}
