package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

func (r *request) metadata(req *kmsg.MetadataRequest) kmsg.Response {
	resp := kmsg.NewPtrMetadataResponse()
	resp.Brokers = r.brokers()
	placed := r.placement()
	resp.ClusterID = &r.clusterID
	resp.ControllerID = r.o.BrokerID
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
		for _, st := range r.log.Streams() {
			resp.Topics = append(resp.Topics, r.topicMetadata(st, placed, nil))
		}
	}
	named := seen{}
	for _, t := range req.Topics {
		st, err := r.findTopic(t.Topic, t.TopicID)
		if errors.Is(err, streamlog.ErrNotFound) && r.o.AutoCreate && (req.AllowAutoTopicCreation || req.Version < 4) {
			st, err = r.autoCreate(st.Name)
		}
		if err != nil || !named.again(st.Name) {
			resp.Topics = append(resp.Topics, r.topicMetadata(st, placed, err))
		}
	}
	return resp
}

func (r *request) autoCreate(name string) (st streamlog.Stream, err error) {
	err = streamlog.ErrNotFound
	if r.may(Create, name) && !streamlog.IsInternalName(name) {
		st, err = r.create(streamlog.Stream{Name: name, Partitions: r.o.Partitions}, false)
	}
	if errors.Is(err, streamlog.ErrExists) {
		st, err = r.log.Stream(name)
	}
	if err != nil {
		return streamlog.Stream{Name: name}, err
	}
	return st, nil
}

func (r *request) topicMetadata(st streamlog.Stream, placed placement, err error) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.ErrorCode = code(err)
	t.Topic = &st.Name
	t.TopicID = st.ID
	t.Partitions = make([]kmsg.MetadataResponseTopicPartition, st.Partitions)
	for i := range st.Partitions {
		t.Partitions[i] = kmsg.MetadataResponseTopicPartition{
			Partition: i, Leader: r.o.BrokerID, LeaderEpoch: r.leaderEpoch, Replicas: placed.all, ISR: placed.inSync, OfflineReplicas: placed.offline,
		}
	}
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
	resp.ControllerID = r.o.BrokerID
	for _, b := range r.brokers() {
		resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: b.NodeID, Host: b.Host, Port: b.Port})
	}
	return resp
}

func (r *request) describeLogDirs(req *kmsg.DescribeLogDirsRequest) kmsg.Response {
	wanted := map[streamlog.Partition]bool{}
	for _, t := range req.Topics {
		for _, index := range t.Partitions {
			wanted[streamlog.Partition{Stream: t.Topic, Index: index}] = true
		}
	}
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir = "streams"
	for _, st := range r.log.Streams() {
		topic := kmsg.DescribeLogDirsResponseDirTopic{Topic: st.Name}
		for i := range st.Partitions {
			if name := (streamlog.Partition{Stream: st.Name, Index: i}); req.Topics == nil || wanted[name] {
				topic.Partitions = append(topic.Partitions, kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: i, Size: r.log.Size(name)})
			}
		}
		if topic.Partitions != nil {
			dir.Topics = append(dir.Topics, topic)
		}
	}
	return &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{dir}}
}
