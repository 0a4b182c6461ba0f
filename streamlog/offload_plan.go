package streamlog

import (
	"cmp"
	"slices"
	"strings"
)

// offloadPlan is one step of moving files to the bucket. At most one of its parts is set.
type offloadPlan struct {
	// rewritePlan sorts extents by partition, so that a consumer does not download the batches of other partitions.
	rewritePlan
	upload *file
}

// planOffload chooses the oldest file that is not among the newest keep bytes. Small files wait until they are merged,
// and if the index is crowded, extents wait until enough of them can be sorted together. If space is short, nothing is
// kept and nothing waits. The plan copies at most room bytes on the disk.
func (s *state) planOffload(keep, extentSize, room int64, crowded, short bool) offloadPlan {
	live, _ := s.usage()
	var local []*file
	excess := -keep
	for _, f := range s.sealed {
		if f.Object == "" && !f.corrupt && live[f].spans > 0 && (short || f.Size >= extentSize/mergeWidth) {
			local = append(local, f)
			excess += f.Size
		}
	}
	slices.SortFunc(local, func(a, b *file) int {
		return cmp.Or(cmp.Compare(live[a].lastAppend, live[b].lastAppend), cmp.Compare(a.Name, b.Name))
	})
	var unsorted []string
	for _, f := range local {
		if excess <= 0 && !short {
			break
		}
		excess -= f.Size
		u := live[f]
		if !strings.HasSuffix(f.Name, extentSuffix) || u.partitions == 1 && 2*u.bytes >= f.Size || u.bytes > room {
			return offloadPlan{upload: f}
		}
		unsorted = append(unsorted, f.Name)
		room -= u.bytes
		if short || !crowded || len(unsorted) == mergeWidth || room < 2*extentSize {
			slices.Sort(unsorted)
			return offloadPlan{rewritePlan: rewritePlan{inputs: unsorted, spans: s.spansIn(unsorted)}}
		}
	}
	return offloadPlan{rewritePlan: rewritePlan{sealActive: short && s.active.recordBytes > 0}}
}

// changeObjects applies a command. An object whose file was removed during the upload remains unreferenced.
func (s *state) changeObjects(c *objectsChange) {
	for _, name := range c.Register {
		s.unreferenced[name] = true
	}
	for _, name := range c.Deleted {
		delete(s.unreferenced, name)
	}
	for name, object := range c.Uploaded {
		if f := s.sealed[name]; f != nil && f.Object == "" {
			s.setObject(f, object)
			delete(s.unreferenced, object)
		}
	}
	if c.Detach {
		clear(s.unreferenced)
		for _, f := range s.sealed {
			s.setObject(f, "")
		}
	}
}

func (s *state) setObject(f *file, object string) {
	s.sealedBytes -= f.diskSize()
	f.Object = object
	s.sealedBytes += f.diskSize()
}
