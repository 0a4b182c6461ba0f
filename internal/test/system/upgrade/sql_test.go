package upgrade

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/test/kit/released"
	"github.com/weirflow/weir/internal/test/program"
)

// here is an absolute path of a process's working directory. Lake tables store absolute paths, and with this one they
// remain valid wherever an archive is unpacked.
const here = "/proc/self/cwd"

// TestStoredSQL resumes the SQL jobs that each release was killed in, and expects the rows of a batch query over the
// whole input. An archive holds the job's state and output so far, its statement (job.sql), the second half of its
// input (next/, and next.sql for lake tables), a query of its output (read.sql) and the expected rows (want.txt).
// The first half of the input files is not in it, so a job that lost its state cannot compute the result again.
func TestStoredSQL(t *testing.T) {
	if _, err := os.Stat(here); err != nil {
		t.Skipf("the stored lake tables need Linux: %v", err)
	}
	weir := program.Path(t, "cmd/weir")
	if released.Update() {
		for _, j := range sqlJobs {
			t.Run("record/"+j.name, func(t *testing.T) { j.record(workspace{t, weir, t.TempDir()}) })
		}
	}
	eachRelease(t, func(t *testing.T, r release) {
		archives, err := filepath.Glob(r.file("sql-*.tar.zst"))
		if err != nil || r != first && len(archives) < 25 {
			t.Fatalf("%d archives: %v", len(archives), err)
		}
		for _, archive := range archives {
			t.Run(strings.TrimSuffix(filepath.Base(archive), ".tar.zst"), func(t *testing.T) {
				t.Parallel()
				w := workspace{t, weir, t.TempDir()}
				w.must(Unpack(archive, w.dir))
				w.deliver()
				w.resume("job.sql", w.read("want.txt"))
			})
		}
	})
	t.Run("sdk", func(t *testing.T) { storedTables(t, weir) })
}

// resume runs a script until its target has the expected rows.
func (w workspace) resume(script, want string) {
	job := w.start(script)
	job.await("the expected rows", func() string { return cmpRows(w.rows(), want) })
	job.kill()
	if d := cmpRows(w.rows(), want); d != "" {
		w.t.Errorf("the job has written more: %s", d)
	}
}

// storedTables resumes command tables, which was killed with files that were staged but not committed to its tables.
func storedTables(t *testing.T, weir string) {
	const archive = "tables.tar.zst"
	job := program.Path(t, "internal/test/system/upgrade/tables")
	run := func(w workspace, args ...string) ([]byte, error) {
		return w.command(job, append([]string{"-quiet", "-parallelism=2", "-state=state", "-epoch=100ms", "-dir=" + here}, args...)...).CombinedOutput()
	}
	finish := func(w workspace) string {
		if out, err := run(w); err != nil {
			w.t.Fatalf("%v\n%s", err, out)
		}
		read := "SELECT 'files', * FROM 'files/'"
		var tables string
		for name, connector := range map[string]string{"upserted": "iceberg", "iceberg": "iceberg", "delta": "delta"} {
			tables += fmt.Sprintf("CREATE TABLE %s WITH (connector = '%s', path = '%s/%[1]s');\n", name, connector, here)
			read += fmt.Sprintf(" UNION ALL SELECT '%s', * FROM %[1]s", name)
		}
		return w.sql(tables + read)
	}
	if released.Update() {
		w := workspace{t, weir, t.TempDir()}
		w.write("want.txt", finish(workspace{t, weir, t.TempDir()}))
		if out, err := run(w, "-die"); err == nil || !strings.Contains(err.Error(), "killed") {
			t.Fatalf("the job was to be killed: %v\n%s", err, out)
		}
		w.must(Pack(recording(t).file(archive), w.dir, "want.txt", "state/jobs", "files", "upserted", "iceberg", "delta"))
	}
	eachRelease(t, func(t *testing.T, r release) {
		if r == first {
			return
		}
		w := workspace{t, weir, t.TempDir()}
		w.must(Unpack(r.file(archive), w.dir))
		if d := cmpRows(finish(w), w.read("want.txt")); d != "" {
			t.Error(d)
		}
	})
}

const eventColumns = "id bigint, key bigint, v bigint, at timestamp"

// tables defines the tables of a job: as it reads them, or as bounded tables with all of their rows.
func (j sqlJob) tables(streaming bool) string {
	var b strings.Builder
	watch, rate := "", ""
	if streaming {
		watch, rate = ", 'source.monitor-interval' = '100 ms'", ", 'rows-per-second' = '50'"
	}
	for _, t := range [][3]string{{"ev", "ev"}, {"other", "other"}, {"rates", "other", ", PRIMARY KEY (key) NOT ENFORCED"}} {
		if t[0] == "ev" && streaming && j.source != "" {
			fmt.Fprintf(&b, "CREATE TABLE ev WITH (connector = '%s', path = '%s/lake', follow = '100 ms');\n", j.source, here)
			continue
		}
		fmt.Fprintf(&b, "CREATE TABLE %s (%s, WATERMARK FOR at AS at - INTERVAL '1' SECOND%s) WITH (connector = 'file', path = 'in/%s/', format = 'json'%s);\n",
			t[0], eventColumns, t[2], t[1], watch)
	}
	sequence := "CREATE TABLE %s (id bigint) WITH (connector = 'datagen', 'fields.id.kind' = 'sequence', 'fields.id.start' = '1', 'fields.id.end' = '%d'%s);\n"
	fmt.Fprintf(&b, sequence, "small", 30, "")
	fmt.Fprintf(&b, sequence, "slow", 200, rate)
	return b.String()
}

// input writes one half of each folder's events below a directory. The second half ends with an event of key 99,
// which advances the watermark past all other events and is not part of the results.
func (w workspace) input(below string, half int64) {
	const each, step = 150, 100 * time.Millisecond
	for source, name := range []string{"ev", "other"} {
		var b strings.Builder
		line := func(id, key, v int64, at time.Duration) {
			fmt.Fprintf(&b, `{"id":%d,"key":%d,"v":%d,"at":%q}`+"\n", id, key, v, time.UnixMilli(began).Add(at).UTC().Format(time.RFC3339Nano))
		}
		for i := half * each; i < (half+1)*each; i++ {
			e := Make(uint64(source), i)
			line(i, e.Key, e.Value, time.Duration(i)*step)
		}
		if half == 1 {
			line(2*each, 99, -1, time.Hour)
		}
		w.write(fmt.Sprintf("%s/%s/%d.jsonl", below, name, half), b.String())
	}
}

// record runs the job over the first half of its input, kills it, and writes its archive.
func (j sqlJob) record(w workspace) {
	sink := cmp.Or(j.sink, appendFiles)
	target := "CREATE TABLE target (k text, v text" + sink + ";\n"
	const read = "SELECT k, v FROM target WHERE k NOT LIKE '99%'"

	batch := workspace{w.t, w.weir, w.t.TempDir()}
	batch.input("in", 0)
	batch.input("in", 1)
	want := batch.sql(j.tables(false) + "CREATE VIEW target AS SELECT * FROM (" + cmp.Or(j.oracle, j.query) + ") q(k, v);\n" + read)
	if strings.Count(want, "\n") < 4 {
		w.t.Fatalf("the query returns too few rows to test anything:\n%s", want)
	}
	w.write("want.txt", want)
	w.write("read.sql", target+read)
	w.write("job.sql", j.tables(true)+target+"INSERT INTO target "+j.query)
	w.write("next.sql", "")
	w.input("in", 0)
	w.input("next", 1)
	if j.source != "" {
		load := func(half int) string {
			return fmt.Sprintf("CREATE TABLE lake (id bigint, key bigint, v bigint) WITH (connector = '%s', path = '%s/lake');\n"+
				"INSERT INTO lake SELECT id, key, v FROM 'in/ev/%d.jsonl'", j.source, here, half)
		}
		w.sql(load(0))
		w.write("next.sql", load(1))
	}

	job := w.start("job.sql")
	job.await("the first rows", func() string {
		if strings.Count(w.rows(), "\n") < 2 {
			return "no rows"
		}
		return ""
	})
	// One more checkpoint covers all of the first half. If it did not, resuming the archive would fail.
	<-time.After(1200 * time.Millisecond)
	job.kill()
	if cmpRows(w.rows(), want) == "" {
		w.t.Fatal("the result is complete before the second half of the input")
	}
	w.must(errors.Join(os.Remove(w.path("in/ev/0.jsonl")), os.Remove(w.path("in/other/0.jsonl"))))
	w.must(Pack(recording(w.t).file("sql-"+j.name+".tar.zst"), w.dir, "."))
}

// workspace is the working directory of a job, and the weir command that runs in it.
type workspace struct {
	t         *testing.T
	weir, dir string
}

func (w workspace) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w workspace) path(name string) string { return filepath.Join(w.dir, name) }

func (w workspace) read(name string) string {
	data, err := os.ReadFile(w.path(name))
	w.must(err)
	return string(data)
}

func (w workspace) write(name, content string) {
	w.must(errors.Join(os.MkdirAll(filepath.Dir(w.path(name)), 0o755), os.WriteFile(w.path(name), []byte(content), 0o644)))
}

func (w workspace) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(w.t.Context(), program, args...)
	cmd.Dir = w.dir
	return cmd
}

// sql runs a script and returns its result as CSV.
func (w workspace) sql(script string) string {
	w.t.Helper()
	out, err := w.command(w.weir, "sql", "-o", "csv", "-e", script).CombinedOutput()
	if err != nil {
		w.t.Fatalf("%s\n%v: %s", script, err, out)
	}
	return string(out)
}

// rows returns the job's output as CSV, or an error message on one line while the target does not exist.
func (w workspace) rows() string {
	out, err := w.command(w.weir, "sql", "-o", "csv", "read.sql").CombinedOutput()
	if err != nil {
		return strings.Join(strings.Fields(string(out)), " ")
	}
	return string(out)
}

// deliver adds the second half of the input.
func (w workspace) deliver() {
	for _, name := range []string{"ev/1.jsonl", "other/1.jsonl"} {
		w.must(os.Rename(w.path("next/"+name), w.path("in/"+name)))
	}
	if script := w.read("next.sql"); script != "" {
		w.sql(script)
	}
}

// sqlProcess is a running weir sql.
type sqlProcess struct {
	t      *testing.T
	cmd    *exec.Cmd
	stderr bytes.Buffer
	ended  chan struct{}
}

func (w workspace) start(script string) *sqlProcess {
	p := &sqlProcess{t: w.t, cmd: w.command(w.weir, "sql", "--state", "state", "--parallelism", "2", script), ended: make(chan struct{})}
	p.cmd.Stderr = &p.stderr
	w.must(p.cmd.Start())
	go func() {
		defer close(p.ended)
		_ = p.cmd.Wait() // await reads the exit code
	}()
	w.t.Cleanup(p.kill)
	return p
}

func (p *sqlProcess) kill() {
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.ended
}

// await polls until missing returns "". It fails if the process ends before that.
func (p *sqlProcess) await(what string, missing func() string) {
	p.t.Helper()
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	timeout := time.After(time.Minute)
	for {
		last := true
		select {
		case <-p.ended:
		case <-timeout:
			p.kill()
		case <-tick.C:
			last = false
		}
		m := missing()
		if last && (m != "" || !p.cmd.ProcessState.Success()) {
			p.t.Fatalf("waiting for %s: %s\nthe job (%v) printed:\n%s", what, m, p.cmd.ProcessState, &p.stderr)
		}
		if m == "" {
			return
		}
	}
}

// cmpRows describes how two CSV results differ, ignoring the order of rows.
func cmpRows(got, want string) string {
	count := func(csv string) Results {
		lines := map[string]int{}
		for line := range strings.Lines(csv) {
			lines[line]++
		}
		return Results{"rows": lines}
	}
	return count(got).Differences(count(want))
}
