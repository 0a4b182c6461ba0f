package agent

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/web"
)

// checkJobs returns an error unless a job could use weir:// on every agent.
func (s *clusterStorage) checkJobs() error {
	if s.agent.streams == nil {
		return api.Errorf(api.CodeConflict, "%v", errNoStreamStorage)
	}
	for _, m := range s.agent.members() {
		if m.Streams.Format < streamlog.BlobFormat && (m.Status == gossip.Alive || s.agent.isRaftServer(m.Node.ID)) {
			return api.Errorf(api.CodeConflict, "weir:// is not available yet, because the agent %s runs an earlier release", m.Node.Name).
				WithHint("finish the upgrade, or name a directory or bucket")
		}
	}
	return nil
}

func (a *Agent) isRaftServer(id api.NodeID) bool {
	for _, server := range a.raft.Servers() {
		if server.ID == string(id) {
			return true
		}
	}
	return false
}

// DefaultState returns the checkpoint location of new jobs that name none, or "".
func (s *clusterStorage) DefaultState() string {
	c := &s.agent.o.Config
	if c.Streams.Storage != config.StorageReplicated || !web.AllowsLocation(weirstore.Root, c.Locations) || s.checkJobs() != nil {
		return ""
	}
	return weirstore.Root
}

// resolveState sets the checkpoint location of a submitted job, and returns a note if that is a default.
func (b *backend) resolveState(ctx context.Context, v *registry.View, spec *api.JobSpec) (notes []string, err error) {
	switch spec.State {
	case weirstore.None:
		spec.State = ""
	case "":
		spec.State, err = b.defaultState(ctx, v, spec)
		if spec.State != "" {
			notes = []string{"stores its checkpoints in the cluster, at " + spec.State}
		}
	}
	if _, isSQL := spec.SQL(); isSQL && spec.State == "" {
		spec.Fresh = false // There is nothing to discard.
	}
	switch {
	case err != nil:
		return nil, err
	case spec.From != "" && spec.State == "":
		return nil, web.NoStateForSavepoint(spec.Name)
	}
	return notes, b.a.storage.checkLocations(spec)
}

// checkLocations rejects the locations at weir:// that a job's executors could not use.
func (s *clusterStorage) checkLocations(spec *api.JobSpec) error {
	switch {
	case weirstore.Is(spec.State) && spec.State != weirstore.Root:
		return api.Errorf(api.CodeInvalid, "state %q: the cluster chooses the path of a job's checkpoints", spec.State).
			WithHint("use %s without a path", weirstore.Root)
	case weirstore.Is(spec.From) && weirstore.SavepointJob(spec.From) == "":
		return api.Errorf(api.CodeInvalid, "from %q is not of the form %s/JOB/NAME", spec.From, weirstore.Savepoints).
			WithHint("weir savepoint list %s lists the savepoints", weirstore.Savepoints)
	case weirstore.Is(spec.State) || weirstore.Is(spec.From):
		return s.checkJobs()
	}
	return nil
}

// defaultState never changes the location of an existing job or schedule to weir://, or away from it.
func (b *backend) defaultState(ctx context.Context, v *registry.View, spec *api.JobSpec) (string, error) {
	var existing *api.JobSpec
	if j := v.Job(spec.Name); j != nil {
		existing = j.Spec()
	} else if s := v.Schedule(spec.Name); s != nil {
		existing = &s.Spec.Job
	}
	location := b.a.storage.DefaultState()
	switch _, isSQL := spec.SQL(); {
	case existing != nil && weirstore.Is(existing.State):
		return existing.State, nil
	case existing != nil || location == "":
		return "", nil
	case isSQL:
		return location, nil
	case spec.Unchecked || v.Artifact(spec.Artifact) == nil:
		return "", nil
	}
	// The program may name a location in its arguments or its code, or be too old for weir://. Only it can tell.
	probe := *spec
	probe.Version = 1
	probe.By = web.Caller(ctx)
	probe.From = ""
	t, err := b.validateOnAnyAgent(ctx, v, &probe)
	switch {
	case err != nil:
		return "", api.Errorf(api.CodeUnavailable, "cannot determine whether job %q needs a checkpoint location: %v", spec.Name, err).
			WithHint("submit it with --state %s or --state %s", location, weirstore.None)
	case t.Refused != "":
		_, err = validationNotes(ctx, &probe, nil, t, nil)
		return "", err
	case t.NeedsStorage:
		return location, nil
	}
	return "", nil
}

// savepointLocation returns the location of a job's next savepoint. requested may be empty.
func (b *backend) savepointLocation(spec *api.JobSpec, requested string) (string, error) {
	stamp := time.Now().UTC().Format("20060102-150405.000")
	own := weirstore.Savepoints + "/" + spec.Name + "/"
	switch {
	case requested == weirstore.Root, requested == "" && weirstore.Is(spec.State):
		return own + stamp, b.a.storage.checkJobs()
	case weirstore.Is(requested) && weirstore.SavepointJob(requested) != spec.Name:
		return "", api.Errorf(api.CodeInvalid, "job %q cannot write to %s", spec.Name, requested).WithHint("name a location below %s", own)
	case weirstore.Is(requested):
		return requested, b.a.storage.checkJobs()
	case requested != "":
		return requested, nil
	case spec.State == "":
		return "", api.Errorf(api.CodeInvalid, "job %q has no checkpoint location, so the savepoint needs an explicit location", spec.Name).
			WithHint("name a directory or URL")
	}
	return fmt.Sprintf("%s/savepoints/%s-%s", strings.TrimRight(spec.State, "/"), spec.Name, stamp), nil
}

// removeCheckpoints deletes the checkpoints of a job. Its savepoints remain.
func (a *Agent) removeCheckpoints(ctx context.Context, spec *api.JobSpec) error {
	st, err := a.openStorage(ctx, spec.State)
	if err != nil {
		return err
	}
	job := store.OpenJob(st, flow.JobID(spec.Name), store.JobOptions{Log: a.log})
	return errors.Join(job.Remove(ctx), job.Close(), st.Close())
}
