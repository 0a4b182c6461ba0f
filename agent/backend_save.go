package agent

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/web"
)

// Save takes a savepoint, and returns when it is there. One of a job is made after the other.
func (b *backend) Save(ctx context.Context, name string, r api.SaveRequest) (d api.Done, err error) {
	j, err := b.idle(ctx, name)
	if err != nil {
		return d, err
	}
	d = api.Done{Message: "saved", Location: r.Location}
	if d.Location == "" {
		if j.Spec().State == "" {
			return d, api.Errorf(api.CodeInvalid, "job %q has no checkpoint location, so the savepoint needs an explicit location", name).WithHint("name a directory or URL")
		}
		d.Location = fmt.Sprintf("%s/savepoints/%s-%s", strings.TrimRight(j.Spec().State, "/"), name, time.Now().UTC().Format("20060102-150405.000"))
	}
	w := &registry.SetWish{Job: name, Wish: api.WishRun, Save: true, Where: d.Location}
	if r.Stop {
		w.Wish = api.WishSave
	}
	asked, err := b.decide(ctx, w)
	if err != nil {
		return d, err
	}
	d.Index = asked.Index
	return d, b.saved(ctx, name, asked, &d.Location)
}

// idle finds a job of which no savepoint is being made, or waits until that is so. One that ends
// with a savepoint is none to wait for.
func (b *backend) idle(ctx context.Context, name string) (*registry.Job, error) {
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

// saved waits for what comes of a savepoint that was asked for. Its place is that of who has asked
// first.
func (b *backend) saved(ctx context.Context, name string, asked registry.Result, where *string) error {
	for {
		v := b.view()
		j := v.Job(name)
		if j == nil {
			return web.NoJob(name)
		}
		if j.Save.Request != asked.Request {
			return outcome(j, asked.Index)
		}
		*where = j.Save.Where
		if err := b.Wait(ctx, v.Index()); err != nil {
			return api.Errorf(api.CodeTimeout, "the savepoint at %s has not completed yet", *where).WithHint("weir job events %s reports when it completes", name)
		}
	}
}

// outcome is what was told first of a savepoint since the index.
func outcome(j *registry.Job, since uint64) error {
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
