package control

import "slices"

// Apply applies a decision to the cluster, as the registry would.
func (c *Cluster) Apply(d *Decision) {
	for _, n := range d.Nodes {
		c.applyNode(n)
	}
	for i := range d.Jobs {
		c.applyJob(&d.Jobs[i])
	}
}

func (c *Cluster) applyJob(ch *JobChange) {
	if ch.Forget {
		c.forget(ch.Job)
		return
	}
	if ch.Back != nil {
		for _, j := range c.Jobs {
			if j.Spec.Name == ch.Job {
				j.applyRollback(ch, c.Now)
			}
		}
		return
	}
	for _, a := range c.Allocs {
		if a.Job == ch.Job && slices.Contains(ch.Stop, a.ID) {
			a.Stop = true
		}
	}
	for _, j := range c.Jobs {
		if j.Spec.Name != ch.Job {
			continue
		}
		for _, a := range ch.Start {
			c.Allocs = append(c.Allocs, newAlloc(a, c.Now))
			j.Term = max(j.Term, a.Term)
		}
		if ch.Status != "" {
			if j.Status != ch.Status {
				j.Since = c.Now
			}
			j.Status = ch.Status
			j.Reason = ch.Reason
		}
	}
}
