package kafka

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/share"
)

func (w wire) partition() kmsg.MetadataResponseTopicPartition {
	return w.call(&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}).(*kmsg.MetadataResponse).Topics[0].Partitions[0]
}

func (w wire) producePlain(size int) *kmsg.ProduceResponse {
	records := batch.Build(batch.Producer{ID: -1, Epoch: -1, Sequence: -1}, batch.Record{Value: make([]byte, size)})
	return w.call(&kmsg.ProduceRequest{Version: 10, Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
	}}).(*kmsg.ProduceResponse)
}

// Partitions, whole shards and the root move while batches are in flight and a group consumes them.
func TestClientsFollowMoves(t *testing.T) {
	for name, protocol := range map[string]kgo.Opt{"latest": kgo.ServerSideBalancer(), "2.4": kgo.MaxVersions(kversion.V2_4_0()), "0.11": kgo.MaxVersions(kversion.V0_11_0())} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, Options{})
			c.spreadTopic(3)
			producer := c.client(protocol, kgo.ProducerBatchMaxBytes(2000))
			consumer := c.client(protocol, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
			sent := sample("t", 900, 3)
			var got []*kgo.Record
			for step, records := range slices.Collect(slices.Chunk(sent, 100)) {
				done := make(chan error, 1)
				go func() { done <- producer.ProduceSync(c.ctx, records...).FirstErr() }()
				c.move(int32(step%2), streamlog.Shard(step*3%4))
				if step%3 == 2 {
					c.handOver(streamlog.Shard(step%4), int32(step/2))
				}
				c.is(<-done, nil)
				got = append(got, c.poll(consumer, len(records))...)
				c.is(consumer.CommitUncommittedOffsets(c.ctx), nil)
			}
			c.equal(byPartition(got), byPartition(sent))
			c.equal(c.log.Offsets("g")[streamlog.Partition{Stream: "t"}].Offset, 300)
		})
	}
}

func TestTransactionAcrossBrokers(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, protocol kgo.Opt) {
		c := startCluster(t, Options{})
		c.spreadTopic(2)
		producer := c.client(protocol, kgo.TransactionalID("p"))
		c.begin(producer, "aborted")
		c.move(0, 3)
		c.is(producer.EndTransaction(c.ctx, kgo.TryAbort), nil)
		c.begin(producer, "committed")
		c.handOver(streamlog.Root, 2)
		c.is(producer.EndTransaction(c.ctx, kgo.TryCommit), nil)
		c.expectValues(kgo.ReadCommitted(), "committed")
		for id, want := range map[int32]int{1: 0, 2: 1, 4: 0} {
			listed := c.dial(id).call(&kmsg.ListTransactionsRequest{}).(*kmsg.ListTransactionsResponse)
			c.equal([]any{listed.ErrorCode, len(listed.TransactionStates)}, []any{0, want})
		}
	})
}

func TestOldLeaderNamesTheNewOne(t *testing.T) {
	c := startCluster(t, Options{})
	c.spreadTopic(1)
	old := c.dial(1)
	before := old.partition().LeaderEpoch
	req := fetchFrom(0)
	req.Version = fetchWithHints
	req.SessionEpoch = newSession
	req.Topics[0].TopicID = c.log.Catalog().ByName["t"].ID
	req.Topics[0].Partitions[0].CurrentLeaderEpoch = before
	waiting := kmsg.NewPtrFetchRequest()
	waiting.Version = fetchWithHints
	waiting.SessionID = old.call(req).(*kmsg.FetchResponse).SessionID
	waiting.SessionEpoch = 1
	waiting.MinBytes = 1
	waiting.MaxWaitMillis = 30_000
	old.SetDeadline(time.Now().Add(25 * time.Second))
	old.send(waiting)
	c.move(0, 2)
	woken := old.receive(waiting.ResponseKind()).(*kmsg.FetchResponse)
	if len(woken.Topics) == 0 { // The partition had only just arrived, so the fetch did not wait.
		waiting.SessionEpoch++
		woken = old.call(waiting).(*kmsg.FetchResponse)
	}
	c.equal(woken.Topics[0].Partitions[0].ErrorCode, kerr.NotLeaderForPartition.Code)

	now := c.dial(4).partition()
	c.equal([]any{now.Leader, now.LeaderEpoch > before, now.Replicas}, "[2 true [2 3]]")
	fetched := old.call(req).(*kmsg.FetchResponse)
	hint := fetched.Topics[0].Partitions[0].CurrentLeader
	c.equal([]any{hint.LeaderID, hint.LeaderEpoch, fmt.Sprint(fetched.Brokers[0].Host, ":", fetched.Brokers[0].Port)}, []any{2, now.LeaderEpoch, c.addresses[2]})
	produced := old.producePlain(1)
	c.equal([]any{produced.Topics[0].Partitions[0].CurrentLeader, produced.Brokers}, []any{hint, fetched.Brokers})
	for epoch, want := range map[int32]error{before: kerr.FencedLeaderEpoch, now.LeaderEpoch: nil, now.LeaderEpoch + 1: kerr.UnknownLeaderEpoch} {
		req.Topics[0].Partitions[0].CurrentLeaderEpoch = epoch
		c.equal(c.dial(2).call(req).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode, code(want))
	}
	req.Topics[0].TopicID[0]++
	c.equal(old.call(req).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode, kerr.UnknownTopicID.Code)
}

// A consumer's fetch of an idle partition does not keep it from one that arrives at the same broker.
func TestArrivalEndsAWaitingFetch(t *testing.T) {
	c := startCluster(t, Options{})
	c.spreadTopic(2)
	c.eventually("fetches wait again", func() bool { return time.Since(c.routers[1].current.Load().created) > arrivalWindow })
	w := c.dial(1)
	w.SetDeadline(time.Now().Add(25 * time.Second))
	req := fetchFrom(0)
	req.MinBytes = 1
	req.MaxWaitMillis = 30_000
	answered := make(chan kmsg.Response, 1)
	go func() { answered <- w.call(req) }()
	c.eventually("the fetch ends", func() bool {
		c.move(1, 1)
		c.move(1, 2)
		return len(answered) > 0
	})
}

func TestFetchPausesWithoutAClosedRange(t *testing.T) {
	c := startCluster(t, Options{})
	c.spreadTopic(1)
	c.dial(1).producePlain(1)
	c.move(0, 2)
	c.stopShard(1)
	req := fetchFrom(0)
	req.MaxWaitMillis = 500
	req.Topics[0].Partitions[0].CurrentLeaderEpoch = anyEpoch
	started := time.Now()
	got := c.dial(2).call(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	c.equal([]any{got.ErrorCode, time.Since(started) >= outagePause}, []any{kerr.KafkaStorageError.Code, true})
}

// A rejected batch blocks the later ones on its connection, but only until some broker has stored it.
func TestPartitionReturnsToItsProducer(t *testing.T) {
	c := startCluster(t, Options{})
	c.spreadTopic(1)
	first := c.dial(1)
	second := c.dial(2)
	send := func(w wire, sequence int32) any {
		w.produce("t", sequence)
		return w.produced()
	}
	c.equal(send(second, 0), kerr.NotLeaderForPartition)
	c.move(0, 2)
	c.equal(send(second, 2), kerr.NotLeaderForPartition)
	c.equal(send(first, 0), kerr.NotLeaderForPartition)
	c.equal(send(second, 0), 0)
	c.move(0, 1)
	c.equal(send(first, 2), 2)
}

func TestEveryBrokerAnswersEveryRequest(t *testing.T) {
	c := startCluster(t, Options{AutoCreate: true})
	for _, id := range []int32{2, 4} {
		for _, req := range everyRequest() {
			w := c.dial(id)
			w.call(req)
			w.Close()
			c.equal(venueOf(req) == atCoordinator && notCoordinator(req) == nil, false)
		}
		c.eventually("the topic is created", func() bool {
			req := &kmsg.MetadataRequest{Version: 1, Topics: []kmsg.MetadataRequestTopic{{Topic: new(fmt.Sprint("auto", id))}}}
			return len(c.dial(id).call(req).(*kmsg.MetadataResponse).Topics[0].Partitions) == 1
		})
	}
}

func TestAccessWithoutTheRoot(t *testing.T) {
	_, o := withTokens()
	c := startCluster(t, o)
	c.spreadTopic(1)
	c.move(0, 2)
	app := c.dial(2).logIn("app")
	c.equal(app.producePlain(1).Topics[0].Partitions[0].ErrorCode, kerr.TopicAuthorizationFailed.Code)
	allow := &kmsg.CreateACLsRequest{Version: 1, Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:app", Host: "*", Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}}
	c.equal(app.call(allow).(*kmsg.CreateACLsResponse).Results[0].ErrorCode, kerr.ClusterAuthorizationFailed.Code)
	c.equal(app.call(new(kmsg.AlterPartitionAssignmentsRequest)).(*kmsg.AlterPartitionAssignmentsResponse).ErrorCode, kerr.ClusterAuthorizationFailed.Code)
	c.equal(c.dial(4).logIn("admin").call(allow).(*kmsg.CreateACLsResponse).Results[0].ErrorCode, 0)
	c.is(c.dial(3).logIn("manager").setQuota(nil, producerRate, 1000), nil)
	password := []kadm.UpsertSCRAM{{User: "app", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}}
	c.is(must(kadm.NewClient(c.clientOf("admin")).AlterUserSCRAMs(c.ctx, nil, password)).Error(), nil)
	login := kgo.SASL(scram.Auth{User: "app", Pass: "secret"}.AsSha256Mechanism())
	c.is(c.client(login).Ping(c.ctx), nil) // through the broker without a shard
	c.settle()

	former := c.dial(1).logIn("admin")
	c.stopShard(streamlog.Root)
	c.equal(former.call(&kmsg.HeartbeatRequest{Group: "g"}).(*kmsg.HeartbeatResponse).ErrorCode, kerr.NotCoordinator.Code)
	c.equal(former.call(new(kmsg.FindCoordinatorRequest)).(*kmsg.FindCoordinatorResponse).ErrorCode, kerr.CoordinatorNotAvailable.Code)
	c.equal(former.call(new(kmsg.ListGroupsRequest)).(*kmsg.ListGroupsResponse).ErrorCode, kerr.CoordinatorLoadInProgress.Code)
	c.is(c.client(login, kgo.SeedBrokers(c.addresses[3]), kgo.DisableIdempotentWrite()).ProduceSync(c.ctx, &kgo.Record{Topic: "t"}).FirstErr(), nil)
	produced := app.producePlain(100_000)
	c.equal([]any{produced.Topics[0].Partitions[0].BaseOffset, produced.ThrottleMillis > 0}, "[1 true]")
}

func TestSharePositionsMove(t *testing.T) {
	c := startCluster(t, Options{})
	c.spreadTopic(1)
	workerAt := func(id int32) *worker {
		return &worker{wire: c.dial(id), name: "w", topic: c.log.Catalog().ByName["t"].ID}
	}
	producer := c.client()
	c.is(producer.ProduceSync(c.ctx, sample("t", 1, 1)...).FirstErr(), nil)
	w := workerAt(1)
	c.equal(w.acquire(9), "[]") // The group begins at the end.
	c.is(producer.ProduceSync(c.ctx, sample("t", 4, 1)...).FirstErr(), nil)
	c.equal(w.acquire(3), "[1*1 2*1 3*1]")
	c.is(w.acknowledge(1, share.Release), nil)
	c.is(w.acknowledge(2, share.Accept), nil)
	c.move(0, 2)
	c.is(w.acknowledge(3, share.Accept), kerr.NotLeaderForPartition)
	next := workerAt(2)
	c.equal(next.acquire(9), "[1*2 3*1 4*1]")
	c.is(next.acknowledge(1, share.Accept), nil)
	first := streamlog.Partition{Stream: "t"}
	c.equal([]any{c.Groups(), c.ShareProgress("g")[first]}, "[[g] {3 2}]")
	for _, shard := range []streamlog.Shard{streamlog.Root, 1} {
		c.move(0, shard)
		c.equal(w.acquire(9), "[3*1 4*1]")
	}
	c.is(c.ResetShareGroup(c.ctx, "g", map[streamlog.Partition]int64{first: 0}), nil)
	c.equal(w.acquire(1), "[0*1]")
	c.handOver(1, 4)
	c.equal(workerAt(4).acquire(2), "[0*1 1*1]")
	c.is(c.DeleteGroup(c.ctx, "g"), nil)
	c.equal([]any{c.Groups(), workerAt(4).acquire(9)}, "[[] []]")
}

func TestShareGroupsWaitOnceForAFailedShard(t *testing.T) {
	c := startCluster(t, Options{})
	c.spreadTopic(2)
	healthy := streamlog.Partition{Stream: "t"}
	offline := streamlog.Partition{Stream: "t", Index: 1}
	c.is(c.ResetShareGroup(c.ctx, "g", map[streamlog.Partition]int64{healthy: 0, offline: 0}), nil)
	c.stopShard(2)
	const groups = 10
	started := time.Now()
	for range groups {
		progress := c.ShareProgress("g")
		c.equal([]any{progress[healthy].Start, progress[offline].Start}, "[0 -1]")
	}
	if waited := time.Since(started); waited >= groups*rootPatience {
		t.Errorf("the progress of %d groups has taken %s", groups, waited)
	}
}

func TestReassignment(t *testing.T) {
	c := startCluster(t, Options{})
	w := c.dial(3)
	admin := kadm.NewClient(c.client())
	placed := func(want string) {
		t.Helper()
		c.settle()
		p := w.partition()
		c.equal([]any{p.Leader, p.Replicas}, want)
	}
	assign := func(replicas ...int32) error {
		return must(admin.AlterPartitionAssignments(c.ctx, kadm.AlterPartitionAssignmentsReq{"t": {0: replicas}}))["t"][0].Err
	}
	w.call(&kmsg.CreateTopicsRequest{Version: 4, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: "t", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2}}}},
	}})
	placed("[2 [2]]")
	c.is(c.client().ProduceSync(c.ctx, sample("t", 5, 1)...).FirstErr(), nil)
	for _, invalid := range [][]int32{{}, {9}, {1, 1}, {4, 1}} {
		c.is(assign(invalid...), kerr.InvalidReplicaAssignment)
	}
	c.is(assign(), kerr.NoReassignmentInProgress)

	c.stopShard(2) // The move waits for its handover.
	c.is(assign(3, 1), nil)
	listed := must(admin.ListPartitionReassignments(c.ctx, kadm.TopicsSet{"t": {0: {}}}))["t"][0]
	c.equal([]any{listed.Replicas, listed.AddingReplicas, listed.RemovingReplicas}, "[[3 1 2] [3] [2]]")
	c.handOver(2, 2)
	placed("[3 [3 1]]")
	for dir, want := range map[string]error{logDir: nil, "other": kerr.LogDirNotFound} {
		c.is(must(admin.AlterBrokerReplicaLogDirs(c.ctx, 3, kadm.AlterReplicaLogDirsReq{dir: {"t": {0: {}}}}))["t"][0].Err, want)
	}
	unthrottle := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "leader.replication.throttled.rate"}}
	c.is(must(admin.AlterBrokerConfigs(c.ctx, unthrottle, 2))[0].Err, nil)

	c.move(0, 1)
	placed("[1 [3 1]]")
	c.is(must(admin.ElectLeaders(c.ctx, kadm.ElectPreferredReplica, nil))["t"][0].Err, nil)
	placed("[3 [3 1]]")
	c.is(must(admin.ElectLeaders(c.ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {0: {}}}))["t"][0].Err, kerr.ElectionNotNeeded)

	c.is(must(admin.DeleteRecords(c.ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 2}}})).Error(), nil)
	c.equal(must(admin.ListStartOffsets(c.ctx, "t"))["t"][0].Offset, 2)
	c.equal(len(must(admin.DescribeProducers(c.ctx, kadm.TopicsSet{"t": {0: {}}})).SortedProducers()), 1)
	for id, dirs := range must(admin.DescribeAllLogDirs(c.ctx, nil)) {
		c.equal(dirs.Size() > 0, id == 3)
	}
}

func TestRevocationNamesTheBrokerThatLacksIt(t *testing.T) {
	t.Parallel()
	_, o := withTokens()
	c := startCluster(t, o)
	admin := c.dial(4).logIn("admin")
	allow := kadm.NewACLs().Allow("User:app").Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite)
	c.is(must(kadm.NewClient(c.clientOf("admin")).CreateACLs(c.ctx, allow))[0].Err, nil)
	revoke := func() kmsg.DeleteACLsResponseResult {
		return admin.call(&kmsg.DeleteACLsRequest{Version: 1, Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: new("t"), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		}}}).(*kmsg.DeleteACLsResponse).Results[0]
	}
	c.shards.Intercept(func(_, to streamlog.Shard, _ string) error {
		if to == 2 {
			return streamlog.ErrUnreachable
		}
		return nil
	})
	for range 2 { // The repetition matches no ACL.
		if got := revoke(); got.ErrorCode != kerr.RequestTimedOut.Code || !strings.Contains(*got.ErrorMessage, `"2"`) {
			t.Fatalf("the administrator is told %+v", got)
		}
	}
	changed := admin.call(&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: "app", Mechanism: 1, Iterations: 4096, Salt: make([]byte, 24), SaltedPassword: make([]byte, 32)},
	}}).(*kmsg.AlterUserSCRAMCredentialsResponse)
	c.equal(changed.Results[0].ErrorCode, kerr.RequestTimedOut.Code)
	c.shards.Intercept(nil)
	c.shards.Settle()
	c.equal([]any{revoke().ErrorCode, len(c.shards.Log(2).Values(storedACLs))}, "[0 0]")
}
