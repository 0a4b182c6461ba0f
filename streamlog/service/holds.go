package service

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
)

// maxHoldText limits the name of a hold and the description of its holder together, in bytes.
const maxHoldText = 1024

// maxHoldLookups is the number of streams whose leaders are asked at once, so that one which is down does not hide the others.
const maxHoldLookups = 64

func (s *Service) holdsOf(ctx context.Context, st streamlog.Stream) (all []streams.Hold, _ error) {
	holds, err := s.Log.DescribeHolds(ctx, st)
	for _, h := range holds {
		all = append(all, streams.Hold{Stream: st.Name, Name: h.Name, Holder: h.Holder, Starts: h.Starts, Wanted: h.Wanted, WantsAll: h.WantsAll})
	}
	return all, apiError(err)
}

// Hold creates, advances or releases a hold.
func (s *Service) Hold(ctx context.Context, name string, request streams.HoldRequest) (streams.Info, error) {
	st, err := s.find(name, request.ID)
	switch {
	case err != nil:
	case request.Name == "" || len(request.Name)+len(request.Holder) > maxHoldText:
		err = api.Errorf(api.CodeInvalid, "a hold needs a name, which may have %d bytes together with its holder", maxHoldText)
	case request.Release:
		err = s.Log.ReleaseHold(ctx, st, request.Name)
	default:
		err = s.Log.SetHold(ctx, st, streamlog.Hold{Name: request.Name, Holder: request.Holder, Starts: request.Starts})
	}
	if err != nil {
		return streams.Info{}, apiError(err)
	}
	return s.Describe(name)
}

// Holds returns the holds of all streams. It first waits for a while if they still have the version after.
func (s *Service) Holds(ctx context.Context, after string) streams.HoldList {
	waiting, cancel := context.WithTimeout(ctx, streams.MaxWaitMillis*time.Millisecond)
	defer cancel()
	list := streams.HoldList{Items: []streams.Hold{}, Version: s.Log.AwaitHolds(waiting, after)}
	ctx, stop := context.WithTimeout(ctx, partialTimeout)
	defer stop()
	all := s.Log.Streams()
	holds := make([][]streams.Hold, len(all))
	errs := make([]error, len(all))
	var lookups errgroup.Group
	lookups.SetLimit(maxHoldLookups)
	for i, st := range all {
		lookups.Go(func() error {
			holds[i], errs[i] = s.holdsOf(ctx, st)
			return nil
		})
	}
	_ = lookups.Wait() // Each stream has its own outcome.
	for i, st := range all {
		list.Items = append(list.Items, holds[i]...)
		if errs[i] != nil {
			list.Offline = append(list.Offline, st.Name)
		}
	}
	return list
}
