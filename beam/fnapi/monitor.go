package fnapi

import (
	"fmt"
	"slices"
	"strings"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"
)

// maxShortIDs limits the number of metric short ids per worker.
const maxShortIDs = 100_000

// resolveShortIDs requests the metadata of unknown metric short ids, and then calls f, with an error if the worker is
// lost. Short ids are specific to a worker. An id that the worker cannot resolve is not requested again, and its metric
// is dropped.
func (w *Worker) resolveShortIDs(data map[string][]byte, f func(error)) {
	var unknown []string
	w.mu.Lock()
	for id := range data {
		if _, known := w.mu.shortIDs[id]; !known {
			unknown = append(unknown, id)
		}
	}
	tooMany := len(w.mu.shortIDs)+len(unknown) > maxShortIDs
	w.mu.Unlock()
	if len(unknown) == 0 {
		f(nil)
		return
	}
	if tooMany {
		err := fmt.Errorf("the worker reports more than %d metrics", maxShortIDs)
		w.Fail(err)
		f(err)
		return
	}
	slices.Sort(unknown)
	r := &fnpb.InstructionRequest{Request: &fnpb.InstructionRequest_MonitoringInfos{
		MonitoringInfos: &fnpb.MonitoringInfosMetadataRequest{MonitoringInfoId: unknown}}}
	w.call(r, func(r *fnpb.InstructionResponse, err error) {
		if err == nil && r.GetError() == "" && r.GetMonitoringInfos() == nil {
			err = w.wrongResponse(r, "a request for metric names")
		}
		if err != nil {
			f(err)
			return
		}
		infos := r.GetMonitoringInfos().GetMonitoringInfo()
		w.mu.Lock()
		for _, id := range unknown {
			w.mu.shortIDs[id] = infos[id]
		}
		w.mu.Unlock()
		f(nil)
	})
}

// metrics combines full MonitoringInfos with those reported by short id. It removes duplicates: the Go SDK reports both
// forms if the runner's capabilities were not provisioned.
func (w *Worker) metrics(infos []*pipepb.MonitoringInfo, data map[string][]byte) []*pipepb.MonitoringInfo {
	all := make([]*pipepb.MonitoringInfo, 0, len(infos)+len(data))
	w.mu.Lock()
	for id, payload := range data {
		if name := w.mu.shortIDs[id]; name.GetUrn() != "" {
			all = append(all, &pipepb.MonitoringInfo{Urn: name.GetUrn(), Type: name.GetType(), Labels: name.GetLabels(), StartTime: name.GetStartTime(), Payload: payload})
		}
	}
	w.mu.Unlock()
	if len(infos) > 0 && len(all) > 0 {
		seen := make(map[string]bool, len(all))
		for _, m := range all {
			seen[identity(m)] = true
		}
		infos = slices.DeleteFunc(slices.Clone(infos), func(m *pipepb.MonitoringInfo) bool { return seen[identity(m)] })
	}
	all = append(all, infos...)
	slices.SortFunc(all, func(a, b *pipepb.MonitoringInfo) int { return strings.Compare(identity(a), identity(b)) })
	return all
}

// identity returns a key for a metric, without its value.
func identity(m *pipepb.MonitoringInfo) string {
	b, _ := proto.MarshalOptions{Deterministic: true}.Marshal(&pipepb.MonitoringInfo{Urn: m.GetUrn(), Type: m.GetType(), Labels: m.GetLabels()})
	return string(b)
}
