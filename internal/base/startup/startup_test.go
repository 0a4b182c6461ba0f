package startup

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

func gcPercent() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func TestCollectionRestoresGOGC(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(150))
	t.Setenv("GOGC", "150")
	PostponeGC()
	if got := gcPercent(); got != 150 {
		t.Fatalf("the user's GOGC became %d", got)
	}
	t.Setenv("GOGC", "")
	runtime.GC()
	PostponeGC()
	if got := gcPercent(); got != initialPercent {
		t.Fatalf("GOGC is %d before the first collection", got)
	}
	for gcPercent() != 150 {
		runtime.GC()
	}
	debug.SetGCPercent(200)
	RestoreGC()
	if got := gcPercent(); got != 200 {
		t.Errorf("a later setting of 200 became %d", got)
	}
}
