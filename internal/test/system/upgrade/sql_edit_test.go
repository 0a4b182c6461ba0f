package upgrade

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/test/program"
)

// TestEditStoredSQL edits the SQL jobs that each release was killed in, either at once or after a run with their own text.
// It also resumes them without the plan that weir sql stored beside the checkpoints.
func TestEditStoredSQL(t *testing.T) {
	if _, err := os.Stat(here); err != nil {
		t.Skipf("the stored lake tables need Linux: %v", err)
	}
	weir := program.Path(t, "cmd/weir")
	eachRelease(t, func(t *testing.T, r release) {
		if r == first {
			return
		}
		unpack := func(t *testing.T, name string) workspace {
			w := workspace{t, weir, t.TempDir()}
			w.must(Unpack(r.file("sql-"+name+".tar.zst"), w.dir))
			return w
		}
		for _, j := range sqlJobs {
			if r == "9ad30845" && j.name == "bounded-distinct" {
				continue // Only later releases have an archive of this job.
			}
			t.Run("check/"+j.name, func(t *testing.T) {
				t.Parallel()
				w := unpack(t, j.name)
				text := w.read("job.sql")
				w.wantAccepted(strings.Replace(text, "INSERT INTO target ", "INSERT INTO target SELECT * FROM (", 1) + ") AS edited (a, b)")
				w.wantRejected(text[:strings.Index(text, "INSERT INTO")] + "INSERT INTO target SELECT DISTINCT concat(v), 'x' FROM ev")
				w.must(os.RemoveAll(filepath.Join(w.dir, "state", "sql")))
				w.wantAccepted(text)
			})
		}
		// An edit downstream of the aggregate keeps its state, and rewrites the rows that the release has written.
		t.Run("projection", func(t *testing.T) {
			t.Parallel()
			w := unpack(t, "aggregate-with-retractions")
			w.deliver()
			w.write("edited.sql", strings.Replace(w.read("job.sql"), "SELECT concat(key),", "SELECT concat(key, '!'),", 1))
			header, rows, _ := strings.Cut(w.read("want.txt"), "\n")
			w.resume("edited.sql", header+"\n"+strings.ReplaceAll(rows, ",", "!,"))
		})
		for _, name := range []string{"outer-join", "tumble", "table-join", "extremum-join"} {
			t.Run("renamed/"+name, func(t *testing.T) {
				t.Parallel()
				w := unpack(t, name)
				renamed := strings.NewReplacer("TABLE ev", "TABLE events", "FROM ev ", "FROM events ",
					"'1' SECOND) WITH", "'2' SECOND) WITH",
					"TABLE small", "TABLE lookup", "JOIN small", "JOIN lookup").Replace(w.read("job.sql"))
				if r == second {
					w.storePlan(renamed)
				}
				w.wantAccepted(renamed)
				w.deliver()
				w.resume("edited.sql", w.read("want.txt"))
			})
		}
	})
}

// storePlan runs a job whose checkpoint has no plan, until it has taken one with which its tables can be renamed.
func (w workspace) storePlan(renamed string) {
	if out, err := w.dryRun(renamed); err == nil || !strings.Contains(out, "Run the job once with the SQL that wrote") {
		w.t.Errorf("the release has not stored what its tables read, so they cannot be renamed yet: %v\n%s", err, out)
	}
	job := w.start("job.sql")
	job.await("a checkpoint with the plan", func() string {
		if out, err := w.dryRun(renamed); err != nil {
			return out
		}
		return ""
	})
	job.kill()
}

// dryRun writes a script to edited.sql, and checks it against the job's checkpoint.
func (w workspace) dryRun(script string) (string, error) {
	w.write("edited.sql", script)
	out, err := w.command(w.weir, "sql", "--state", "state", "--dry-run", "edited.sql").CombinedOutput()
	return string(bytes.TrimSpace(out)), err
}

func (w workspace) wantAccepted(script string) {
	w.t.Helper()
	if out, err := w.dryRun(script); err != nil || !strings.Contains(out, "would resume from checkpoint") {
		w.t.Errorf("%s\n%v: %s", script, err, out)
	}
}

func (w workspace) wantRejected(script string) {
	w.t.Helper()
	if out, err := w.dryRun(script); err == nil || !strings.Contains(out, "--allow-dropped-state") {
		w.t.Errorf("%s\n%v: %s", script, err, out)
	}
}
