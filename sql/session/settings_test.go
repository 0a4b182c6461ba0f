package session

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestSettings(t *testing.T) {
	const job = "; INSERT INTO t VALUES (1)"
	for _, c := range []struct {
		options Options
		script  string
		want    JobScript
	}{
		{script: "", want: JobScript{Name: "insert-into-t"}},
		{script: "SET 'pipeline.name' = 'daily'; SET parallelism.default = 3", want: JobScript{Name: "daily", Parallelism: 3}},
		{script: "SET 'execution.checkpointing.interval' = '1 min'",
			want: JobScript{Name: "insert-into-t", CheckpointInterval: time.Minute}},
		{script: "SET 'execution.checkpointing.interval' = '2500'",
			want: JobScript{Name: "insert-into-t", CheckpointInterval: 2500 * time.Millisecond}},
		{script: "SET 'state.checkpoints.dir' = '/a'; SET 'execution.savepoint.path' = '/b'",
			want: JobScript{Name: "insert-into-t", State: "/a", From: "/b"}},
		{script: "SET 'pipeline.name' = 'a'; SET 'pipeline.name' = 'b'", want: JobScript{Name: "b"}},
		{script: "SET 'pipeline.name' = 'a'; SET 'parallelism.default' = '2'; RESET 'pipeline.name'",
			want: JobScript{Name: "insert-into-t", Parallelism: 2}},
		{options: Options{Job: "flag"}, script: "SET 'pipeline.name' = 'a'; SET 'parallelism.default' = '2'",
			want: JobScript{Name: "flag", Parallelism: 2}},
		{options: Options{Job: "flag"}, script: "SET 'parallelism.default' = '2'; RESET", want: JobScript{Name: "flag"}},
	} {
		got, err := (&Session{Options: c.options}).DescribeJob(c.script + job)
		if err != nil || !reflect.DeepEqual(*got, c.want) {
			t.Errorf("%s: got %+v, %v; want %+v", c.script, got, err, c.want)
		}
	}
}

func TestSettingErrors(t *testing.T) {
	for script, want := range map[string]string{
		"SET 'pipeline.nane' = 'a'":                                 "did you mean 'pipeline.name'?",
		"RESET 'table.exec.mini-batch.size'":                        "is not a supported setting",
		"SET 'pipeline.name' = '../a'":                              "a job name has",
		"SET 'pipeline.name' = ''":                                  "use RESET",
		"SET 'parallelism.default' = '0'":                           "at least 1",
		"SET 'execution.checkpointing.interval' = 'often'":          "a positive duration",
		"SET 'execution.checkpointing.mode' = 'AT_LEAST_ONCE'":      "the only supported value is 'EXACTLY_ONCE'",
		"SET 'execution.checkpointing.dir' = '${HOME}/state'":       "names a variable",
		"SET 'execution.savepoint.ignore-unclaimed-state' = 'true'": "--allow-dropped-state",
	} {
		if _, err := ask(t, script, Session{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", script, err, want)
		}
	}
}

func TestListSettings(t *testing.T) {
	got, err := ask(t, "SET 'pipeline.name' = 'daily'; SET", Session{})
	if err != nil || !slices.Contains(got, "pipeline.name|daily") {
		t.Errorf("got %q, %v", got, err)
	}
}
