package stream

import (
	"cmp"
	"context"
	"fmt"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/afterrestore"
)

// Recover implements [operator.Recoverer]. After the restore of a backup, it looks for the job's markers in all streams, because the
// original job may have added some.
func (c *streamsCommitter) Recover(ctx context.Context, restored flow.Epoch) (ahead error) {
	s := c.sender
	var page client.Page
	for more := afterrestore.Pending(ctx); more; more = page.Cursor != "" {
		var list streams.List
		err := s.retry(ctx, s.job.Log, requestTimeout, func(ctx context.Context, server *client.Client) (err error) {
			list, err = server.Streams(ctx, page)
			return err
		})
		for i := 0; i < len(list.Items) && err == nil; i++ {
			var marked flow.Epoch
			marked, err = c.reclaim(ctx, list.Items[i].Name)
			ahead = cmp.Or(ahead, afterrestore.Check(ctx, fmt.Sprintf("stream %q", list.Items[i].Name), marked, restored))
		}
		if err != nil {
			return err
		}
		page.Cursor = list.Next
	}
	return ahead
}

// reclaim returns the checkpoint in the job's marker. It lowers a later attempt of the original job, which would make the restored job
// skip its own commits once the user has let it continue.
func (c *streamsCommitter) reclaim(ctx context.Context, stream string) (marked flow.Epoch, _ error) {
	s := c.sender
	err := s.retry(ctx, s.job.Log, requestTimeout, func(ctx context.Context, server *client.Client) error {
		w, err := s.readMarker(ctx, server, stream, "", claim.Origin{Job: string(s.job.Job), Operator: string(s.job.Operator)})
		marked = flow.Epoch(w.Expected.Checkpoint)
		if hasCode(err, api.CodeNotFound) {
			return nil
		} else if err != nil || w.Expected.Attempt < uint64(s.job.Attempt) {
			return err
		}
		w.Next = w.Expected
		w.Next.Attempt = uint64(s.job.Attempt) - 1
		return s.send(ctx, server, []streams.Write{w}, nil)
	})
	return marked, err
}
