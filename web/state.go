package web

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/frames"
)

// KeyedState answers for the keyed state of one job that runs.
type KeyedState interface {
	// States lists what can be asked for.
	States(context.Context) (api.StateList, error)
	// Get looks up keys.
	Get(context.Context, *api.StateQuery) (api.StateAnswer, error)
	// GetOne looks up one key as people type it: text needs no quotes. part is a map's key or a namespace, "" for all.
	GetOne(ctx context.Context, at, state, key, part string) (api.StateAnswer, error)
	// Page is a page of a scan: at most limit entries from a cursor on, which is "" for the first. Only that one is asked for a range
	// of keys.
	Page(ctx context.Context, state string, keys api.KeyRange, limit int, cursor string) (api.StateAnswer, error)
	// Call answers an encoded api.StateCall of so many keys, which spend is asked for, by an encoded api.StateReply, which is
	// appended to dst.
	Call(ctx context.Context, dst, call []byte, spend func(keys int) error) ([]byte, error)
	// Answer replies to a request of a connection for calls, without waiting: with a 0 and what Call appends, or with a 1 and, as JSON, what told
	// makes of its error.
	Answer(r *frames.Request, spend func(keys int) error, told func(error) any)
}

func (s *Server) keyed(c *call) (KeyedState, error) {
	name, err := c.job()
	if err != nil {
		return nil, err
	}
	return s.backend.KeyedState(name)
}

func (s *Server) states(c *call) (any, error) {
	k, err := s.keyed(c)
	if err != nil {
		return nil, err
	}
	return k.States(c.ctx)
}

func (s *Server) getState(c *call) (any, error) {
	k, err := s.keyed(c)
	if err != nil {
		return nil, err
	}
	if !c.query.Has("key") {
		return nil, invalid("the key parameter is missing").WithHint("add key=, or read all keys with /v1/jobs/JOB/state/scan")
	}
	return k.GetOne(c.ctx, c.query.Get("at"), c.query.Get("state"), c.query.Get("key"), cmp.Or(c.query.Get("map_key"), c.query.Get("namespace")))
}

func (s *Server) getStates(c *call) (any, error) {
	k, err := s.keyed(c)
	if err != nil {
		return nil, err
	}
	if c.r.Header.Get("Content-Type") == api.StateMedia {
		return nil, c.callState(k)
	}
	var q api.StateQuery
	if err := c.body(&q); err != nil {
		return nil, err
	}
	keys, states := 0, []string{}
	for i := range q.Get {
		keys += len(q.Get[i].Keys)
		states = append(states, q.Get[i].State)
	}
	c.detail = "state " + strings.Join(states, " ")
	if err := c.spend(keys); err != nil {
		return nil, err
	}
	return k.Get(c.ctx, &q)
}

// callState passes on what package client says, which is read where the types are known.
func (c *call) callState(k KeyedState) error {
	body, err := io.ReadAll(http.MaxBytesReader(c.w, c.r.Body, c.server.opts.MaxBody))
	if err != nil {
		if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
			return api.Errorf(api.CodeTooLarge, "the body is larger than %d bytes", c.server.opts.MaxBody)
		}
		return invalid("cannot read the request body: %v", err)
	}
	answer, err := k.Call(c.ctx, nil, body, c.spend)
	if err != nil {
		return err
	}
	c.w.Header().Set("Content-Type", api.StateMedia)
	c.w.WriteHeader(http.StatusOK)
	_, _ = c.w.Write(answer) // who has gone needs no answer
	return nil
}

// callsLife is how long a connection for calls is good for: a token that is revoked is of no use after it.
const callsLife = time.Minute

// callStates answers calls over a connection that is kept open.
func (s *Server) callStates(c *call) (any, error) {
	k, err := s.keyed(c)
	if err != nil {
		return nil, err
	}
	err = frames.Upgrade(c.ctx, c.w, c.r, api.StateProtocol, callsLife, func(r *frames.Request) {
		k.Answer(r, c.spend, func(err error) any {
			e, _ := s.errorOf(c, err)
			return api.ErrorBody{Error: *e}
		})
	})
	if err != nil {
		return nil, invalid("this route is only for the Go client: it requires Upgrade: %s, over HTTP/1.1", api.StateProtocol).WithHint("POST /v1/jobs/JOB/state looks up many keys")
	}
	return nil, nil
}

// rangesPerSecond is how many pages of ranges a token may have in a second: each may be a look at very many keys.
const rangesPerSecond = 10

func (s *Server) scanState(c *call) (any, error) {
	k, err := s.keyed(c)
	if err != nil {
		return nil, err
	}
	limit, _, err := c.number("limit")
	if err != nil {
		return nil, err
	}
	keys := api.KeyRange{From: c.query.Get("from"), To: c.query.Get("to")}
	price := int(min(cmp.Or(limit, 100), 10_000))
	if keys != (api.KeyRange{}) {
		price = max(price, int(s.opts.Keys/rangesPerSecond))
	}
	if err := c.spend(price); err != nil {
		return nil, err
	}
	return k.Page(c.ctx, c.query.Get("state"), keys, int(min(limit, 1<<20)), c.query.Get("cursor"))
}

// spend counts keys that are looked up.
func (c *call) spend(keys int) error {
	if !c.server.keys.meter(c.meter(), c.server.opts.Now()).AllowN(c.server.opts.Now(), keys) {
		return api.Errorf(api.CodeTooMany, "too many keys per second").WithHint("wait a second, or raise limits.keys_per_second on the server")
	}
	return nil
}
