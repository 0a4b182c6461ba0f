import static java.util.stream.Collectors.toSet;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.*;

/**
 * Checks share groups or consumer groups (KIP-848) with Kafka's Java client. It prints "fail over" to have the leader
 * killed, and continues after a line of input. Arguments: BROKERS share|consumer.
 */
public class Groups {
  static final Duration POLL = Duration.ofMillis(100);
  static final BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
  static String brokers;
  static Admin admin;
  static Producer<String, String> producer;

  public static void main(String[] args) {
    try {
      brokers = args[0];
      admin = Admin.create(config());
      producer = new KafkaProducer<>(config(), new StringSerializer(), new StringSerializer());
      if (args[1].equals("share")) {
        acknowledgements();
        expiredLock();
        transactions();
        competingConsumers();
        shareFailover();
      } else {
        consumerGroup();
      }
      System.out.println("passed");
      System.exit(0);
    } catch (Throwable failure) {
      failure.printStackTrace();
      System.exit(1); // The clients' threads would keep the process alive.
    }
  }

  /** Each record's value says how it is acknowledged. */
  static void acknowledgements() throws Exception {
    queue("outcomes", "share.delivery.count.limit", "3");
    send("outcomes", "accept", "release", "reject", "release-once", "renew");
    Map<String, List<Integer>> deliveries = new TreeMap<>();
    try (ShareConsumer<String, String> consumer = shareConsumer("outcomes", "share.acknowledgement.mode", "explicit")) {
      await("all records to be finished", () -> {
        for (ConsumerRecord<String, String> record : consumer.poll(POLL)) {
          List<Integer> counts = deliveries.computeIfAbsent(record.value(), value -> new ArrayList<>());
          counts.add((int) record.deliveryCount().get());
          consumer.acknowledge(record, switch (record.value()) {
            case "reject" -> AcknowledgeType.REJECT;
            case "release" -> AcknowledgeType.RELEASE;
            case "release-once" -> counts.size() == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
            case "renew" -> counts.size() == 1 ? AcknowledgeType.RENEW : AcknowledgeType.ACCEPT;
            default -> AcknowledgeType.ACCEPT;
          });
        }
        commit(consumer);
        return startOffset("outcomes") == 5;
      });
      ShareGroupDescription group = admin.describeShareGroups(List.of("outcomes")).all().get().get("outcomes");
      expect(List.of(GroupState.STABLE, 1), List.of(group.groupState(), group.members().size()));
      expectFailure(GroupNotEmptyException.class, admin.deleteShareGroups(List.of("outcomes")).all());
    }
    expect("{accept=[1], reject=[1], release=[1, 2, 3], release-once=[1, 2], renew=[1, 1]}", deliveries.toString());

    await("the group to be empty", () -> admin.describeShareGroups(List.of("outcomes")).all().get().get("outcomes").members().isEmpty());
    admin.alterShareGroupOffsets("outcomes", Map.of(new TopicPartition("outcomes", 0), 3L)).all().get();
    try (ShareConsumer<String, String> consumer = shareConsumer("outcomes")) {
      expect(List.of("release-once/1", "renew/1"), receive(consumer, 2));
    }
    await("the group to be empty", () -> admin.describeShareGroups(List.of("outcomes")).all().get().get("outcomes").members().isEmpty());
    expect(List.of("outcomes"), admin.listGroups(ListGroupsOptions.forShareGroups()).all().get().stream().map(GroupListing::groupId).toList());
    admin.deleteShareGroups(List.of("outcomes")).all().get();
    expect(0, admin.listGroups().all().get().size());
    System.out.println("acknowledgements, the delivery limit and administration");
  }

  /** A record goes to another consumer when its lock expires, and the first can no longer acknowledge it. */
  static void expiredLock() throws Exception {
    queue("locks", "share.record.lock.duration.ms", "2000", "share.delivery.count.limit", "10");
    send("locks", "slow");
    try (ShareConsumer<String, String> slow = shareConsumer("locks"); ShareConsumer<String, String> other = shareConsumer("locks")) {
      expect(List.of("slow/1"), receive(slow, 1));
      // The client may fetch once more than it is polled, so the first consumer may also get the second delivery.
      await("the other consumer to accept the record", () -> {
        other.poll(POLL).forEach(record -> expect(true, record.deliveryCount().get() > 1));
        other.commitSync();
        return startOffset("locks") == 1;
      });
      expect(List.of(InvalidRecordStateException.class), slow.commitSync().values().stream().map(failure -> failure.get().getClass()).toList());
    }
    System.out.println("redelivery after a lock has expired");
  }

  static void transactions() throws Exception {
    queue("transactions");
    try (Producer<String, String> writer = new KafkaProducer<>(config("transactional.id", "t"), new StringSerializer(), new StringSerializer());
        ShareConsumer<String, String> consumer = shareConsumer("transactions")) {
      writer.initTransactions();
      for (String value : List.of("first", "aborted", "second")) {
        writer.beginTransaction();
        writer.send(new ProducerRecord<>("transactions", value)).get();
        if (value.equals("aborted")) {
          writer.abortTransaction();
        } else {
          writer.commitTransaction();
        }
      }
      expect(List.of("first/1", "second/1"), receive(consumer, 2));
      await("the markers to be skipped", () -> {
        expect(0, consumer.poll(POLL).count());
        return startOffset("transactions") == 6;
      });
    }
    System.out.println("aborted records are not delivered");
  }

  /** Two consumers divide one partition. With record_limit, they also divide its batches. */
  static void competingConsumers() throws Exception {
    queue("work");
    String[] jobs = IntStream.range(0, 200).mapToObj(n -> "%03d".formatted(n)).toArray(String[]::new);
    send("work", jobs);
    String[] settings = {"share.acquire.mode", "record_limit", "max.poll.records", "10"};
    List<String> received = new ArrayList<>();
    try (ShareConsumer<String, String> a = shareConsumer("work", settings); ShareConsumer<String, String> b = shareConsumer("work", settings)) {
      received.addAll(receive(a, 10));
      received.addAll(receive(b, 10));
      expect(20, received.size());
      await("all jobs to be accepted", () -> {
        received.addAll(describe(a.poll(POLL)));
        received.addAll(describe(b.poll(POLL)));
        return startOffset("work") == jobs.length;
      });
    }
    Collections.sort(received);
    expect(List.of(jobs).stream().map(job -> job + "/1").toList(), received);
    System.out.println("competing consumers");
  }

  /** Acknowledgements survive a failover, and a record that was in flight is delivered again. */
  static void shareFailover() throws Exception {
    queue("failover");
    send("failover", "in-flight", "accepted", "rejected");
    Map<String, AcknowledgeType> outcomes = new HashMap<>(
        Map.of("in-flight", AcknowledgeType.RELEASE, "accepted", AcknowledgeType.ACCEPT, "rejected", AcknowledgeType.REJECT));
    try (ShareConsumer<String, String> first = shareConsumer("failover", "share.acknowledgement.mode", "explicit")) {
      await("three records", () -> {
        first.poll(POLL).forEach(record -> first.acknowledge(record, outcomes.remove(record.value())));
        return outcomes.isEmpty();
      });
      commit(first);
    }
    try (ShareConsumer<String, String> consumer = shareConsumer("failover")) {
      List<String> before = receive(consumer, 1), after = new ArrayList<>();
      expect(true, List.of(List.of("in-flight/2"), List.of("in-flight/3")).contains(before)); // The first may have fetched it again.
      failOver();
      await("all records to be finished", () -> {
        after.addAll(describe(consumer.poll(POLL)));
        return startOffset("failover") == 3;
      });
      expect(before, after); // Unlike a release, a failover does not count as a delivery.
      send("failover", "later");
      expect(List.of("later/1"), receive(consumer, 1));
    }
    System.out.println("failover");
  }

  /**
   * Members join and leave, a pattern finds a new topic, and the leader fails. No member loses its partitions, and
   * no record is consumed twice.
   */
  static void consumerGroup() throws Exception {
    admin.createTopics(List.of(new NewTopic("orders-a", 4, (short) 1))).all().get();
    configure("orders", "consumer.heartbeat.interval.ms", "500");
    List<String> sent = new ArrayList<>(), received = new ArrayList<>();
    List<TopicPartition> lost = new ArrayList<>();
    List<Consumer<String, String>> members = new ArrayList<>();
    class Steps {
      void join() {
        Consumer<String, String> member = new KafkaConsumer<>(config("group.id", "orders", "group.protocol", "consumer", "enable.auto.commit", "false",
            "auto.offset.reset", "earliest", "metadata.max.age.ms", "1000"), new StringDeserializer(), new StringDeserializer());
        member.subscribe(new SubscriptionPattern("orders-.*"), new ConsumerRebalanceListener() {
          @Override
          public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}

          @Override
          public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}

          @Override
          public void onPartitionsLost(Collection<TopicPartition> partitions) {
            lost.addAll(partitions);
          }
        });
        members.add(member);
      }

      void poll() {
        for (Consumer<String, String> member : members) {
          ConsumerRecords<String, String> records = member.poll(POLL);
          records.forEach(record -> received.add(record.value()));
          if (!records.isEmpty()) {
            member.commitSync();
          }
        }
      }

      /** Waits until the members have equal shares of the partitions, and then passes a record through each partition. */
      void exchange(Map<String, Integer> topics) throws Exception {
        int total = topics.values().stream().mapToInt(n -> n).sum();
        await("a balanced assignment", () -> {
          poll();
          ConsumerGroupDescription group = admin.describeConsumerGroups(List.of("orders")).all().get().get("orders");
          Set<Set<TopicPartition>> assigned = group.members().stream().map(member -> member.assignment().topicPartitions()).collect(toSet());
          return group.type() == GroupType.CONSUMER && group.groupState() == GroupState.STABLE && assigned.size() == members.size()
              && members.stream().allMatch(member -> member.assignment().size() == total / members.size() && assigned.contains(member.assignment()));
        });
        for (String topic : topics.keySet()) {
          for (int partition = 0; partition < topics.get(topic); partition++) {
            sent.add("%03d".formatted(sent.size()));
            producer.send(new ProducerRecord<>(topic, partition, null, sent.get(sent.size() - 1))).get();
          }
        }
        await("the records", () -> {
          poll();
          return received.size() >= sent.size();
        });
        Collections.sort(received);
        expect(sent, received);
        System.out.println(members.size() + " members consume " + total + " partitions");
      }
    }
    Steps steps = new Steps();
    for (int i = 0; i < 2; i++) {
      steps.join();
      steps.exchange(Map.of("orders-a", 4));
    }
    admin.createTopics(List.of(new NewTopic("orders-b", 2, (short) 1), new NewTopic("other", 1, (short) 1))).all().get();
    Map<String, Integer> both = Map.of("orders-a", 4, "orders-b", 2);
    steps.exchange(both);
    failOver();
    steps.exchange(both);
    expect(List.of(), lost);
    expectFailure(GroupNotEmptyException.class, admin.deleteConsumerGroups(List.of("orders")).all());
    members.remove(0).close();
    steps.exchange(both);
    members.remove(0).close();
    Map<TopicPartition, OffsetAndMetadata> offsets = admin.listConsumerGroupOffsets("orders").partitionsToOffsetAndMetadata().get();
    expect((long) sent.size(), offsets.values().stream().mapToLong(OffsetAndMetadata::offset).sum());
  }

  static Map<String, Object> config(String... pairs) {
    Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", brokers));
    for (int i = 0; i < pairs.length; i += 2) {
      config.put(pairs[i], pairs[i + 1]);
    }
    return config;
  }

  static void configure(String group, String... pairs) throws Exception {
    List<AlterConfigOp> changes = new ArrayList<>();
    for (int i = 0; i < pairs.length; i += 2) {
      changes.add(new AlterConfigOp(new ConfigEntry(pairs[i], pairs[i + 1]), AlterConfigOp.OpType.SET));
    }
    admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), changes)).all().get();
  }

  /** Creates a topic with one partition, and configures the share group of the same name. */
  static void queue(String name, String... settings) throws Exception {
    admin.createTopics(List.of(new NewTopic(name, 1, (short) 1))).all().get();
    configure(name, "share.auto.offset.reset", "earliest", "share.record.lock.duration.ms", "60000");
    configure(name, settings);
  }

  static ShareConsumer<String, String> shareConsumer(String queue, String... settings) {
    Map<String, Object> config = config(settings);
    config.put("group.id", queue);
    ShareConsumer<String, String> consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(queue));
    return consumer;
  }

  static void send(String topic, String... values) throws Exception {
    for (var result : List.of(values).stream().map(value -> producer.send(new ProducerRecord<>(topic, value))).toList()) {
      result.get();
    }
  }

  /** Polls until it has at least n records. */
  static List<String> receive(ShareConsumer<String, String> consumer, int n) throws Exception {
    List<String> received = new ArrayList<>();
    await(n + " records", () -> {
      received.addAll(describe(consumer.poll(POLL)));
      return received.size() >= n;
    });
    return received;
  }

  /** Returns VALUE/DELIVERY_COUNT for each record. */
  static List<String> describe(ConsumerRecords<String, String> records) {
    List<String> all = new ArrayList<>();
    records.forEach(record -> all.add(record.value() + "/" + record.deliveryCount().get()));
    return all;
  }

  static void commit(ShareConsumer<String, String> consumer) {
    consumer.commitSync().values().forEach(failure -> expect(null, failure.orElse(null)));
  }

  static long startOffset(String queue) throws Exception {
    SharePartitionOffsetInfo position = admin.listShareGroupOffsets(Map.of(queue, new ListShareGroupOffsetsSpec()))
        .partitionsToOffsetInfo(queue).get().get(new TopicPartition(queue, 0));
    return position == null ? -1 : position.startOffset();
  }

  static void failOver() throws Exception {
    System.out.println("fail over");
    input.readLine();
  }

  static void await(String what, Callable<Boolean> condition) throws Exception {
    for (long began = System.nanoTime(); !condition.call(); Thread.sleep(10)) {
      if (System.nanoTime() - began > Duration.ofMinutes(2).toNanos()) {
        throw new AssertionError("still waiting for " + what);
      }
    }
  }

  static void expect(Object want, Object got) {
    if (!Objects.equals(want, got)) {
      throw new AssertionError("got " + got + ", want " + want);
    }
  }

  static void expectFailure(Class<?> want, KafkaFuture<?> result) throws Exception {
    try {
      result.get();
      expect(want, "success");
    } catch (ExecutionException failure) {
      expect(want, failure.getCause().getClass());
    }
  }
}
