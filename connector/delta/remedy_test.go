package delta

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

func TestRepeatedRowsAreLogged(t *testing.T) {
	for _, c := range []struct {
		start     operator.CommitterContext
		compacted bool
		want      string
	}{
		{operator.CommitterContext{Job: "owner0", Anew: true}, false, "--replace-results"},
		{operator.CommitterContext{Job: "owner0", Anew: true, Replace: true}, false, ""},
		{operator.CommitterContext{Job: "owner0", Anew: true, Replace: true}, true, "OPTIMIZE"},
		{operator.CommitterContext{Job: "new", Anew: true}, true, ""},
		{operator.CommitterContext{Job: "new", Savepoint: &operator.Savepoint{Job: "owner0", Epoch: 1}}, false, "after the savepoint"},
		{operator.CommitterContext{Job: "new", Savepoint: &operator.Savepoint{Job: "owner0", Epoch: 2}}, false, ""},
	} {
		o := newOwner(t, t.TempDir())
		o.insert(0, 2)
		if c.compacted {
			for path := range o.latest().files {
				o.commit(fmt.Sprintf(`{"remove":{"path":%q}}`, path), `{"add":{"path":"compacted.parquet"}}`)
			}
		}
		var logged, told strings.Builder
		c.start.Tell = func(text string) { told.WriteString(text) }
		c.start.Operator, c.start.Attempt, c.start.Log = "out", 2, slog.New(slog.NewTextHandler(&logged, nil))
		k, err := Sink[ride](o.location).Committer(&c.start)
		no(t, err)
		no(t, k.(operator.Recoverer).Recover(t.Context(), 2))
		no(t, k.Close())
		if got := logged.String(); !strings.Contains(got, c.want) || strings.Contains(got, "WARN") != (c.want != "") {
			t.Errorf("the log has %q, want %q", got, c.want)
		}
		if strings.Contains(told.String(), "an earlier start from this savepoint") != (c.start.Savepoint != nil && c.want == "") {
			t.Errorf("the sink's note is %q", &told)
		}
	}
}

func TestSQLRemediesExist(t *testing.T) {
	n := table.Column{Name: "n", Type: table.Int16.Of()}
	o, j := commitRows(t, "", []table.Column{n}, connector.Row{{}}), &sinktest.Job[connector.Row]{Name: "second"}
	defer j.Stop()
	no(t, rowSink(t, j, o.location, "", n))
	no(t, j.Write(connector.Row{{}}))
	o.alter(func(m *metaData) { m.SchemaString = strings.Replace(m.SchemaString, "short", "byte", 1) })
	if _, err := j.End(t.Context()); err == nil || !strings.Contains(err.Error(), "which the sink cannot write") {
		t.Errorf("a column of a type that SQL lacks: %v", err)
	}
	o.drop()
	stops(t, rowSink(t, j, o.location, "", n), "with another engine")
}

func TestRemedyOfFollowerWithStartingVersion(t *testing.T) {
	o := newOwner(t, t.TempDir())
	o.insert(0, 1)
	o.commit(`{"remove":{"path":"x","dataChange":true}}`)
	f := newFinder(&reading{location: o.location, version: 0, follow: time.Second})
	defer f.Close()
	_, err := f.Find(t.Context())
	no(t, err)
	_, err = f.Find(t.Context())
	stops(t, err, "remove the source's starting version")
}
