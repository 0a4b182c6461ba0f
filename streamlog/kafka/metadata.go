package kafka

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

func (r *request) metadata(req *kmsg.MetadataRequest) kmsg.Response {
	l := r.newLayout()
	resp := kmsg.NewPtrMetadataResponse()
	resp.Brokers = l.live
	resp.ClusterID = &r.clusterID
	resp.ControllerID = r.controller(l.live)
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
		for _, st := range r.log.Streams() {
			resp.Topics = append(resp.Topics, l.topicMetadata(st, nil))
		}
	}
	named := seen{}
	for _, t := range req.Topics {
		st, err := r.findTopic(t.Topic, t.TopicID)
		if err != nil {
			err = cmp.Or(r.uncreated[st.Name], err)
		}
		if err != nil || !named.again(st.Name) {
			resp.Topics = append(resp.Topics, l.topicMetadata(st, err))
		}
	}
	return resp
}

// autoCreate creates the missing topics of a request, if that is allowed. A shard other than the root forwards the creation.
func (r *request) autoCreate(req *kmsg.MetadataRequest) {
	if !r.o.AutoCreate || !req.AllowAutoTopicCreation && req.Version >= 4 {
		return
	}
	ctx := r.ctx
	if !r.isRoot() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, rootPatience)
		defer cancel()
	}
	r.uncreated = map[string]error{}
	for _, t := range req.Topics {
		st, err := r.findTopic(t.Topic, t.TopicID)
		if !errors.Is(err, streamlog.ErrNotFound) || !r.may(Create, st.Name) || streamlog.IsInternalName(st.Name) {
			continue
		}
		_, err = r.create(ctx, streamlog.Stream{Name: st.Name, Partitions: r.o.Partitions}, false)
		if err == nil || errors.Is(err, streamlog.ErrExists) || r.spread && kindOf(err).Retriable {
			err = kerr.LeaderNotAvailable // as in Kafka, until the topic has reached this broker
		}
		r.uncreated[st.Name] = err
	}
}

func (l *layout) topicMetadata(st streamlog.Stream, err error) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.ErrorCode = code(err)
	t.Topic = &st.Name
	t.TopicID = st.ID
	t.Partitions = l.partitions(st)
	return t
}

// findTopic finds a stream by name or by id. It returns the requested name or id along with an error.
func (s *Server) findTopic(name *string, id [16]byte) (streamlog.Stream, error) {
	if name != nil && (*name != "" || id == [16]byte{}) {
		if err := streamlog.ValidateName(*name); err != nil {
			return streamlog.Stream{Name: *name}, err
		}
		st, err := s.log.Stream(*name)
		st.Name = *name
		return st, err
	}
	if st, ok := s.log.Catalog().ByID[id]; ok {
		return st, nil
	}
	return streamlog.Stream{ID: id}, kerr.UnknownTopicID
}

func (r *request) describeCluster(req *kmsg.DescribeClusterRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeClusterResponse()
	if req.EndpointType != resp.EndpointType { // the default, brokers
		resp.ErrorCode = kerr.MismatchedEndpointType.Code
	}
	resp.ClusterID = r.clusterID
	live := r.brokers()
	resp.ControllerID = r.controller(live)
	for _, b := range live {
		resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: b.NodeID, Host: b.Host, Port: b.Port})
	}
	return resp
}

// describeLogDirs lists the partitions that this broker leads.
func (r *request) describeLogDirs(req *kmsg.DescribeLogDirsRequest) kmsg.Response {
	wanted := map[streamlog.Partition]bool{}
	for _, t := range req.Topics {
		for _, index := range t.Partitions {
			wanted[streamlog.Partition{Stream: t.Topic, Index: index}] = true
		}
	}
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir = logDir
	var streams []streamlog.Stream
	if r.log != nil {
		streams = r.log.Streams()
	}
	for _, st := range streams {
		topic := kmsg.DescribeLogDirsResponseDirTopic{Topic: st.Name}
		for i := range st.Partitions {
			name := streamlog.Partition{Stream: st.Name, Index: i}
			if at, err := r.leaderNow(name); err == nil && (req.Topics == nil || wanted[name]) {
				topic.Partitions = append(topic.Partitions, kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: i, Size: at.log.LocalStatus(name).Bytes})
			}
		}
		if topic.Partitions != nil {
			dir.Topics = append(dir.Topics, topic)
		}
	}
	return &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{dir}}
}
