package streamlog

import (
	"testing"

	"github.com/weirflow/weir/streamlog/tenant"
)

// holds checks the usage of a table, also as the journal and a snapshot restore it.
func (r *rig) holds(table Namespace, want string) {
	r.t.Helper()
	check := func() {
		var got tenant.Report
		r.inspect(func(s *state) { got = s.usageOf(table).Report(tenant.Limit{}) })
		r.prints(got.ByToken, want)
	}
	check()
	r.cutPower()
	check()
	r.must(r.sealActive(r.t.Context()))
	r.cutPower()
	check()
}

func TestATokenCannotTakeAllPartitions(t *testing.T) {
	r := newRig(t, Options{Limits: Limits{TokenShare: 1}})
	create := func(token, name string, n int32) error {
		_, err := r.Create(tenant.NewContext(t.Context(), token), Stream{Name: name, Partitions: n}, false)
		return err
	}
	grow := func(token, name string) error {
		return r.Alter(tenant.NewContext(t.Context(), token), name, false, func(st *Stream) error {
			st.Partitions++
			return nil
		})
	}
	r.must(create("greedy", "large", 1000))
	r.must(create("modest", "small", 2))
	r.must(create("", "old", 4))
	r.holds(partitionTable, "map[:4 greedy:1000 modest:2]")
	r.fails(create("greedy", "more", 1), ErrInvalidPartitions)
	r.fails(grow("greedy", "large"), ErrInvalidPartitions)
	r.fails(grow("greedy", "old"), ErrInvalidPartitions)
	r.must(grow("admin", "small"))
	r.must(grow("modest", "old"))
	r.must(r.Delete(t.Context(), r.Catalog().ByName["large"]))
	r.holds(partitionTable, "map[modest:8]")
	r.prints(len(r.Values(partitionTable.owners())), "2")
}

func TestATokenCannotFillANamespace(t *testing.T) {
	const table Namespace = "things"
	r := newRig(t, Options{Limits: Limits{TokenShare: 1}})
	put := func(token, key string, size int) error {
		commit, err := r.PutOwnedValues(tenant.NewContext(t.Context(), token), table, map[string][]byte{key: make([]byte, size)})
		if err != nil {
			return err
		}
		return commit.Wait(t.Context())
	}
	r.must(put("greedy", "a", 100_000))
	r.fails(put("greedy", "b", 100_000), ErrNamespaceFull)
	r.must(put("modest", "b", 100_000))
	r.must(put("greedy", "a", 200_000))
	r.holds(table, "map[greedy:200065 modest:100065]")
	r.must(put("", "a", 0))
	r.holds(table, "map[modest:100065]")
	r.prints(len(r.Values(table.owners())), "1")
}
