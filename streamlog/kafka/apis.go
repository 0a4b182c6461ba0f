package kafka

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// api is one kind of request.
type api struct {
	min, max int16
	shape    shape
	// handle returns nil if it responds by itself. The request's byte slices are valid until it returns.
	handle func(*request) kmsg.Response
	// listing means that the size of the response depends on what is stored.
	listing bool
}

func listing(a *api) *api {
	a.listing = true
	return a
}

func serve[R kmsg.Request](minVersion, maxVersion int16, handle func(*request, R) kmsg.Response, layout string) *api {
	s, _ := parseShape(strings.Fields(layout))
	return &api{min: minVersion, max: maxVersion, shape: s, handle: func(r *request) kmsg.Response { return handle(r, r.body.(R)) }}
}

// apis returns the supported requests. It is set in init, because a handler refers to it.
var apis func() map[kmsg.Key]*api

func init() { apis = sync.OnceValue(listAPIs) }

func listAPIs() map[kmsg.Key]*api {
	return map[kmsg.Key]*api{
		kmsg.ApiVersions:      serve(0, 3, (*request).apiVersions, "s@3 s@3"),
		kmsg.SASLHandshake:    serve(0, 1, (*request).saslHandshake, "s"),
		kmsg.SASLAuthenticate: serve(0, 2, (*request).saslAuthenticate, "b"),
		kmsg.Metadata:         listing(serve(0, 12, (*request).metadata, "[ 16@10 s ] 1@4 1@8-10 1@8")),
		kmsg.DescribeCluster:  serve(0, 1, (*request).describeCluster, "1 1@1"),
		kmsg.DescribeLogDirs:  listing(serve(0, 4, (*request).describeLogDirs, "[ s { 4 } ]")),

		// librdkafka compresses only if version 0 is listed (KAFKA-18659). Old message formats are rejected by batch.
		kmsg.Produce:              serve(0, 12, (*request).produce, "s@3 2 4 [ s [ 4 b ] ]"),
		kmsg.InitProducerID:       serve(0, 5, (*request).initProducerID, "s 4 8@3 2@3"),
		kmsg.Fetch:                serve(4, 16, (*request).fetch, "4@0-14 4 4 4 1 4@7 4@7 [ s@0-12 16@13 [ 4 4@9 8 4@12 8@5 4 ] ] [@7 s@0-12 16@13 { 4 } ] s@11"),
		kmsg.ListOffsets:          serve(1, 7, (*request).listOffsets, "4 1@2 [ s [ 4 4@4 8 ] ]"),
		kmsg.OffsetForLeaderEpoch: serve(2, 4, (*request).offsetForLeaderEpoch, "4@3 [ s [ 4 4 4 ] ]"),

		kmsg.FindCoordinator: serve(0, 6, (*request).findCoordinator, "s@0-3 1@1 {@4 s }"),
		kmsg.JoinGroup:       serve(0, 9, (*request).joinGroup, "s 4 4@1 s s@5 s [ s b ] s@8"),
		kmsg.SyncGroup:       serve(0, 5, (*request).syncGroup, "s 4 s s@3 s@5 s@5 [ s b ]"),
		kmsg.Heartbeat:       serve(0, 4, (*request).heartbeat, "s 4 s s@3"),
		kmsg.LeaveGroup:      serve(0, 5, (*request).leaveGroup, "s s@0-2 [@3 s s s@5 ]"),
		kmsg.OffsetCommit:    serve(2, 9, (*request).offsetCommit, "s 4 s s@7 8@2-4 [ s [ 4 8 4@6 s ] ]"),
		kmsg.OffsetFetch:     listing(serve(1, 9, (*request).offsetFetch, "s@0-7 [@0-7 s { 4 } ] [@8 s s@9 4@9 [ s { 4 } ] ] 1@7")),
		kmsg.OffsetDelete:    serve(0, 0, (*request).offsetDelete, "s [ s [ 4 ] ]"),
		kmsg.DescribeGroups:  listing(serve(0, 5, (*request).describeGroups, "{ s } 1@3")),
		kmsg.ListGroups:      listing(serve(0, 5, (*request).listGroups, "{@4 s } {@5 s }")),
		kmsg.DeleteGroups:    serve(0, 2, (*request).deleteGroups, "{ s }"),

		kmsg.AddPartitionsToTxn:   serve(0, 3, (*request).addPartitionsToTxn, "s 8 2 [ s { 4 } ]"),
		kmsg.AddOffsetsToTxn:      serve(0, 4, (*request).addOffsetsToTxn, "s 8 2 s"),
		kmsg.TxnOffsetCommit:      serve(0, 5, (*request).txnOffsetCommit, "s s 8 2 4@3 s@3 s@3 [ s [ 4 8 4@2 s ] ]"),
		kmsg.EndTxn:               serve(0, 5, (*request).endTxn, "s 8 2 1"),
		kmsg.DescribeProducers:    listing(serve(0, 0, (*request).describeProducers, "[ s { 4 } ]")),
		kmsg.DescribeTransactions: listing(serve(0, 0, (*request).describeTransactions, "{ s }")),
		kmsg.ListTransactions:     listing(serve(0, 1, (*request).listTransactions, "{ s } { 8 } 8@1")),

		kmsg.ConsumerGroupHeartbeat:    serve(0, 1, (*request).consumerGroupHeartbeat, "s s 4 s s 4 { s } s@1 s [ 16 { 4 } ]"),
		kmsg.ConsumerGroupDescribe:     listing(serve(0, 1, (*request).consumerGroupDescribe, "{ s } 1")),
		kmsg.ShareGroupHeartbeat:       serve(1, 1, (*request).shareGroupHeartbeat, "s s 4 s { s }"),
		kmsg.ShareGroupDescribe:        listing(serve(1, 1, (*request).shareGroupDescribe, "{ s } 1")),
		kmsg.ShareFetch:                serve(1, 2, (*request).shareFetch, "s s 4 4 4 4 4 4 1@2 1@2 [ 16 [ 4 [ 8 8 { 1 } ] ] ] [ 16 { 4 } ]"),
		kmsg.ShareAcknowledge:          serve(1, 2, (*request).shareAcknowledge, "s s 4 1@2 [ 16 [ 4 [ 8 8 { 1 } ] ] ]"),
		kmsg.DescribeShareGroupOffsets: listing(serve(0, 1, (*request).describeShareGroupOffsets, "[ s [ s { 4 } ] ]")),
		kmsg.AlterShareGroupOffsets:    serve(0, 0, (*request).alterShareGroupOffsets, "s [ s [ 4 8 ] ]"),
		kmsg.DeleteShareGroupOffsets:   serve(0, 0, (*request).deleteShareGroupOffsets, "s [ s ]"),

		kmsg.DescribeClientQuotas:         listing(serve(0, 1, (*request).describeClientQuotas, "[ s 1 s ] 1")),
		kmsg.AlterClientQuotas:            serve(0, 1, (*request).alterClientQuotas, "[ [ s s ] [ s 8 1 ] ] 1"),
		kmsg.DescribeUserSCRAMCredentials: listing(serve(0, 0, (*request).describeUserSCRAMCredentials, "[ s ]")),
		kmsg.AlterUserSCRAMCredentials:    serve(0, 0, (*request).alterUserSCRAMCredentials, "[ s 1 ] [ s 1 4 b b ]"),

		kmsg.CreateTopics:            serve(2, 7, (*request).createTopics, "[ s 4 2 [ 4 { 4 } ] [ s s ] ] 4 1"),
		kmsg.DeleteTopics:            serve(1, 6, (*request).deleteTopics, "{@0-5 s } [@6 s 16 ] 4"),
		kmsg.CreatePartitions:        serve(0, 3, (*request).createPartitions, "[ s 4 [ { 4 } ] ] 4 1"),
		kmsg.DeleteRecords:           serve(0, 2, (*request).deleteRecords, "[ s [ 4 8 ] ] 4"),
		kmsg.DescribeConfigs:         listing(serve(1, 4, (*request).describeConfigs, "[ 1 s { s } ] 1 1@3")),
		kmsg.AlterConfigs:            serve(0, 2, (*request).alterConfigs, "[ 1 s [ s s ] ] 1"),
		kmsg.IncrementalAlterConfigs: serve(0, 1, (*request).incrementalAlterConfigs, "[ 1 s [ s 1 s ] ] 1"),
		kmsg.ListConfigResources:     listing(serve(1, 1, (*request).listConfigResources, "{ 1 }")),

		kmsg.AlterPartitionAssignments:  serve(0, 0, (*request).alterPartitionReassignments, "4 [ s [ 4 { 4 } ] ]"),
		kmsg.ListPartitionReassignments: listing(serve(0, 0, (*request).listPartitionReassignments, "4 [ s { 4 } ]")),
		kmsg.AlterReplicaLogDirs:        serve(0, 2, (*request).alterReplicaLogDirs, "[ s [ s { 4 } ] ]"),
		kmsg.ElectLeaders:               listing(serve(0, 2, (*request).electLeaders, "1@1 [ s { 4 } ] 4")),

		kmsg.DescribeACLs: listing(serve(0, 3, (*request).describeACLs, "1 s 1@1 s s 1 1")),
		kmsg.CreateACLs:   serve(0, 3, (*request).createACLs, "[ 1 s 1@1 s s 1 1 ]"),
		kmsg.DeleteACLs:   listing(serve(0, 3, (*request).deleteACLs, "[ 1 s 1@1 s s 1 1 ]")),
	}
}

func (r *request) apiVersions(*kmsg.ApiVersionsRequest) kmsg.Response { return r.supportedVersions(0) }

// features has the levels by which clients choose their protocols.
var features = map[string]int16{"transaction.version": 2, "group.version": 1, "share.version": 1}

func (r *request) supportedVersions(code int16) kmsg.Response {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = code
	resp.FinalizedFeaturesEpoch = 1
	for _, name := range slices.Sorted(maps.Keys(features)) {
		level := features[name]
		resp.SupportedFeatures = append(resp.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{Name: name, MinVersion: 1, MaxVersion: level})
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, kmsg.ApiVersionsResponseFinalizedFeature{Name: name, MinVersionLevel: level, MaxVersionLevel: level})
	}
	for _, key := range slices.Sorted(maps.Keys(apis())) {
		a := *apis()[key]
		if key == kmsg.Fetch && !r.spread { // Until then the lead may return to a release without the later versions.
			a.max = fetchByID - 1
		}
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MinVersion: a.min, MaxVersion: a.max})
	}
	return resp
}

// seen lets a handler skip repeated items, which would otherwise turn a small request into a huge response.
type seen map[any]bool

func (s seen) again(item any) bool {
	before := s[item]
	s[item] = true
	return before
}
