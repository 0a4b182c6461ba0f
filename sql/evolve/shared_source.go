package evolve

import "slices"

// Scans that share a source have one read position, so either all of them continue or all restart.

// restartSharedSources restarts the scans of each source that cannot continue as a whole, and reports whether that has changed any.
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
		if !slices.ContainsFunc(all, func(v *vertex) bool {
			return v.restart || v.stored == nil || v.stored.SharedSource() != all[0].stored.SharedSource() || successor[v.stored.SharedSource()] != name
		}) {
			continue
		}
		for _, v := range all {
			if !v.restart {
				v.restart, v.restartsWithOthers, changed = true, true, true
			}
		}
	}
	return changed
}

// keepSharedSources gives the first scan of each source that continues the state id under which its position is stored.
func (r *rewriter) keepSharedSources(vertices []*vertex) {
	stored, next := r.stored.SharedSources(), r.result.Plan.SharedSources()
	for _, v := range vertices {
		o := r.built[v]
		if v.op.SharedSource() == "" || v.restart {
			continue
		}
		scans, id := next[o.SharedSource()], stored[v.stored.SharedSource()][0].StateID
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
