package web

import (
	"context"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
)

// HeldStreams is implemented by [Streams] that keep records for the sources of the SQL server.
type HeldStreams interface {
	Hold(ctx context.Context, name string, r streams.HoldRequest) (streams.Info, error)
	Holds(ctx context.Context, after string) streams.HoldList
}

func errNoHolds() error {
	return api.Errorf(api.CodeNotFound, "the streams of this server have no holds")
}

func holdStream(s Streams, ctx context.Context, name string, r streams.HoldRequest) (streams.Info, error) {
	if held, ok := s.(HeldStreams); ok {
		return held.Hold(ctx, name, r)
	}
	return streams.Info{}, errNoHolds()
}

func listHolds(s Streams, c *call) (any, error) {
	if held, ok := s.(HeldStreams); ok {
		return held.Holds(c.ctx, c.query.Get("after")), nil
	}
	return nil, errNoHolds()
}
