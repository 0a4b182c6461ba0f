package agent

import (
	"encoding/json"
	"hash/fnv"
	"reflect"
	"slices"

	"github.com/weirflow/weir/api"
)

// same reports that two descriptions of a node are one.
func same(a, b *api.Node) bool { return reflect.DeepEqual(a, b) }

// sameStatus reports that nothing is new in a status. Epochs come by the second, and nobody
// decides anything by them.
func sameStatus(a, b *api.AllocStatus) bool {
	return a.Alloc == b.Alloc && a.State == b.State && a.PID == b.PID && a.Data == b.Data && a.Control == b.Control &&
		a.Exit == b.Exit && a.ExitCode == b.ExitCode && slices.Equal(a.Lines, b.Lines) && a.Summary == b.Summary &&
		sameReport(a.Job, b.Job)
}

func sameReport(a, b *api.JobReport) bool {
	if a == nil || b == nil {
		return a == b
	}
	x := *a
	x.Epoch = b.Epoch
	return x == *b
}

// epochOf is the epoch that a status tells of, 0 for none.
func epochOf(s *api.AllocStatus) uint64 {
	if s.Job == nil {
		return 0
	}
	return s.Job.Epoch
}

// sum tells orders from others. It is not 0.
func sum(o api.Orders) uint64 {
	o.Seq = 0
	o.Leader = ""
	o.Lease = 0
	o.Index = 0
	o.Sum = 0
	b, err := json.Marshal(&o)
	if err != nil {
		panic("agent: cannot encode orders: " + err.Error())
	}
	h := fnv.New64a()
	_, _ = h.Write(b) // never fails
	return h.Sum64() | 1
}
