package iceberg

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/operator"
)

func TestRepeatedRowsAreLogged(t *testing.T) {
	j := startJob(t, define(map[string]string{"path": t.TempDir()}, "id long"))
	j.commit("1")
	j.commit("2")
	sink, err := Driver().Append(j.d)
	no(t, err)
	for _, c := range []struct {
		start operator.CommitterContext
		want  string
	}{
		{operator.CommitterContext{Job: "job", Anew: true}, "restarted from scratch"},
		{operator.CommitterContext{Job: "new", Anew: true}, ""},
		{operator.CommitterContext{Job: "new", Savepoint: &operator.Savepoint{Job: "job", Epoch: 1}}, "after the savepoint"},
		{operator.CommitterContext{Job: "new", Savepoint: &operator.Savepoint{Job: "job", Epoch: 2}}, ""},
	} {
		var logged strings.Builder
		c.start.Operator, c.start.Attempt, c.start.Tell = "out", 2, func(string) {}
		c.start.Log = slog.New(slog.NewTextHandler(&logged, nil))
		k, err := sink.Committer(&c.start)
		no(t, err)
		no(t, k.(operator.Recoverer).Recover(t.Context(), 2)) // Checkpoint numbers continue after --fresh.
		no(t, k.Close())
		if got := logged.String(); !strings.Contains(got, c.want) || strings.Contains(got, "WARN") != (c.want != "") {
			t.Errorf("the log has %q, want %q", got, c.want)
		}
	}
}

func TestRemedyOfFollowerWithStartingSnapshot(t *testing.T) {
	type row struct {
		ID int64 `parquet:"id"`
	}
	at := map[string]string{"path": t.TempDir()}
	j := startJob(t, define(at, "id long key"))
	j.commit("1")
	f := follow(t, Source[row](at["path"], At(time.Now().Add(time.Hour)), Follow(time.Second)))
	no(t, f.discover())
	j.commit("-1")
	wantStop(t, f.discover(), "remove the source's starting snapshot", "--fresh")
	_, err := selectAll(t, define(at, "", "snapshot", "1", "follow", "1 s"))
	wantStop(t, err, "remove the option 'snapshot'")
}
