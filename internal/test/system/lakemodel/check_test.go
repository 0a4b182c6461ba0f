//go:build integration

package lakemodel

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// query calls a method of the other engine, and decodes its result.
func (r *run) query(result any, method string, args ...any) {
	r.t.Helper()
	response, err := r.engine.call(request{Directory: r.dir, Method: method, Args: args})
	must(r.t, err)
	if result != nil {
		must(r.t, json.Unmarshal(response.Result, result))
	}
}

// administer has the other engine change the table, and reports whether the operation applied.
func (r *run) administer(result any, method string, args ...any) bool {
	r.t.Helper()
	r.note("    %s%+v", method, args)
	response, err := r.engine.call(request{Directory: r.dir, Method: method, Args: args, Operation: true})
	must(r.t, err)
	if response.Skipped {
		r.note("    skipped")
		return false
	}
	if result != nil {
		must(r.t, json.Unmarshal(response.Result, result))
	}
	r.checkMetadata(&response.Before)
	r.last, r.lagging = response.After, true
	return true
}

// checkMetadata checks that the writer has left alone what belongs to the table's owner.
func (r *run) checkMetadata(now *description) {
	r.t.Helper()
	if now.Settings != r.last.Settings {
		r.t.Fatalf("the table's settings have changed from\n%s\nto\n%s", r.last.Settings, now.Settings)
	}
	if lost := now.lostSnapshots(&r.last, r.expires); lost != nil {
		r.t.Fatalf("the snapshots %v are gone; the references retain %+v", lost, now.Keep)
	}
	r.last = *now
}

// remedy matches the remedies that resetWriter and resetFollower apply: a new start, with a corrected script or table.
// A process that starts while its table is being replaced may find none.
var remedy = regexp.MustCompile(`--fresh|CREATE TABLE|ALTER TABLE|'partition-by'|is not a known column|or create the table`)

// checkStop checks the end of a job's process that the test has not caused.
func (r *run) checkStop(j *job) {
	r.t.Helper()
	code, output := j.process.ProcessState.ExitCode(), j.output()
	j.process = nil
	r.note("    the %s has stopped: %s", j.name, output)
	names := strings.Contains(output, r.table) || strings.Contains(output, "column")
	switch {
	case j.reason == "":
		r.t.Fatalf("the %s has stopped without a reason", j.name)
	case code <= 0 || !names || !remedy.MatchString(output) || strings.Contains(output, "goroutine "):
		r.t.Fatalf("the %s has stopped with exit code %d after %q, but does not name a cause and a remedy", j.name, code, j.reason)
	}
	r.stops++
}

// settle waits until an outside reader sees the rows of the model. If the writer stops instead, it is repaired.
func (r *run) settle() {
	r.t.Helper()
	if len(r.earlier) > 0 {
		r.start(r.writer)
	}
	var read struct {
		Version string
		Rows    []tuple
	}
	var ended bool
	if !await(func() bool {
		ended = r.writer.ended()
		r.query(&read, "read", read.Version)
		return ended || r.model.difference(read.Rows) == ""
	}) {
		r.t.Fatalf("the table differs from the model: %s", r.model.difference(read.Rows))
	}
	if !ended {
		clear(r.earlier)
		return
	}
	r.checkStop(r.writer)
	got := rowsOf(read.Rows)
	for id, values := range r.earlier { // The writer may not have committed its latest rows.
		switch have, ok := got[id]; {
		case !ok && slices.Contains(values, nil):
			delete(r.model, id)
		case slices.ContainsFunc(values, func(v *tuple) bool { return v != nil && *v == have }):
			r.model[id] = have
		}
	}
	clear(r.earlier)
	if difference := r.model.difference(read.Rows); difference != "" {
		r.t.Fatalf("after the writer has stopped, the table differs from the model: %s", difference)
	}
	if r.upsert || r.format == "delta" {
		r.administer(nil, "allow_writes")
	}
	r.resetWriter()
	r.write()
	r.settle()
}

// followed returns the follower's output, less the rows that it has retracted. A retraction of no row counts as a row with a negative id.
func (r *run) followed() (all []tuple) {
	names, err := filepath.Glob(filepath.Join(r.follower.files(), "part-*"))
	must(r.t, err)
	counts := map[row]int{}
	for _, name := range names {
		data, err := os.ReadFile(name)
		must(r.t, err)
		for line := range bytes.Lines(data) {
			var change struct {
				row
				Retracts bool
			}
			must(r.t, json.Unmarshal(line, &change))
			counts[change.row] += map[bool]int{false: 1, true: -1}[change.Retracts]
		}
	}
	for t, n := range counts {
		if n < 0 {
			t.ID, n = -t.ID, -n
		}
		all = append(all, slices.Repeat([]tuple{tuple(t)}, n)...)
	}
	return all
}

// synchronise waits until the table and the follower's output have the rows of the model, and records that version.
func (r *run) synchronise() {
	r.t.Helper()
	r.settle()
	for f := r.follower; ; {
		r.start(f)
		if !await(func() bool { return f.ended() || r.model.difference(r.followed()) == "" }) {
			r.t.Fatalf("the follower's output differs from the model: %s", r.model.difference(r.followed()))
		}
		if !f.ended() {
			break
		}
		r.checkStop(f)
		r.resetFollower()
	}
	var now description
	r.query(&now, "describe")
	r.checkMetadata(&now)
	r.history[now.Head] = maps.Clone(r.model)
}

// audit compares all readers with the model, and reads the retained snapshots. The writer must be down.
func (r *run) audit() {
	var now description
	r.query(&now, "describe")
	r.checkMetadata(&now)
	var missing []string
	r.query(&missing, "missing_files")
	if len(missing) > 0 {
		r.t.Errorf("files that the table retains are missing or unprotected: %q", missing)
	}
	var got []tuple
	r.query(&got, "second_reading")
	if got != nil && r.model.difference(got) != "" {
		r.t.Errorf("the second outside reader differs from the model: %s", r.model.difference(got))
	}
	for head, want := range r.history {
		r.query(&got, "read_at", head)
		if got != nil && want.difference(got) != "" {
			r.t.Errorf("the snapshot or version %d has changed: %s", head, want.difference(got))
		}
	}
	r.checkOwnReader()
}

func (r *run) checkOwnReader() {
	sql := fmt.Sprintf("CREATE TABLE t WITH (%s); %s", r.options, r.selectAll())
	out, err := exec.CommandContext(r.t.Context(), r.writer.binary, "sql", "--parallelism", "1", "-o", "json", "-e", sql).CombinedOutput()
	if err != nil {
		r.t.Fatalf("Weir cannot read the table: %v\n%s", err, out)
	}
	got, err := parseLines(out)
	must(r.t, err)
	if difference := r.model.difference(got); difference != "" || len(got) == 0 {
		r.t.Errorf("the %d rows that Weir reads differ from the model: %s", len(got), difference)
	}
}
