package streamlog

import "strings"

// offloadPlan is one step of moving files to the bucket. At most one of its parts is set.
type offloadPlan struct {
	// rewritePlan sorts extents by partition, so that a consumer does not download the batches of other partitions.
	rewritePlan
	// sortPack is a pack that has such extents.
	sortPack *file
	upload   *file
}

// needsSorting reports whether a file has several partitions in the order of their arrival, or little besides commands.
func needsSorting(f *file, u usage) bool {
	return strings.HasSuffix(f.Name, extentSuffix) && (u.partitions != 1 || 2*u.bytes < f.Size)
}

// planOffload chooses the oldest file that is not among the newest keep bytes. Small files wait until they are merged,
// and if the index is crowded, extents wait until enough of them can be sorted together. If space is short, nothing is
// kept and nothing waits. The plan copies at most room bytes on the disk. A pack follows its members.
func (s *state) planOffload(keep, extentSize, room int64, crowded, short bool) offloadPlan {
	members := s.countMembers()
	for id, f := range s.packs {
		if f.Object == "" && !f.corrupt && members[id] == (memberCount{}) {
			return offloadPlan{upload: f}
		}
	}
	live, _ := s.usage()
	var local []*file
	excess := -keep
	for _, f := range s.sealed {
		if f.Object == "" && !f.corrupt && (f.MemberOf != 0 || live[f].spans > 0 && (short || f.Size >= extentSize/mergeWidth)) {
			local = append(local, f)
			excess += f.Size
		}
	}
	sortByAge(local, live)
	var unsorted []*file
	for _, f := range local {
		if excess <= 0 && !short {
			break
		}
		excess -= f.Size
		u := live[f]
		pack := s.packs[f.MemberOf]
		if pack != nil && !pack.corrupt && !f.sorted && needsSorting(f, u) {
			return offloadPlan{sortPack: pack}
		}
		if pack != nil || !needsSorting(f, u) || u.bytes > room {
			return offloadPlan{upload: f}
		}
		unsorted = append(unsorted, f)
		room -= u.bytes
		if short || !crowded || len(unsorted) == mergeWidth || room < 2*extentSize {
			return offloadPlan{rewritePlan: rewritePlan{inputs: unsorted, spans: s.spansIn(unsorted, live)}}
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
			if f.Pack != nil {
				f.Pack.Archived = 0
			}
		}
	}
}

func (s *state) setObject(f *file, object string) {
	s.sealedBytes -= f.diskSize()
	f.Object = object
	s.sealedBytes += f.diskSize()
}
