package streamlog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
)

// Marker is a commit marker: it records the latest checkpoint that one sink of a job has written to a stream.
type Marker struct {
	Attempt    uint64 `msgpack:"attempt"`
	Checkpoint uint64 `msgpack:"checkpoint"`
	// Run identifies the process that owns the sink. It is empty if there is no marker.
	Run string `msgpack:"run"`
	// Expendable means that no job will resume from the marker, so it may be evicted.
	Expendable bool `msgpack:"expendable,omitempty"`
}

const (
	maxMarkers = 10_000
	// maxCuts is the number of checkpoints that a marker remembers. All markers share about sharedCuts.
	maxCuts    = 1000
	sharedCuts = 1_000_000
)

type storedMarker struct {
	Marker Marker `msgpack:"marker"`
	// Cuts is never empty, and is sorted by both of its fields.
	Cuts []cut `msgpack:"cuts"`
}

// cut maps a checkpoint to an append time. The job's output up to the checkpoint has that time or an earlier one, and
// its later output has a later one. Unlike a list of offsets, a cut does not grow with the number of partitions.
type cut struct {
	_msgpack   struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Checkpoint uint64
	Time       int64
}

func (m storedMarker) time() int64 {
	if len(m.Cuts) == 0 {
		return 0
	}
	return m.Cuts[len(m.Cuts)-1].Time
}

// cutsUpTo returns the cuts of a checkpoint and of those before it.
func (m storedMarker) cutsUpTo(checkpoint uint64) []cut {
	return m.Cuts[:sort.Search(len(m.Cuts), func(i int) bool { return m.Cuts[i].Checkpoint > checkpoint })]
}

// publication is the command that completes a [Transaction].
type publication struct {
	Time    int64          `msgpack:"time"`
	Markers []markerChange `msgpack:"markers"`
	// Files are the segments of a large transaction, and Ends the new end offsets of their partitions.
	Files []fileInfo     `msgpack:"files,omitempty"`
	Ends  []storedOffset `msgpack:"ends,omitempty"`
}

// markerChange sets a marker or, with the zero value, deletes it.
type markerChange struct {
	Stream uint32 `msgpack:"stream"`
	Sink   string `msgpack:"sink"`
	Marker Marker `msgpack:"marker"`
}

func (s *state) publish(c *publication, changed func(*partition)) {
	s.swapFiles(&swap{Add: c.Files})
	for _, end := range c.Ends {
		if p := s.partition(end.Partition); p != nil {
			p.End, p.AppendTime = end.Offset, c.Time
			changed(p)
		}
	}
	for _, change := range c.Markers {
		st := s.streams[change.Stream]
		if st == nil || change.Marker.Run == "" && !st.markers[change.Sink].Marker.Expendable { // a job may have claimed it again
			continue
		}
		cuts := st.markers[change.Sink].cutsUpTo(change.Marker.Checkpoint) // a job may have returned to an earlier checkpoint
		if len(cuts) == 0 || cuts[len(cuts)-1].Checkpoint < change.Marker.Checkpoint {
			cuts = append(cuts, cut{Checkpoint: change.Marker.Checkpoint, Time: c.Time})
		}
		cuts = cuts[max(len(cuts)-min(maxCuts, sharedCuts/(s.markers+1)), 0):]
		s.markers -= len(st.markers)
		st.markers[change.Sink] = (storedMarker{change.Marker, cuts})
		if change.Marker.Run == "" {
			delete(st.markers, change.Sink)
		}
		s.markers += len(st.markers)
	}
}

// evictMarkers returns the changes that make room for n new markers. The oldest expendable markers go first.
func (s *state) evictMarkers(n int) (evicted []markerChange, err error) {
	excess := min(n, s.markers+n-maxMarkers)
	if excess <= 0 {
		return nil, nil
	}
	for _, st := range s.streams {
		for sink, m := range st.markers {
			if m.Marker.Expendable {
				evicted = append(evicted, markerChange{Stream: st.Number, Sink: sink})
			}
		}
	}
	if len(evicted) < excess {
		return nil, fmt.Errorf("%w: the streams have the commit markers of %d unfinished sinks, which is the limit; delete streams that abandoned jobs wrote", ErrConflict, maxMarkers)
	}
	age := func(c markerChange) int64 { return s.streams[c.Stream].markers[c.Sink].time() }
	slices.SortFunc(evicted, func(a, b markerChange) int { return cmp.Compare(age(a), age(b)) })
	return evicted[:excess], nil
}

// SinkStatus describes a sink that has written to a stream.
type SinkStatus struct {
	// Name is JOB/OPERATOR.
	Name string
	Marker
	// Oldest is the first checkpoint whose version is known, and Time is when the latest was committed.
	Oldest uint64
	Time   int64
}

// Sinks returns the sinks of a stream, sorted by name.
func (l *Log) Sinks(of Stream) (all []SinkStatus) {
	l.inspect(func(s *state) {
		if st, err := s.matching(of); err == nil {
			for _, name := range slices.Sorted(maps.Keys(st.markers)) {
				m := st.markers[name]
				all = append(all, SinkStatus{name, m.Marker, m.Cuts[0].Checkpoint, m.time()})
			}
		}
	})
	return all
}

// timeOf returns the append time at which a job had committed a checkpoint. job may be empty if only one has written.
func (st *stream) timeOf(job string, checkpoint uint64) (int64, error) {
	jobs, t := map[string]bool{}, int64(0)
	for name, m := range st.markers {
		writer, _, _ := strings.Cut(name, "/")
		if job == "" || job == writer || job+"-" == writer[:strings.LastIndex(writer, "-")+1] { // an id is a name with a random suffix
			jobs[writer] = true
			if cuts := m.cutsUpTo(checkpoint); len(cuts) > 0 && checkpoint <= m.Marker.Checkpoint {
				t = max(t, cuts[len(cuts)-1].Time)
			}
		}
	}
	problem := fmt.Sprintf("it has no version for checkpoint %d", checkpoint)
	switch {
	case len(jobs) > 1:
		problem = "several jobs have written to it, so the id of the job must be given"
	case len(jobs) == 0 && job != "":
		problem = fmt.Sprintf("it has no checkpoints of a job %.200q", job)
	case t > 0:
		return t, nil
	}
	return 0, fmt.Errorf("%w with stream %q: %s; weir stream describe lists the jobs and their checkpoints", ErrConflict, st.Name, problem)
}
