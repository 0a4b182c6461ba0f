package stream

import (
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

// One commit has three checkpoints of two tables. Their records stay in order, although only the large ones are uploaded.
func TestReplicationUploadsInOrder(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := streamtest.StartCluster(t, 3, streamtest.Direct)
	task := &operator.WriterContext{Context: t.Context(), Job: "job", Operator: "out", Attempt: 1, Staging: new(sinktest.Staging), Log: slog.Default()}
	uploads, err := newUploader(Connection{Address: c.URL}, task)
	must(err)
	w := &streamsWriter{task: task, uploads: uploads, open: map[string]*encodingWriter[connector.Message]{}}
	defer w.Close()
	must(errors.Join(w.Create("a", true), w.Create("b", true)))
	c.Move("a", 0, 1)
	c.Move("b", 0, 2)
	sizes := []int{50_000, 10, 60_000}
	var all []operator.Committable
	for i, size := range sizes {
		rows := []connector.Message{{Key: []byte{byte(i)}, Value: make([]byte, size)}}
		must(errors.Join(w.Write("a", "", rows), w.Write("b", "", rows)))
		data, err := w.Prepare(flow.Barrier{})
		must(err)
		all = append(all, operator.Committable{Epoch: flow.Epoch(i + 1), Prepared: [][]byte{data}})
	}
	// The committer has another storage, so it cannot read the staged files.
	commits := &streamsCommitter{sender: &committer{session: uploads.session, job: &operator.CommitterContext{Staging: new(sinktest.Staging)}}, run: "run"}
	must(errors.Join(commits.CommitAll(t.Context(), all), commits.CommitAll(t.Context(), all)))
	reader := c.Log().NewReader()
	defer reader.Close()
	for _, name := range []string{"a", "b"} {
		var got []int
		_, err := reader.Records(streamlog.Partition{Stream: name}, 0, func(r batch.Record) bool {
			got = append(got, len(r.Value))
			return true
		})
		if err != nil || !slices.Equal(got, sizes) {
			t.Errorf("%s has records of the sizes %v, want %v: %v", name, got, sizes, err)
		}
	}
}
