// Package metric stores the metrics that SDK workers report as MonitoringInfos: counters, distributions, gauges and so on.
//
// A metric is identified by its URN, type and labels. The type determines how a payload is encoded and how two values
// merge. Attempted metrics include every finished bundle, whether or not its output was used. Committed metrics include
// only bundles whose output was committed.
//
// Invariants:
//
//  1. Merging is commutative and associative, except where an encoding prevents it. Top-N and bottom-N lists do not
//     record N, so a merged list is as long as the longest input. Which subtrees of a trie are truncated depends on
//     when it exceeded its bound. For bundle progress, the later report wins.
//  2. A malformed payload returns an error and changes nothing. It never causes a panic.
//  3. A [Store] holds a limited number of metrics. Further ones are dropped with an error.
//
// The package starts no goroutines. A Store is safe for concurrent use.
//
// The encodings follow Beam's metrics.proto. A bounded trie is truncated as in Beam's SDKs: the largest of the lowest
// subtrees first.
package metric
