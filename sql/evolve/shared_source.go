package evolve

import (
	"maps"
	"slices"
)

// Scans that share a source have one read position. While any of them continues from it, the source loads the tables of those that
// restart, which it recognises by their new generation. All scans of one table restart together.

// restartSharedSources restarts the scans that cannot continue with their source, and reports whether that has changed any.
func restartSharedSources(vertices []*vertex) (changed bool) {
	scans := map[string][]*vertex{}
	successor := map[string]string{} // of each stored source, or "" if it has several
	for _, v := range vertices {
		name := v.op.SharedSource()
		if name == "" {
			continue
		}
		scans[name] = append(scans[name], v)
		if v.stored != nil {
			if other, ok := successor[v.stored.SharedSource()]; ok && other != name {
				name = ""
			}
			successor[v.stored.SharedSource()] = name
		}
	}
	for name, all := range scans {
		kept := slices.DeleteFunc(slices.Clone(all), func(v *vertex) bool { return v.restart })
		moved := slices.ContainsFunc(kept, func(v *vertex) bool {
			return v.stored.SharedSource() != kept[0].stored.SharedSource() || successor[v.stored.SharedSource()] != name
		})
		for _, v := range kept {
			if moved || slices.ContainsFunc(all, func(other *vertex) bool { return other.restart && other.op.Identity == v.op.Identity }) {
				v.restart = true
				v.restartsWithOthers = true
				changed = true
			}
		}
	}
	return changed
}

// keepSharedSources gives the first scan of each source that continues the state id under which its position is stored. It also
// sets the generations of the scans.
func (r *rewriter) keepSharedSources(vertices []*vertex) {
	stored, next := r.stored.SharedSources(), r.result.Plan.SharedSources()
	for _, v := range vertices {
		o := r.built[v]
		if v.op.SharedSource() == "" {
			continue
		}
		o.Generation = r.Generation
		var former string
		switch {
		case !v.restart:
			o.Generation = v.stored.Generation
			former = v.stored.SharedSource()
		case r.Reloads != nil && len(stored) == 1 && len(next) == 1:
			former = slices.Collect(maps.Keys(stored))[0]
		default:
			continue
		}
		scans, id := next[o.SharedSource()], stored[former][0].StateID
		for _, other := range scans {
			delete(r.result.Copied, other.StateID)
			if other.StateID == id {
				other.StateID = scans[0].StateID
			}
		}
		scans[0].StateID = id
		r.ids[id] = true
	}
}
