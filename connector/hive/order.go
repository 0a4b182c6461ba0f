package hive

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/table"
)

// rank is a partition with its place in the order of reading.
type rank struct {
	name   string
	values []string
	time   time.Time // zero in the order of names
	// null is true if the place depends on a value that is NULL. Such a partition is never the latest.
	null bool
}

// ranksOf parses the names of partitions.
func ranksOf(t *metastore.Table, names []string) ([]rank, error) {
	all := make([]rank, len(names))
	for i, name := range names {
		values, _ := metastore.PartitionValues(t.PartitionKeys, name)
		all[i] = (rank{name: name, values: values})
		if len(values) != len(t.PartitionKeys) {
			return nil, rejected("the name of the partition %s does not match the table's partition columns; drop the partition", name)
		}
	}
	return all, nil
}

// sort puts partitions into the order of the options, and leaves out those before the start offset.
func (f *finder) sort(ctx context.Context, t *metastore.Table, all []rank) (_ []rank, err error) {
	created := map[string]time.Time{}
	if f.r.order == byCreationTime {
		err = f.client.Partitions(ctx, t, namesOf(all), func(p *metastore.Partition) error {
			created[strings.Join(p.Values, "\x00")] = p.Created
			return nil
		})
	}
	for i := 0; i < len(all) && err == nil; i++ {
		switch p := &all[i]; f.r.order {
		case byName:
			p.null = slices.Contains(p.values, metastore.DefaultPartition)
		case byCreationTime:
			p.time = created[strings.Join(p.values, "\x00")]
		case byTime:
			at, ok, invalid := f.r.extractor.timeOf(t.PartitionKeys, p.values)
			p.time, p.null, err = at, !ok, inPartition(p.name, invalid)
		}
	}
	compare := comparer(t.PartitionKeys)
	slices.SortFunc(all, func(a, b rank) int { return cmp.Or(compare(&a, &b), strings.Compare(a.name, b.name)) })
	return slices.DeleteFunc(all, func(p rank) bool { return f.r.first != nil && compare(&p, f.r.first) < 0 }), err
}

// comparer orders partitions by time and then by the values that both have. NULL is least, and the values of integer
// columns are compared as numbers.
func comparer(keys []metastore.Column) func(a, b *rank) int {
	numeric := make([]bool, len(keys))
	for i, key := range keys {
		kind := metastore.ParseType(key.Type).Kind
		numeric[i] = kind >= table.Int16 && kind <= table.Int64
	}
	return func(a, b *rank) int {
		order := a.time.Compare(b.time)
		for i := 0; i < min(len(a.values), len(b.values)) && order == 0; i++ {
			switch x, y := a.values[i], b.values[i]; {
			case x == y:
			case x == metastore.DefaultPartition:
				order = -1
			case y == metastore.DefaultPartition:
				order = 1
			case numeric[i]:
				m, _ := strconv.ParseInt(x, 10, 64) // The scan rejects a value that is not a number.
				n, _ := strconv.ParseInt(y, 10, 64)
				order = cmp.Compare(m, n)
			default:
				order = strings.Compare(x, y)
			}
		}
		return order
	}
}

// latestOf returns the last of some sorted partitions. In the order of partition times, these are all that have the latest.
func latestOf(sorted []rank, order string) []rank {
	if sorted = slices.DeleteFunc(sorted, func(p rank) bool { return p.null }); len(sorted) == 0 {
		return nil
	}
	from := len(sorted) - 1
	for order == byTime && from > 0 && sorted[from-1].time.Equal(sorted[from].time) {
		from--
	}
	return sorted[from:]
}

func namesOf(all []rank) []string {
	names := make([]string, len(all))
	for i, p := range all {
		names[i] = p.name
	}
	return names
}
