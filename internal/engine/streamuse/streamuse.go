// Package streamuse records which streams the sources of this process read. The coordinator of a job on a cluster has its
// own process, so it reports them as the lineage of its job.
//
// The job graph cannot tell this: it does not name the later phases of a hybrid source, and a name in it may be that of
// another cluster's stream.
package streamuse

import (
	"maps"
	"slices"
	"sync"
)

// maxStreams bounds the memory of a process that runs many jobs.
const maxStreams = 1000

var mu = struct {
	sync.Mutex
	ids map[string]bool
}{ids: map[string]bool{}}

// Note records that a source reads the stream with an id, unless that is empty.
func Note(id string) {
	mu.Lock()
	defer mu.Unlock()
	if id != "" && len(mu.ids) < maxStreams {
		mu.ids[id] = true
	}
}

// IDs returns the ids that have been noted, sorted.
func IDs() []string {
	mu.Lock()
	defer mu.Unlock()
	return slices.Sorted(maps.Keys(mu.ids))
}
