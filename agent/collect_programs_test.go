package agent

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

// Unused programs are deleted first, then ended jobs. The programs of running jobs and recent uploads stay.
func TestSurplus(t *testing.T) {
	r, now := registry.New(), time.Unix(1_000_000, 0)
	at := now.Add(-48 * time.Hour)
	do := func(c registry.Command) {
		t.Helper()
		data, err := registry.Encode(c, at.UnixMicro(), "ann")
		if err != nil {
			t.Fatal(err)
		}
		res := r.Apply(r.Applied()+1, data)
		if err := res.Err(); err != nil {
			t.Fatal(err)
		}
	}
	hash := func(i int) string { return fmt.Sprintf("sha256:%064x", i) }
	put := func(i int) {
		at = at.Add(time.Second)
		do(&registry.PutArtifact{Hash: hash(i), Size: 10})
	}
	submit := func(name string, i int) {
		put(i)
		do(&registry.SubmitJob{Spec: api.JobSpec{Name: name, Artifact: hash(i), Parallelism: 1}})
	}
	submit("runs", 1)
	for i := 2; i <= 4; i++ { // with nothing running they end at once
		submit(fmt.Sprint("ended", i), i)
		do(&registry.PutAllocs{Job: fmt.Sprint("ended", i), At: r.Index(), Status: api.JobCancelled})
	}
	put(5)
	put(6)
	at = now.Add(-time.Minute)
	put(7)
	programs := func() (left []int) {
		for _, p := range r.View().Artifacts() {
			var i int
			if _, err := fmt.Sscanf(p.Hash, "sha256:%x", &i); err != nil {
				t.Fatal(err)
			}
			left = append(left, i)
		}
		slices.Sort(left)
		return left
	}
	for _, c := range []struct {
		budget int64
		want   []int
	}{
		{1000, []int{1, 2, 3, 4, 5, 6, 7}}, // within the limits
		{80, []int{1, 2, 3, 4, 6, 7}},      // the older one of those that nobody names
		{56, []int{1, 3, 4, 7}},            // the other one, and the job that ended first
		{4, []int{1, 7}},
	} {
		for _, todo := range surplusPrograms(r.View(), now, c.budget) {
			do(todo)
		}
		if got := programs(); !slices.Equal(got, c.want) {
			t.Errorf("a budget of %d leaves %v, want %v", c.budget, got, c.want)
		}
	}
	if len(surplusPrograms(r.View(), now, 4)) > 0 || r.View().Job("runs") == nil || r.View().Job("ended2") != nil {
		t.Error("what is left is not what has to be")
	}
}
