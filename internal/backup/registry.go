package backup

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

// Registry is the part of the cluster's state that does not depend on its machines.
type Registry struct {
	Programs  []registry.Artifact `json:"programs,omitempty"`
	Jobs      []registry.Job      `json:"jobs,omitempty"`
	Schedules []registry.Schedule `json:"schedules,omitempty"`
}

func export(v *registry.View, exclude []string) *Registry {
	r := &Registry{}
	for _, j := range v.Jobs() {
		if !slices.Contains(exclude, j.Name) {
			r.Jobs = append(r.Jobs, j.Exported())
		}
	}
	for _, s := range v.Schedules() {
		if !slices.Contains(exclude, s.Name()) {
			r.Schedules = append(r.Schedules, *s)
		}
	}
	used := map[string]bool{}
	for _, spec := range r.specs() {
		used[spec.Artifact] = true
	}
	for _, p := range v.Artifacts() {
		if used[p.Hash] {
			r.Programs = append(r.Programs, *p)
		}
	}
	return r
}

// specs returns those of all versions and schedules.
func (r *Registry) specs() (all []*api.JobSpec) {
	for _, j := range r.Jobs {
		for i := range j.Versions {
			all = append(all, &j.Versions[i].Spec)
		}
	}
	for i := range r.Schedules {
		all = append(all, &r.Schedules[i].Spec.Job)
	}
	return all
}

// hasSameRuns reports whether a later state has no job or version that may have committed in the meantime without being captured.
func (r *Registry) hasSameRuns(later *Registry) bool {
	return slices.EqualFunc(r.Jobs, later.Jobs, func(a, b registry.Job) bool {
		return a.Name == b.Name && a.Spec().Version == b.Spec().Version && a.Spec().Submitted == b.Spec().Submitted &&
			a.Spec().State == b.Spec().State && (!a.Status.Ended() || a.Term == b.Term)
	})
}

func hasNoVersion(j registry.Job) bool { return len(j.Versions) == 0 }

func programName(hash string) string { return programsDir + strings.TrimPrefix(hash, "sha256:") }

func (c *cutter) addRegistry(r *Registry) error {
	s := c.s
	s.Jobs = len(r.Jobs)
	s.Schedules = len(r.Schedules)
	s.ExcludedJobs = c.ExcludeJobs
	for _, spec := range r.specs() {
		s.Needs.Secrets = slices.AppendSeq(s.Needs.Secrets, maps.Values(spec.Secrets))
	}
	slices.Sort(s.Needs.Secrets)
	s.Needs.Secrets = slices.Compact(s.Needs.Secrets)
	for _, j := range r.Jobs {
		if isExternal(j.Spec().From) && !j.Status.Ended() && !c.HasRun(&j) {
			s.Needs.Savepoints = append(s.Needs.Savepoints, WithoutQuery(j.Spec().From))
		}
	}
	for _, p := range r.Programs {
		s.addWhole(programName(p.Hash), "program", p.Size, func(ctx context.Context, to io.Writer) error {
			program, err := c.OpenProgram(ctx, p.Hash)
			if err != nil {
				return err
			}
			_, err = io.Copy(to, program)
			return errors.Join(err, program.Close())
		})
	}
	encoded, err := json.Marshal(r)
	s.addValue(registryName, encoded)
	return err
}

// relocate gives the jobs in external storage a new location, and reports whether there are any. It drops the versions whose checkpoints
// the backup lacks.
func (r *Registry) relocate(location string) (found bool) {
	for i := range r.Jobs {
		j := &r.Jobs[i]
		saved := j.Spec().State
		j.Versions = slices.DeleteFunc(j.Versions, func(v registry.Version) bool { return isExternal(v.Spec.State) && v.Spec.State != saved })
	}
	for _, spec := range r.specs() {
		if isExternal(spec.State) {
			spec.State = location
			found = true
		}
	}
	return found
}

// Commands returns those that add the programs, jobs and schedules to a cluster. They may be repeated.
func (r *Registry) Commands() (all []registry.Command) {
	for _, p := range r.Programs {
		all = append(all, &registry.PutArtifact{Hash: p.Hash, Size: p.Size, Name: p.Name})
	}
	for _, j := range r.Jobs {
		all = append(all, &registry.ImportJob{Job: j})
	}
	for _, s := range r.Schedules {
		all = append(all, &registry.ImportSchedule{Schedule: s})
	}
	return all
}
