package web

import (
	"context"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/moves"
	"github.com/weirflow/weir/web/token"
)

// MovesBackend is implemented by a [Backend] that moves data between storages.
type MovesBackend interface {
	MoveStorage(ctx context.Context, r moves.Request, dryRun bool) (moves.Move, error)
	StorageMove() moves.Move
}

var moveRoutes = []route{
	{method: "POST", path: "/v1/storage-move", id: "moveStorage", summary: "Start or cancel a move of the databases or of a job's checkpoints to another storage",
		query: []param{{"dry_run", boolean, "only check that the move can begin"}},
		role:  token.Admin, request: moves.Request{}, response: moves.Move{}, handle: (*Server).moveStorage},
	{method: "GET", path: "/v1/storage-move", id: "getStorageMove", summary: "Get the progress of the latest move",
		role: token.Read, response: moves.Move{}, handle: (*Server).storageMove},
}

func (s *Server) storageMove(*call) (any, error) {
	if b, ok := s.backend.(MovesBackend); ok {
		return b.StorageMove(), nil
	}
	return moves.Move{}, nil
}

func (s *Server) moveStorage(c *call) (any, error) {
	b, ok := s.backend.(MovesBackend)
	if !ok {
		return nil, api.Errorf(api.CodeNotFound, "this server does not move data")
	}
	var r moves.Request
	if err := c.body(&r); err != nil {
		return nil, err
	}
	dryRun, err := c.flag("dry_run")
	if err != nil {
		return nil, err
	}
	var allowed []string // The setting restricts only jobs.
	if r.Job != "" {
		if err := checkName("job", r.Job); err != nil {
			return nil, err
		}
		c.about = r.Job
		allowed = s.opts.Locations
	}
	if r.To == "" {
		return nil, api.Errorf(api.CodeInvalid, "the move has no destination").WithHint("name weir://, a bucket or a directory")
	}
	if err := checkLocation("destination", r.To, allowed); err != nil {
		return nil, err
	}
	return b.MoveStorage(c.ctx, r, dryRun)
}
