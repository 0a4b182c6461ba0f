package service

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
)

// maxHoldText limits the name of a hold and the description of its holder together, in bytes.
const maxHoldText = 1024

func (s *Service) holdsOf(st streamlog.Stream) (all []streams.Hold) {
	for _, h := range s.Log.Holds(st) {
		all = append(all, streams.Hold{Stream: st.Name, Name: h.Name, Holder: h.Holder, Starts: h.Starts, Wanted: h.Wanted, WantsAll: h.WantsAll})
	}
	return all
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
	return s.changed(name, err)
}

// Holds returns the holds of all streams. It first waits for a while if they still have the version after.
func (s *Service) Holds(ctx context.Context, after string) streams.HoldList {
	ctx, cancel := context.WithTimeout(ctx, streams.MaxWaitMillis*time.Millisecond)
	defer cancel()
	list := streams.HoldList{Items: []streams.Hold{}, Version: s.Log.AwaitHolds(ctx, after)}
	all := s.Log.Catalog().ByName
	for _, name := range slices.Sorted(maps.Keys(all)) {
		list.Items = append(list.Items, s.holdsOf(all[name])...)
	}
	return list
}
