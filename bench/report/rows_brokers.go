//go:build unix

package main

import "github.com/weirflow/weir/bench/report/page"

// ofBrokers is the section about stream storage on several brokers.
func ofBrokers() page.Section {
	series := func(name string) page.Side {
		return page.Side{Name: "Weir", Command: []string{".cache/bin/bench-scaling", name}, AllRounds: true}
	}
	beside := func(name, what string, peer page.Side) page.Row {
		peer.Name = "Peer"
		return page.Row{Name: "brokers-" + name, What: what, Sides: []page.Side{series(name), peer}}
	}
	return page.Section{Name: "brokers", Title: "Stream storage on several brokers", Figures: true, Text: brokersText, Rows: []page.Row{
		beside("shares", "against the same agents with one broker", page.Side{Together: true}),
		beside("links", "links of 2 MB/s, against Kafka", series("kafka-links")),
		beside("join", "a fourth broker, against Kafka", series("kafka-join")),
		beside("root", "moves, and the ceiling of the root", page.Side{Missing: "no other system is measured"}),
	}}
}

const brokersText = `[Each broker](../bench/scaling) has a network namespace, and all share one machine's cores and disk with the clients. The table therefore shows how the work is
divided, and the throughput when links are the limit. Weir has three servers, and uses TLS; Kafka uses none, and does not sync. Both keep three replicas.
An idempotent franz-go producer writes records of 1 kB to 48 partitions, 16 to each in turn. The consumers check every record. The rounds of a row share a cluster.

* **Shares.** Three consumer groups read 49 MB in each round. Bytes are those sent and received, and idle work is subtracted. In the peer, the leader serves all
  partitions: it is ` + "`bin/weir-baseline` if that build exists, and otherwise has `streams.spread: false`" + `.
* **Links.** A token bucket lets each broker send 2 MB/s, including headers. A record goes to two replicas and one consumer, so the links allow a third of their sum.
  A round takes 3 s, and the producer is at most a second ahead of the consumer.
* **A fourth broker** joins under the same caps, with 25 MB stored and 0.5 MB/s arriving. Weir has a new cluster in each round. Its time runs from the start of the
  process until the balancer has given it at least 9 partitions. Kafka's broker is already running, and its time is that of the smallest even reassignment, without
  a throttle. Copied records are counted in the new broker's files, and a dash means none.
* **The root** has three agents and no caps. A pause is the slowest write during a move, by a producer that sends one record at a time and retries after 10 ms.
  The ceilings have 64 clients. A transaction writes one record to each of the two other brokers.`
