package delta

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/table"
)

// TestPartitionValuesAgree compares the log, from which other engines take partition values, with the source's rows.
func TestPartitionValuesAgree(t *testing.T) {
	type row struct {
		P *string `parquet:"a=b"`
	}
	columns := []table.Column{{Name: "n", Type: table.Int64.Of()}, {Name: "a=b", Type: table.Text.Of(), Optional: true}}
	for written, want := range map[string]*string{"": nil, "c=d": new("c=d"), noValue: new(noValue)} {
		o := commitRows(t, "a=b", columns, connector.Row{{}, {Text: written}})
		if diff := cmp.Diff(pairs{"a=b": want}, o.latest().ordered()[0].PartitionValues); diff != "" {
			t.Errorf("%q in the log: %s", written, diff)
		}
		got, err := readAll(t, Source[row](o.location))
		no(t, err)
		if diff := cmp.Diff([]row{{want}}, got); diff != "" {
			t.Errorf("%q in the source: %s", written, diff)
		}
	}
}

func TestInvalidTablesAreNotCreated(t *testing.T) {
	for _, c := range []struct{ second, partitions, want string }{{"K", "", "differ only in case"}, {"p", "p, P", "twice"}} {
		s := table.Schema{Columns: []table.Column{{Name: "k", Type: table.Text.Of()}, {Name: c.second, Type: table.Text.Of()}}}
		_, err := Driver().Append(connector.Define("t", s, map[string]string{"path": t.TempDir(), "partition-by": c.partitions}))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
