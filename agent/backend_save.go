package agent

import (
	"context"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/web"
)

// Save takes a savepoint, and returns when it is complete. A job's savepoints are taken one at a time.
func (b *backend) Save(ctx context.Context, name string, r api.SaveRequest) (d api.Done, err error) {
	j, err := b.awaitNoSavepoint(ctx, name)
	if err != nil {
		return d, err
	}
	d.Message = "saved"
	d.Location, err = b.savepointLocation(j.Spec(), r.Location)
	if err != nil {
		return d, err
	}
	w := &registry.SetWish{Job: name, Wish: api.WishRun, Save: true, Where: d.Location}
	if r.Stop {
		w.Wish = api.WishSave
	}
	asked, err := b.commit(ctx, w)
	if err != nil {
		return d, err
	}
	d.Index = asked.Index
	return d, b.awaitSavepoint(ctx, name, asked, &d.Location)
}

// awaitNoSavepoint returns the job once it has no savepoint in progress. It does not wait for a stop with savepoint.
func (b *backend) awaitNoSavepoint(ctx context.Context, name string) (*registry.Job, error) {
	for {
		at := b.Index()
		j, err := b.running(name)
		if err != nil || j.Save.Request == 0 || j.Wish != api.WishRun {
			return j, err
		}
		if err := b.Wait(ctx, at); err != nil {
			return nil, api.Errorf(api.CodeTimeout, "another savepoint of job %q is being written to %s", name, j.Save.Where).WithHint("try again when it has completed")
		}
	}
}

// awaitSavepoint waits for the result of a savepoint request. Of concurrent requests, the first decides the location.
func (b *backend) awaitSavepoint(ctx context.Context, name string, asked registry.Result, where *string) error {
	for {
		v := b.view()
		j := v.Job(name)
		if j == nil {
			return web.NoJob(name)
		}
		if j.Save.Request != asked.Request {
			return savepointOutcome(j, asked.Index)
		}
		*where = j.Save.Where
		if err := b.Wait(ctx, v.Index()); err != nil {
			return api.Errorf(api.CodeTimeout, "the savepoint at %s has not completed yet", *where).WithHint("weir job events %s reports when it completes", name)
		}
	}
}

// savepointOutcome returns the result in the first savepoint event after the index.
func savepointOutcome(j *registry.Job, since uint64) error {
	for _, e := range j.Events {
		if e.Kind != registry.EventSavepoint || e.Index <= since {
			continue
		}
		if why, failed := strings.CutPrefix(e.Text, registry.NoSavepoint); failed {
			return api.Errorf(api.CodeConflict, "the savepoint of job %q failed: %s", j.Name, why)
		}
		return nil
	}
	return api.Errorf(api.CodeConflict, "the savepoint of job %q failed: the job is %s", j.Name, j.Status)
}
