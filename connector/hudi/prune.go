package hudi

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/table"
)

// pruner decides from the path of a base file whether any of its rows may satisfy all conditions.
type pruner struct {
	config     config
	partitions []string
	// accepts has, for each partition column, the tests of its value.
	accepts [][]func(string) bool
	// commitTimes test the range of the rows' commit times.
	commitTimes []func(least, greatest string) bool
}

func newPruner(c config, schema table.Schema, conditions []table.Condition) *pruner {
	p := &pruner{config: c, partitions: c.identityPartitions()}
	p.accepts = make([][]func(string) bool, len(p.partitions))
	for _, w := range conditions {
		column := schema.Find(w.Column)
		if column < 0 || w.Relation == table.IsNull || w.Relation == table.IsNotNull {
			continue
		}
		var test lake.Comparison
		switch schema.Columns[column].Type.Kind {
		case table.Text:
			test = lake.Compare(w, lake.Text, func(v string) (string, bool) { return v, true }, table.OrderOf[string], nil)
		case table.Int32, table.Int64:
			test = lake.Compare(w, lake.Whole, parseInteger, table.OrderOf[int64], nil)
		}
		switch name := schema.Columns[column].Name; {
		case test.Is == nil:
		case name == commitTimeField:
			p.commitTimes = append(p.commitTimes, test.May)
		case slices.Contains(p.partitions, name):
			i := slices.Index(p.partitions, name)
			p.accepts[i] = append(p.accepts[i], test.Is)
		}
	}
	return p
}

func parseInteger(text string) (int64, bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil
}

func (p *pruner) mayMatch(f baseFile) bool {
	for _, may := range p.commitTimes {
		if !may("", f.instant) { // A base file keeps the commit times of the rows that it copies.
			return false
		}
	}
	// A value with a slash spans several directories. The path is then ambiguous, unless there is only one column.
	values := []string{f.partition}
	if len(p.partitions) > 1 {
		values = strings.Split(f.partition, "/")
	}
	for i := range p.partitions {
		if len(values) != len(p.partitions) {
			break
		}
		if value, ok := p.decode(i, values[i]); ok && slices.ContainsFunc(p.accepts[i], func(is func(string) bool) bool { return !is(value) }) {
			return false
		}
	}
	return true
}

// decode returns the value of partition column i that a directory stands for, if it is certain.
func (p *pruner) decode(i int, dir string) (value string, ok bool) {
	if value, ok = strings.CutPrefix(dir, p.partitions[i]+"="); ok != p.config.enabled("hoodie.datasource.write.hive_style_partitioning") {
		return "", false
	}
	if strings.Contains(value, "%") { // Not every writer records whether it encodes values.
		decoded, err := url.PathUnescape(value)
		return decoded, err == nil && p.config.enabled("hoodie.datasource.write.partitionpath.urlencode")
	}
	// The two names stand for NULL and the empty string.
	return value, value != "" && value != "__HIVE_DEFAULT_PARTITION__" && value != "default"
}
