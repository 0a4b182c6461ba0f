package agent

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/web"
)

// TestLogs follows the logs of a job from before it runs until it has ended, over a restart.
func TestLogs(t *testing.T) {
	a, _ := startAgent(t, "alone", func(c *config.Config) { c.Server.Enabled, c.Server.BootstrapExpect = true, 1 })
	b := &backend{a}
	decide(t, &registry.SubmitJob{Spec: api.JobSpec{Name: "clicks", Parallelism: 1, Submitted: time.Now().UnixMicro()}, Request: "1"}, a)
	type follower struct {
		lines chan string
		ended chan error
	}
	follow := func(tail int) follower {
		f := follower{make(chan string, 100), make(chan error, 1)}
		go func() {
			f.ended <- b.Logs(t.Context(), "clicks", web.LogQuery{Tail: tail, Follow: true, Stream: "stdout"}, func(l api.LogLine) error {
				f.lines <- l.Text
				return nil
			})
		}()
		return f
	}
	from := follow(200)
	if got := <-from.lines; got != "here is clicks.1" {
		t.Fatal(got)
	}
	await(t, a, "the job runs", func(v *registry.View) bool { return running(v, "clicks") })
	late := follow(0)
	if _, err := b.Restart(t.Context(), "clicks"); err != nil {
		t.Fatal(err)
	}
	select {
	case got := <-from.lines:
		if got != "here is clicks.2" {
			t.Error(got)
		}
	case err := <-from.ended:
		t.Fatalf("it ended before the job: %v", err)
	}
	if _, err := b.Cancel(t.Context(), "clicks"); err != nil {
		t.Fatal(err)
	}
	if err := <-from.ended; err != nil || len(from.lines) > 0 {
		t.Errorf("%v, and %d lines more", err, len(from.lines))
	}
	if err := <-late.ended; err != nil {
		t.Error(err)
	}
	close(late.lines)
	for got := range late.lines { // none, if it began after the restart
		if got != "here is clicks.2" {
			t.Errorf("a tail of 0 begins with %q", got)
		}
	}
	for tail, want := range []int{0, 2} { // one of each executor
		var all []string
		err := b.Logs(t.Context(), "clicks", web.LogQuery{Tail: tail, Stream: "stdout"}, func(l api.LogLine) error {
			all = append(all, l.Text)
			return nil
		})
		if err != nil || len(all) != want {
			t.Errorf("with a tail of %d: %s, %v", tail, strings.Join(all, ", "), err)
		}
	}
	// A missing log is reported.
	if err := os.RemoveAll(filepath.Join(a.dir("executors"), "logs", "clicks.1")); err != nil {
		t.Fatal(err)
	}
	for _, follow := range []bool{false, true} {
		var all []string
		err := b.Logs(t.Context(), "clicks", web.LogQuery{Tail: 200, Stream: "stdout", Follow: follow}, func(l api.LogLine) error {
			all = append(all, l.Text)
			return nil
		})
		slices.Sort(all) // those that are followed are read side by side
		if err != nil || !slices.Equal(all, []string{"cannot read the log of clicks.1 on alone: executor: no log", "here is clicks.2"}) {
			t.Errorf("%q, %v", all, err)
		}
	}
}
