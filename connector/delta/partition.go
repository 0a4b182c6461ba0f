package delta

import (
	"cmp"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/table"
)

// findPartitions resolves the partition columns.
func (w *writing) findPartitions() error {
	for i, name := range w.partitions {
		at := w.columns.Find(name)
		if at < 0 {
			return fmt.Errorf("delta: %s names the column %q, which the rows do not have; the columns are %q",
				w.either("'partition-by'", "PartitionBy"), name, w.columns.Names())
		}
		if t := w.columns.Columns[at].Type; t.Kind == table.Bytes || t.Kind == table.Float32 || t.Kind == table.Float64 || lake.IsNested(t) {
			return fmt.Errorf("delta: the table cannot be partitioned by %q, which has type %s", name, t.Declaration())
		}
		if slices.Contains(w.indexes, at) {
			return fmt.Errorf("delta: %s names the column %q twice", w.either("'partition-by'", "PartitionBy"), name)
		}
		w.partitions[i], w.indexes = w.columns.Columns[at].Name, append(w.indexes, at)
	}
	return nil
}

const (
	// noValue stands for null in the name of a directory, as in Hive.
	noValue = "__HIVE_DEFAULT_PARTITION__"
	// partitionTime is the layout of a timestamp in the name of a directory, and of a timestamp_ntz in the log.
	partitionTime = "2006-01-02 15:04:05.000000"
	// partitionInstant is the layout of a timestamp in the log. Without the zone, Spark would apply that of its session.
	partitionInstant = "2006-01-02T15:04:05.000000Z"
)

// folder returns the directory of a record, column=value/..., given its value for each partition column. An empty
// string is null, as in the protocol.
func folder(names []string, value func(partition int) string) string {
	var b strings.Builder
	for i, name := range names {
		if i > 0 {
			b.WriteByte('/')
		}
		b.WriteString(strings.ReplaceAll(escape(name), "=", "%3D"))
		b.WriteByte('=')
		switch v := value(i); v {
		case "":
			b.WriteString(noValue)
		case noValue: // The string itself is not null.
			b.WriteString("%5F" + noValue[1:])
		default:
			b.WriteString(escape(v))
		}
	}
	return b.String()
}

// valueOf formats a partition value ("Partition Value Serialization" in PROTOCOL.md).
func valueOf(v reflect.Value) string {
	if v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return ""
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
	}
	return v.String()
}

// escape keeps a column and its value within one folder. Package file replaces more of a name in the same way.
func escape(text string) string { return escaper.Replace(text) }

var escaper = strings.NewReplacer("%", "%25", "/", "%2F")

// partitionValues returns the values for the log from the directories in a file's name.
func (st *storage) partitionValues(name string) (pairs, error) {
	p := pairs{}
	folders := strings.Split(name, "/")
	for _, f := range folders[:len(folders)-1] {
		folder, folderErr := url.PathUnescape(f) // Package file has escaped it once more.
		left, right, isPartition := strings.Cut(folder, "=")
		if !isPartition { // It is the directory of a generation.
			continue
		}
		column, columnErr := url.PathUnescape(left)
		value, valueErr := url.PathUnescape(right)
		if err := cmp.Or(folderErr, columnErr, valueErr); err != nil {
			return nil, fmt.Errorf("delta: the directory %q: %w", f, err)
		}
		if at := slices.Index(st.physical, column); at >= 0 && st.Fields[at].simple() == "timestamp" {
			if t, err := time.Parse(partitionTime, value); err == nil {
				value = t.Format(partitionInstant)
			}
		}
		p[column] = &value
		if right == noValue {
			p[column] = nil
		}
	}
	return p, nil
}
