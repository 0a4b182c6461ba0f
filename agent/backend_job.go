package agent

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs/traces"
	"github.com/weirflow/weir/runtime/artifact"
	"github.com/weirflow/weir/web"
)

// Jobs lists the jobs in the registry.
func (b *backend) Jobs(_ context.Context, p web.Page) (l api.JobList, err error) {
	var all []api.JobInfo
	v := b.view()
	for _, j := range v.Jobs() {
		i := b.info(v, j)
		l.Index = max(l.Index, i.Index)
		all = append(all, i)
	}
	l.Items, l.Next = web.PageOf(all, func(j *api.JobInfo) string { return j.Spec.Name }, p)
	return l, nil
}

func (b *backend) info(v *registry.View, j *registry.Job) api.JobInfo {
	i := info(j)
	r := b.a.leader.latestReport(v, j)
	i.Attempt, i.Epoch = r.Attempt, r.Epoch
	i.Restarts = j.Restarts(r)
	i.Newest, i.Findings = b.a.history.latest(j)
	return i
}

func info(j *registry.Job) api.JobInfo {
	i := api.JobInfo{Spec: *j.Spec(), Status: j.Status, Wish: j.Wish, Reason: j.Reason, Attempt: j.Report.Attempt, Epoch: j.Report.Epoch,
		Slots: cmp.Or(j.Scale.Parallelism, j.Report.Slots, j.Spec().Parallelism), Started: j.Started, Changed: j.Since, Index: j.Index}
	i.Restarts = j.Restarts(j.Report)
	return i
}

// Job returns a job with its executors.
func (b *backend) Job(_ context.Context, name string) (api.JobInfo, error) {
	v := b.view()
	j := v.Job(name)
	if j == nil {
		return api.JobInfo{}, web.NoJob(name)
	}
	i := b.info(v, j)
	i.Autoscale = b.a.scaler.lastDecision(j)
	i.Result = j.Report.Result
	for _, of := range j.Versions {
		i.Versions = append(i.Versions, api.JobVersion{Spec: of.Spec, Ran: of.Ran})
	}
	for _, a := range v.AllocsOf(name) {
		i.Allocs = append(i.Allocs, api.AllocInfo{Alloc: a.Alloc, Status: a.Status, NodeName: nodeName(v, a), Created: a.Since})
		i.Index = max(i.Index, a.Made)
	}
	if !slices.ContainsFunc(i.Allocs, func(a api.AllocInfo) bool { return !a.Status.State.Ended() }) {
		i.Summary = j.Final() // it is complete only when every executor has exited
	}
	return i, nil
}

// nodeName returns the display name of an executor's agent.
func nodeName(v *registry.View, a *registry.Alloc) string {
	if n := v.Node(a.Alloc.Node); n != nil {
		return n.Info.Name
	}
	return string(a.Alloc.Node)
}

// liveExecutors returns the running executors of a job, with the coordinator first.
func liveExecutors(v *registry.View, name string) (all []*registry.Alloc, err error) {
	j := v.Job(name)
	if j == nil {
		return nil, web.NoJob(name)
	}
	for _, a := range v.AllocsOf(name) {
		switch {
		case a.Status.State != api.AllocRunning:
		case a.Alloc.Coordinator && a.Alloc.Term == j.Term:
			all = append([]*registry.Alloc{a}, all...)
		default:
			all = append(all, a)
		}
	}
	if len(all) == 0 || !all[0].Alloc.Coordinator {
		return nil, api.Errorf(api.CodeUnavailable, "job %q has no running executors: it is %s", name, j.Status)
	}
	return all, nil
}

// Graph asks the job's coordinator, or returns the stored graph of an ended job.
func (b *backend) Graph(ctx context.Context, name string) (g api.JobGraph, err error) {
	if _, s, err := b.final(ctx, name); err != nil {
		return g, err
	} else if s != nil {
		return *s.Graph, nil
	}
	v := b.view()
	all, err := liveExecutors(v, name)
	if err != nil {
		return g, err
	}
	text, err := b.a.askAt(ctx, v, all[0], "graph", 0)
	if err == nil {
		err = json.Unmarshal([]byte(text), &g)
	}
	g.Job = name
	return g, unreachable(err)
}

// maxParallelAsks bounds the concurrent requests to the executors of one job.
const maxParallelAsks = 16

// Stats merges the metrics of all of the job's executors. It fails as soon as one does not respond.
func (b *backend) Stats(ctx context.Context, name string) (api.JobStats, error) {
	if j, s, err := b.final(ctx, name); err != nil {
		return api.JobStats{}, err
	} else if s != nil {
		return finalStats(j, s), nil
	}
	v := b.view()
	all, err := liveExecutors(v, name)
	if err != nil {
		return api.JobStats{}, err
	}
	parts := make([]api.JobStats, len(all))
	g, asking := errgroup.WithContext(ctx)
	g.SetLimit(maxParallelAsks)
	for i, a := range all {
		g.Go(func() error {
			if asking.Err() != nil {
				return context.Cause(asking)
			}
			text, err := b.a.askAt(asking, v, a, api.AskStats, 0)
			if err != nil {
				return err
			}
			return json.Unmarshal([]byte(text), &parts[i])
		})
	}
	if err := g.Wait(); err != nil {
		return api.JobStats{}, unreachable(err)
	}
	s := api.MergeStats(parts)
	r := b.a.leader.latestReport(v, v.Job(name))
	s.Job = name
	s.Time = time.Now().UnixMicro()
	s.Attempt = r.Attempt
	s.Epoch = r.Epoch
	return s, nil
}

// Profile asks an executor for a profile, and streams it from the executor's agent.
func (b *backend) Profile(ctx context.Context, name string, q web.ProfileQuery) (io.ReadCloser, error) {
	v := b.view()
	all, err := liveExecutors(v, name)
	if err != nil {
		return nil, err
	}
	of := all[0]
	if q.Alloc != "" {
		i := slices.IndexFunc(all, func(a *registry.Alloc) bool { return a.Alloc.ID == q.Alloc })
		if i < 0 {
			return nil, api.Errorf(api.CodeNotFound, "job %q has no running executor %q", name, q.Alloc).WithHint("weir job status %s lists them", name)
		}
		of = all[i]
	}
	r, err := b.a.openAt(ctx, v, of, &rpc.Read{Ask: api.AskProfile(q.Kind, q.Over), Of: of.Alloc.ID})
	if err != nil {
		return nil, unreachable(err)
	}
	// The agent's error, if any, surfaces at the first read.
	first := make([]byte, 1)
	switch _, err := io.ReadFull(r, first); {
	case errors.Is(err, io.EOF):
		return r, nil
	case err != nil:
		return nil, unreachable(errors.Join(err, r.Close()))
	}
	return &peekedReader{io.MultiReader(bytes.NewReader(first), r), r}, nil
}

// peekedReader is a stream whose first bytes were read and pushed back.
type peekedReader struct {
	io.Reader
	io.Closer
}

// unreachable converts the error of a request to an agent or executor to an API error.
func unreachable(err error) error {
	if err == nil {
		return nil
	}
	return api.Errorf(api.CodeUnavailable, "%v", err)
}

// traceVersion records a span for a job version, if its submission was committed.
func (b *backend) traceVersion(what string, s *api.JobSpec, r registry.Result, err error) {
	if err == nil {
		set := *s
		set.Version = r.Version
		b.a.traces.Asked(what, versionOf(&set), time.UnixMicro(s.Submitted), s.By, s.Parallelism)
	}
}

// versionOf returns the identity of a job version's trace.
func versionOf(s *api.JobSpec) traces.Version {
	return traces.Version{Job: s.Name, Number: s.Version, Submitted: s.Submitted}
}

// running finds a job that has not ended.
func (b *backend) running(name string) (*registry.Job, error) {
	j := b.view().Job(name)
	switch {
	case j == nil:
		return nil, web.NoJob(name)
	case j.Status.Ended():
		return nil, api.Errorf(api.CodeConflict, "job %q has ended: it is %s", name, j.Status).WithHint("submit it again")
	}
	return j, nil
}

func (b *backend) setWish(ctx context.Context, w *registry.SetWish, message string) (api.Done, error) {
	if _, err := b.running(w.Job); err != nil {
		return api.Done{}, err
	}
	r, err := b.commit(ctx, w)
	return api.Done{Message: message, Index: r.Index}, err
}

// Stop ends the job's sources, and lets the job drain.
func (b *backend) Stop(ctx context.Context, name string) (api.Done, error) {
	return b.setWish(ctx, &registry.SetWish{Job: name, Wish: api.WishStop}, "stopping: the sources end, and the records already read are processed")
}

// Cancel ends the job immediately.
func (b *backend) Cancel(ctx context.Context, name string) (api.Done, error) {
	return b.setWish(ctx, &registry.SetWish{Job: name, Wish: api.WishCancel}, "cancelling")
}

// restorePoint describes where a job resumes after a restart.
func restorePoint(s *api.JobSpec) string {
	if s.State == "" {
		return "from the beginning, because it has no checkpoint location"
	}
	return "from its latest checkpoint"
}

// Rescale changes the job's parallelism.
func (b *backend) Rescale(ctx context.Context, name string, r api.RescaleRequest) (api.Done, error) {
	j, err := b.running(name)
	switch {
	case err != nil:
		return api.Done{}, err
	case r.Parallelism < 1 || r.Parallelism > flow.MaxMaxParallelism:
		return api.Done{}, api.Errorf(api.CodeInvalid, "parallelism %d must be from 1 to %d", r.Parallelism, flow.MaxMaxParallelism)
	}
	if s := j.Spec().Autoscale; s != nil && (r.Parallelism < s.Min || r.Parallelism > s.Max) {
		return api.Done{}, api.Errorf(api.CodeConflict, "parallelism %d is outside the job's autoscaling range of %d to %d", r.Parallelism, s.Min, s.Max).
			WithHint("submit the job with other bounds, or without --autoscale")
	}
	if err := b.checkMaxParallelism(ctx, name, r.Parallelism); err != nil {
		return api.Done{}, err
	}
	was := cmp.Or(j.Scale.Parallelism, j.Spec().Parallelism)
	message := fmt.Sprintf("from %d to %d slots, %s", was, r.Parallelism, restorePoint(j.Spec()))
	if r.DryRun {
		return api.Done{Message: "would rescale " + message, Index: b.Index()}, nil
	}
	began := time.Now()
	set := &registry.SetScale{Job: name, Scale: j.Scale, Reason: requestedBy(ctx)}
	set.Scale.Parallelism = r.Parallelism
	done, err := b.commit(ctx, set)
	if err == nil {
		b.a.traces.Rescaled(versionOf(j.Spec()), began, web.Caller(ctx), r.Parallelism)
	}
	return api.Done{Message: "goes " + message, Index: done.Index}, err
}

// checkMaxParallelism rejects a parallelism above a running job's number of key groups, at which its program would exit
// immediately and fail the job.
func (b *backend) checkMaxParallelism(ctx context.Context, name string, parallelism int) error {
	if _, err := liveExecutors(b.view(), name); err != nil {
		return nil // only a running executor knows the number of key groups
	}
	g, err := b.Graph(ctx, name)
	if err != nil {
		return err
	}
	if g.MaxParallelism > 0 && parallelism > g.MaxParallelism {
		return api.Errorf(api.CodeConflict, "parallelism %d exceeds the maximum parallelism of job %q, which has %d key groups", parallelism, name, g.MaxParallelism).
			WithHint("the program's --max-parallelism flag sets the number of key groups, and only before the job has state")
	}
	return nil
}

// addScaleEvent records an event about a job's parallelism.
func (b *backend) addScaleEvent(ctx context.Context, name, text string) error {
	_, err := b.commit(ctx, &registry.AddEvent{Job: name, Kind: registry.EventScale, Text: text})
	return err
}

// Checkpoints lists the checkpoints in the job's storage.
func (b *backend) Checkpoints(ctx context.Context, name string, p web.Page) (l api.CheckpointList, err error) {
	j := b.view().Job(name)
	switch {
	case j == nil:
		return l, web.NoJob(name)
	case j.Spec().State == "":
		l.Items = []api.CheckpointInfo{}
		return l, nil
	}
	st, err := b.a.openStorage(ctx, j.Spec().State)
	if err != nil {
		return l, unreachable(err)
	}
	defer st.Close()
	ms, err := store.OpenJob(st, flow.JobID(name), store.JobOptions{}).List(ctx)
	if err != nil {
		return l, unreachable(err)
	}
	var all []api.CheckpointInfo
	for _, m := range ms {
		all = append(all, checkpointInfo(m))
	}
	l.Items, l.Next = web.PageOf(all, epochKey, p)
	return l, nil
}

func epochKey(c *api.CheckpointInfo) string { return fmt.Sprintf("%020d", c.Epoch) }

func checkpointInfo(m *checkpoint.Manifest) api.CheckpointInfo {
	i := api.CheckpointInfo{Job: m.Job, Epoch: m.Epoch, Kind: flow.BarrierKind(m.Kind).String(), Attempt: m.Attempt, Created: m.Created, Tasks: len(m.Tasks)}
	i.Files, i.Bytes, i.AddedBytes = m.Size()
	i.Parts = &api.CheckpointParts{Chains: []api.CheckpointChain{}}
	for k := range m.Tasks {
		t, all := &m.Tasks[k], &i.Parts.Chains
		at := slices.IndexFunc(*all, func(c api.CheckpointChain) bool { return c.Chain == t.Chain })
		if at < 0 {
			at = len(*all)
			*all = append(*all, api.CheckpointChain{Chain: t.Chain})
		}
		c := &(*all)[at]
		c.Bytes += t.StoredBytes()
		c.AddedBytes += t.Bytes
		c.Took, c.Pause = max(c.Took, t.Took), max(c.Pause, t.Pause)
	}
	i.Parts.Books = recordCounts(m)
	return i
}

// recordCounts sums a checkpoint's record counts by operator. It omits the counts of exchanges, which are redundant.
func recordCounts(m *checkpoint.Manifest) (all []api.CheckpointBook) {
	for _, e := range m.Totals {
		at := slices.IndexFunc(all, func(b api.CheckpointBook) bool { return b.Operator == e.Operator })
		if at < 0 {
			at = len(all)
			all = append(all, api.CheckpointBook{Operator: e.Operator})
		}
		b := &all[at]
		switch e.Account {
		case checkpoint.AccountRead:
			b.Read += e.Records
		case checkpoint.AccountIn:
			b.In += e.Records
		case checkpoint.AccountOut:
			b.Out += e.Records
		case checkpoint.AccountPrepared:
			b.Prepared += e.Records
		case checkpoint.AccountCommitted:
			b.Committed += e.Records
		}
	}
	return all
}

// Savepoints lists the savepoints that the registry has recorded.
func (b *backend) Savepoints(_ context.Context, name string, p web.Page) (l api.CheckpointList, err error) {
	j := b.view().Job(name)
	if j == nil {
		return l, web.NoJob(name)
	}
	var all []api.CheckpointInfo
	for _, s := range j.Savepoints {
		all = append(all, api.CheckpointInfo{Job: name, Epoch: s.Epoch, Kind: "savepoint", Attempt: s.Attempt, Created: s.Time, Location: s.Where})
	}
	made := func(c *api.CheckpointInfo) string { return fmt.Sprintf("%020d %020d", c.Created, c.Epoch) } // epoch numbers can restart
	slices.SortFunc(all, func(x, y api.CheckpointInfo) int { return strings.Compare(made(&x), made(&y)) })
	l.Items, l.Next = web.PageOf(all, made, p)
	return l, nil
}

// Artifact looks up an uploaded program.
func (b *backend) Artifact(_ context.Context, hash string) (api.ArtifactInfo, error) {
	h, err := artifact.ParseHash(hash)
	if err != nil {
		return api.ArtifactInfo{}, api.Errorf(api.CodeInvalid, "%v", err)
	}
	if a := b.view().Artifact(hash); a != nil && b.a.artifacts.Has(h) {
		return api.ArtifactInfo{Hash: hash, Size: a.Size}, nil
	}
	return api.ArtifactInfo{}, api.Errorf(api.CodeNotFound, "there is no program %s", hash)
}

// PutArtifact stores a program and replicates it. Live servers have it when the call returns, unless they are slow.
func (b *backend) PutArtifact(ctx context.Context, hash string, size int64, r io.Reader) (i api.ArtifactInfo, err error) {
	h, err := artifact.ParseHash(hash)
	if err != nil {
		return i, api.Errorf(api.CodeInvalid, "%v", err)
	}
	got, n, err := b.a.artifacts.Put(ctx, r, size)
	switch {
	case errors.Is(err, artifact.ErrNoRoom), errors.Is(err, artifact.ErrTooLarge):
		return i, api.Errorf(api.CodeTooLarge, "%v", err)
	case err != nil:
		return i, err
	case got != h || n != size:
		return i, errors.Join(api.Errorf(api.CodeInvalid, "the uploaded program has hash %s and %d bytes; expected %s and %d", got, n, hash, size), b.a.artifacts.Delete(got))
	}
	if _, err = b.commit(ctx, &registry.PutArtifact{Hash: hash, Size: size}); err == nil {
		b.a.replicateProgram(ctx, h)
	}
	return api.ArtifactInfo{Hash: hash, Size: size}, err
}
