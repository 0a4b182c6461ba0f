package agent

import (
	"encoding/json"
	"hash/fnv"
	"reflect"
	"slices"

	"github.com/weirflow/weir/api"
)

// sameNode reports whether two node descriptions are equal.
func sameNode(a, b *api.Node) bool { return reflect.DeepEqual(a, b) }

// sameStatus reports whether two statuses are equal, ignoring the epoch: it changes every second, and does not affect
// scheduling.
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

// epochOf returns the epoch in a status, or 0.
func epochOf(s *api.AllocStatus) uint64 {
	if s.Job == nil {
		return 0
	}
	return s.Job.Epoch
}

// ordersChecksum hashes the content of orders. It never returns 0.
func ordersChecksum(o api.Orders) uint64 {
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
