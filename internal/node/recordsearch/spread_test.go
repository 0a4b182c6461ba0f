package recordsearch

import (
	"errors"
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/inspect"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
	"github.com/weirflow/weir/streamlog/service"
)

func TestSearchDoesNotSkipAnOfflinePartition(t *testing.T) {
	c := streamtest.StartCluster(t, 3, streamtest.Direct)
	s := &service.Service{Log: c.Log()}
	_, err := s.Create(t.Context(), "s", streams.Spec{Partitions: 3})
	if err == nil {
		_, err = s.Produce(t.Context(), "s", streams.Produce{Records: []streams.Record{{Partition: new(int32(1)), Value: new("a")}}})
	}
	if err != nil {
		t.Fatal(err)
	}
	c.Stop(2)
	ranges := []inspect.Range{{Partition: 1, End: 10}, {Partition: 2, End: 10}}
	found, err := Run(t.Context(), s, c.Registry(), "s", inspect.Search{Ranges: ranges[:1], Limit: 10})
	if err != nil || len(found.Matches) != 1 {
		t.Errorf("the partition of another broker has %+v, %v", found, err)
	}
	_, err = Run(t.Context(), s, c.Registry(), "s", inspect.Search{Ranges: ranges, Limit: 10})
	if e, ok := errors.AsType[*api.Error](err); !ok || e.Code != api.CodeUnavailable {
		t.Errorf("got %v, want that the partition is unavailable", err)
	}
}
