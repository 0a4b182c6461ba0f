package client

import (
	"context"
	"net/url"
	"strconv"

	"github.com/weirflow/weir/api/moves"
)

// MoveStorage starts or cancels a move of the databases or of a job's checkpoints, and does not wait for it.
func (c *Client) MoveStorage(ctx context.Context, r moves.Request, dryRun bool) (moves.Move, error) {
	return post[moves.Move](ctx, c, "/v1/storage-move", url.Values{"dry_run": {strconv.FormatBool(dryRun)}}, r)
}

// StorageMove returns the latest move.
func (c *Client) StorageMove(ctx context.Context) (moves.Move, error) {
	return get[moves.Move](ctx, c, "/v1/storage-move", nil)
}
