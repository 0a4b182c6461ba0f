package control

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/weirflow/weir/api"
)

// The program of a SQL job is the agent's own weir binary, and executors of different releases would build different
// graphs. All executors of such a job therefore run on agents of one release. A job starts on the newest release,
// because an older one may be unable to read its checkpoints.

// CompareReleases orders releases as semantic versions. A development build, "devel", is the newest. A version in
// parentheses, which only development builds of earlier releases report, is the oldest.
func CompareReleases(a, b string) int {
	x, errA := semver.NewVersion(strings.TrimPrefix(a, "v"))
	y, errB := semver.NewVersion(strings.TrimPrefix(b, "v"))
	oldA, oldB := strings.HasPrefix(a, "("), strings.HasPrefix(b, "(")
	switch {
	case oldA && !oldB:
		return -1
	case oldB && !oldA:
		return 1
	case errA != nil && errB == nil:
		return 1
	case errA == nil && errB != nil:
		return -1
	case errA == nil && x.Compare(*y) != 0:
		return x.Compare(*y)
	}
	return strings.Compare(a, b)
}

// newestRelease returns the newest release among the agents that could run the job, or "" if there are none.
func (r *evaluation) newestRelease(j *Job) (newest string) {
	for _, n := range r.c.Nodes {
		if n.Slots <= 0 || n.Version == newest || r.fleet.Closed(n.ID) != "" || j.Spec.Zone != "" && n.Zone != j.Spec.Zone {
			continue
		}
		if newest == "" || CompareReleases(n.Version, newest) > 0 {
			newest = n.Version
		}
	}
	return newest
}

// releaseFor returns the release that new executors of the job must have, or "" if any will do.
func (r *evaluation) releaseFor(j *Job, active []*Alloc) string {
	if _, ok := j.Spec.SQL(); !ok {
		return ""
	}
	if len(active) == 0 {
		return r.newestRelease(j)
	}
	a := coordinator(j, active)
	if a == nil {
		a = active[0]
	}
	if n := r.nodes[a.Node]; n != nil {
		return n.Version
	}
	return ""
}

// upgrade stops the executors of a SQL job on an older release if the job has to restart anyway and fits on the newest
// release. The caller then places it there.
func (r *evaluation) upgrade(j *Job, ch *JobChange) {
	if _, ok := j.Spec.SQL(); !ok || j.Wish != api.WishRun {
		return
	}
	active := r.active(j)
	intact := coordinator(j, active) != nil && slotsOf(active) >= j.requiredSlots() && !slices.ContainsFunc(active, r.draining)
	if len(active) == 0 || intact {
		return
	}
	whole := r.placementRequest(j, nil, nil)
	if whole.Release == "" || CompareReleases(whole.Release, r.releaseFor(j, active)) <= 0 || !r.fleet.Place(whole).Fits {
		return
	}
	r.stopAll(ch, active)
	ch.Events = append(ch.Events, fmt.Sprintf("moving to release %s: all executors of a SQL job run the same release", whole.Release))
}
