package service

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/kafka"
)

// members is a coordinator with the single group g.
type members struct {
	Coordinator
	list []kmsg.DescribeGroupsResponseGroupMember
}

func (members) Groups() []string { return []string{"g"} }

func (m members) DescribeGroup(string) kmsg.DescribeGroupsResponseGroup {
	return kmsg.DescribeGroupsResponseGroup{ProtocolType: "consumer", Members: m.list}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func codeOf[T any](_ T, err error) api.ErrorCode {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e.Code
	}
	return ""
}

// newService has the stream s, with three partitions and a limit of 1,000 bytes for a batch.
func newService(t *testing.T) *Service {
	log := must(streamlog.Open(streamlog.Options{Dir: "/streams", FS: vfs.NewMem()}))
	t.Cleanup(func() { must(0, log.Close()) })
	s := &Service{Log: log, Coordinator: members{Coordinator: must(kafka.NewServer(log, kafka.Options{Advertise: "127.0.0.1:1"}))}, Partitions: 3}
	must(s.Create(t.Context(), "s", streams.Spec{Config: map[string]string{"max.message.bytes": "1000"}}))
	return s
}

func recordsIn(partitions ...int32) (r streams.Produce) {
	for _, p := range partitions {
		r.Records = append(r.Records, streams.Record{Partition: &p, Value: new(strings.Repeat("v", 400))})
	}
	return r
}

func at(partition int32, offset int64) streams.Position {
	return streams.Position{Partition: partition, Offset: offset}
}

func TestProduceIsAtomic(t *testing.T) {
	s := newService(t)
	for want, bad := range map[api.ErrorCode]streams.Record{
		api.CodeTooLarge: {Value: new(strings.Repeat("v", 1000))},
		api.CodeNotFound: {Partition: new(int32(3))},
		api.CodeInvalid:  {Key: new("k"), KeyBase64: []byte("k")},
	} {
		if got := codeOf(s.Produce(t.Context(), "s", streams.Produce{Records: append(recordsIn(0, 1, 2).Records, bad)})); got != want {
			t.Errorf("got the error %q, want %q", got, want)
		}
	}
	must(s.Produce(t.Context(), "s", recordsIn(1)))
	got := must(s.Produce(t.Context(), "s", recordsIn(1, 0, 1, 1, 2))).Items
	if !slices.Equal(got, []streams.Position{at(1, 1), at(0, 0), at(1, 2), at(1, 3), at(2, 0)}) {
		t.Errorf("the records are at %v", got)
	}
}

func TestFetchRotatesPartitions(t *testing.T) {
	s := newService(t)
	must(s.Produce(t.Context(), "s", recordsIn(0, 0, 0, 0, 1, 2, 2, 2)))
	request := streams.Fetch{From: []streams.Position{at(0, 0), at(1, 0), at(2, 0)}, Limit: 3}
	var got []streams.Position
	for range 4 {
		fetched := must(s.Fetch("s", request))
		for _, r := range fetched.Records {
			got = append(got, at(*r.Partition, *r.Offset))
		}
		request.From = fetched.Next
	}
	if !slices.Equal(got, []streams.Position{at(0, 0), at(0, 1), at(0, 2), at(1, 0), at(2, 0), at(2, 1), at(0, 3), at(2, 2)}) {
		t.Errorf("the order is %v", got)
	}
}

func TestFetchNeverSkips(t *testing.T) {
	s, ctx := newService(t), t.Context()
	id := must(s.Produce(ctx, "s", recordsIn(0, 1, 1))).ID
	must(s.Truncate(ctx, "s", streams.Positions{Items: []streams.Position{at(1, 1)}}))
	first := must(s.Fetch("s", streams.Fetch{From: []streams.Position{at(0, 0), at(1, 0)}, Limit: 9}))
	if got := codeOf(s.Fetch("s", streams.Fetch{From: first.Next, Limit: 9})); len(first.Records) != 1 || got != api.CodeConflict {
		t.Errorf("with deleted records: %d records, then the error %q", len(first.Records), got)
	}
	must(s.Delete(ctx, "s", id))
	must(s.Create(ctx, "s", streams.Spec{}))
	must(s.Produce(ctx, "s", recordsIn(0, 0)))
	for i, got := range []api.ErrorCode{
		codeOf(s.Fetch("s", streams.Fetch{ID: id, From: []streams.Position{at(0, 1)}, Limit: 9})),
		codeOf(s.Produce(ctx, "s", streams.Produce{ID: id})), codeOf(s.Delete(ctx, "s", id)),
	} {
		if got != api.CodeConflict {
			t.Errorf("request %d for the earlier stream: error %q", i, got)
		}
	}
}

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, started := newService(t), time.Now()
		time.AfterFunc(3*time.Second, func() { must(s.Produce(t.Context(), "s", recordsIn(1))) })
		for _, want := range []time.Duration{2 * time.Second, 3 * time.Second, 3 * time.Second} {
			must(0, s.Await(t.Context(), "s", streams.Fetch{From: []streams.Position{at(0, 0), at(1, 0)}, WaitMillis: 2000}))
			if time.Since(started) != want {
				t.Errorf("returned after %s, want %s", time.Since(started), want)
			}
		}
		synctest.Wait()
	})
}

func TestActiveGroup(t *testing.T) {
	s, ctx, to := newService(t), t.Context(), streams.Positions{Items: []streams.Position{at(0, 1)}}
	must(s.Produce(ctx, "s", recordsIn(0, 0, 0, 1)))
	must(s.ResetGroup(ctx, "g", "s", to))
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "s", Partitions: []int32{1}}}}
	s.Coordinator = members{s.Coordinator, []kmsg.DescribeGroupsResponseGroupMember{{ClientID: "app", ClientHost: "/host", MemberAssignment: assignment.AppendTo(nil)}}}
	if codeOf(s.ResetGroup(ctx, "g", "s", to)) != api.CodeConflict || codeOf(s.DeleteGroup(ctx, "g")) != api.CodeConflict {
		t.Error("the offsets of an active group can be changed")
	}
	want := []streams.GroupPartition{{Stream: "s", Committed: 1, End: 3, Lag: 2}, {Stream: "s", Partition: 1, Committed: -1, End: 1, Client: "app/host"}}
	if g := must(s.Group("g")); !slices.Equal(g.Partitions, want) || g.Lag != 2 || g.Members != 1 {
		t.Errorf("the group is %+v", g)
	}
}

func TestListPages(t *testing.T) {
	s := newService(t)
	must(s.Create(t.Context(), "a", streams.Spec{}))
	first := s.List("", 1)
	if second := s.List(first.Next, 1); first.Items[0].Name != "a" || second.Items[0].Name != "s" || second.Next != "" {
		t.Errorf("the pages are %+v and %+v", first, second)
	}
}
