package worker

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/state/lsm"
)

// A rescaled job with disk-backed state uploads none of its tables again: tasks share the files that they both use.
func TestRescaledStateIsNotStoredAgain(t *testing.T) {
	st, err := store.Open(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		env, err := lsm.NewEnv(lsm.EnvOptions{Memory: 8 << 20, LinkFrom: 1, Recovery: -1}) // The state is in SSTs from the start.
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := env.Close(); err != nil {
				t.Error(err)
			}
		}()
		r := newRestoring(t, st)
		r.disk, r.dir = env, dir
		a := r.start(t, 2)
		r.source.set(300)
		synctest.Wait()
		r.epoch(a, 1)
		a.kill()
		for i, parallelism := range []int{1, 3, 4, 2} {
			a = r.start(t, parallelism)
			r.epoch(a, uint64(2+i))
			a.kill()
			_, m, err := r.job.Claim(t.Context(), 0)
			if err != nil {
				t.Fatal(err)
			}
			tables := map[string]int{}
			for _, task := range m.Tasks {
				if task.Keyed == nil {
					continue
				}
				for _, f := range task.Keyed.Files {
					if strings.HasSuffix(f.Name, ".sst") {
						tables[f.Blob]++
						if !strings.Contains(f.Blob, "blobs/00000001/") {
							t.Errorf("with %d subtasks %s is stored as %s", parallelism, f.Name, f.Blob)
						}
					}
				}
			}
			if len(tables) == 0 || len(tables) > 2 {
				t.Errorf("with %d subtasks these tables hold the state: %v", parallelism, tables)
			}
		}
		r.source.set(700)
		a = r.start(t, 2)
		r.source.set(1000)
		r.epoch(a, 6)
		r.check(t)
		a.kill()
	})
	if err := st.Close(); err != nil {
		t.Error(err)
	}
}
