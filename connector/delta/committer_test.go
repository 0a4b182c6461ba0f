package delta

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/table"
)

// TestExpiredMarker repeats a commit after another engine's checkpoint has dropped the commit marker.
func TestExpiredMarker(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		o, j := newOwner(t, t.TempDir()), &sinktest.Job[ride]{Name: "job"}
		no(t, j.Start(t.Context(), Sink[ride](o.location)))
		write(t, j, 0, 1, 1)
		o.set("delta.setTransactionRetentionDuration", "interval 1 day")
		s := o.latest()
		old := time.Now().AddDate(0, -1, 0)
		no(t, os.Chtimes(filepath.Join(o.location, s.ordered()[0].Path), old, old))
		clear(s.txns)
		if compacted {
			clear(s.files)
		}
		no(t, o.writeCheckpoint(t.Context(), s))
		if err := j.Start(t.Context(), Sink[ride](o.location)); compacted {
			stops(t, err, "marker may have expired")
		} else if err != nil || o.latest().Version != s.Version {
			t.Errorf("the table went from version %d to %d: %v", s.Version, o.latest().Version, err)
		}
		j.Stop()
	}
}

func rowSink(t *testing.T, j *sinktest.Job[connector.Row], location, partitions string, columns ...table.Column) error {
	t.Helper()
	options := map[string]string{"path": location, "partition-by": partitions}
	sink, err := Driver().Append(connector.Define("t", table.Schema{Columns: columns}, options))
	no(t, err)
	return j.Start(t.Context(), sink)
}

// TestPendingFilesOfAnotherSchema changes the table and the job between a checkpoint and its commit.
func TestPendingFilesOfAnotherSchema(t *testing.T) {
	for _, c := range []struct {
		from, to, partition string
		column              table.Column
		want                string
	}{
		{`"string"`, `"long"`, "", table.Column{Type: table.Int64.Of(), Optional: true}, `column "v" with another type`},
		{`true`, `false`, "", table.Column{Type: table.Text.Of()}, `NULL in the NOT NULL column "v"`},
		{"", "", "v", table.Column{Type: table.Text.Of(), Optional: true}, "is partitioned by []"},
	} {
		o, j := newOwner(t, t.TempDir()), &sinktest.Job[connector.Row]{Name: "job"}
		no(t, rowSink(t, j, o.location, "", table.Column{Name: "v", Type: table.Text.Of(), Optional: true}))
		for range 2 {
			no(t, j.Write(connector.Row{{Null: true}}))
			if stored, _ := j.End(t.Context()); !stored {
				t.Fatal("the checkpoint has failed")
			}
			j.BeforeCommit = func() error { return errors.New("killed") }
		}
		o.alter(func(m *metaData) {
			m.SchemaString, m.PartitionColumns = strings.Replace(m.SchemaString, c.from, c.to, 1), strings.Fields(c.partition)
		})
		c.column.Name = "v"
		stops(t, rowSink(t, j, o.location, c.partition, c.column), c.want)
		j.Stop()
	}
}

func TestSQLMessages(t *testing.T) {
	o := newOwner(t, t.TempDir())
	o.insert(0, 1)
	o.alter(func(m *metaData) { m.SchemaString = strings.Replace(m.SchemaString, "true", "false", 1) })
	n := table.Column{Name: "n", Type: table.Int64.Of()}
	for want, columns := range map[string][]table.Column{
		"declare it NOT NULL in CREATE TABLE": {{Name: "n", Type: n.Type, Optional: true}},
		"remove it from CREATE TABLE":         {n, {Name: "other", Type: n.Type}},
		"add it to CREATE TABLE":              {{Name: "city", Type: table.Text.Of()}},
	} {
		j := &sinktest.Job[connector.Row]{Name: "job"}
		if err := rowSink(t, j, o.location, "", columns...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
		j.Stop()
	}
	o.alter(func(m *metaData) {
		m.SchemaString = `{"type":"struct","fields":[{"name":"tags","type":{"type":"array"}}]}`
	})
	_, err := Driver().Open(t.Context(), connector.Define("t", table.Schema{}, map[string]string{"path": o.location}))
	if !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), `["tags"]`) {
		t.Errorf("a table with only columns of invalid types: %v", err)
	}
}

func TestInCommitTimestamps(t *testing.T) {
	o := newOwner(t, t.TempDir())
	o.insert(0, 1)
	enabled := time.Now().Add(time.Hour).UnixMilli() // The writer's clock is behind.
	o.set("delta.inCommitTimestampEnablementVersion", "3")
	o.set("delta.enableInCommitTimestamps", "true")
	o.commit(fmt.Sprintf(`{"commitInfo":{"inCommitTimestamp":%d}}`, enabled),
		`{"protocol":{"minReaderVersion":1,"minWriterVersion":7,"writerFeatures":["inCommitTimestamp"]}}`)
	o.checkpoint()
	o.insert(1, 4)
	for _, copied := range []bool{false, true} {
		for after := range 4 {
			got, err := read(t, Source[ride](o.location, At(time.UnixMilli(enabled+int64(after)))))
			if err != nil || !slices.Equal(numbers(got), upTo(1+after)) {
				t.Errorf("%d ms after the feature was enabled, the table has %v: %v", after, numbers(got), err)
			}
		}
		if got, err := read(t, Source[ride](o.location, At(time.UnixMilli(enabled-1)))); copied != errors.Is(err, errNoVersion) ||
			!copied && len(got) != 1 {
			t.Errorf("before the feature was enabled, the table has %v: %v", numbers(got), err)
		}
		for v := range version(7) {
			later := time.Now().AddDate(1, 0, 0)
			no(t, os.Chtimes(o.entry(commitName(v)), later, later))
		}
	}
}

func TestSinkResumesWhenConstraintIsDropped(t *testing.T) {
	o, j := newOwner(t, t.TempDir()), &sinktest.Job[ride]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), Sink[ride](o.location)))
	write(t, j, 0, 1, 1)
	o.set("delta.constraints.small", "n < 1")
	no(t, j.Write(rideOf(1)))
	if _, err := j.End(t.Context()); !errors.Is(err, ErrUnsupported) || !slices.Equal(o.rows(), upTo(1)) {
		t.Errorf("with the constraint, the table has %v: %v", o.rows(), err)
	}
	o.alter(func(m *metaData) { clear(m.Configuration) })
	no(t, j.Start(t.Context(), Sink[ride](o.location)))
	if got := o.rows(); !slices.Equal(got, upTo(2)) {
		t.Errorf("without the constraint, the table has %v", got)
	}
}
