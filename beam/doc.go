// Package beam runs Apache Beam's portable pipelines. A pipeline proto becomes an ordinary job graph, whose operators
// run the user's code in SDK harnesses (called workers here) through the Fn API.
//
// Subpackages:
//
//   - artifact: the artifact staging and retrieval services.
//   - coder: Beam's standard coders, decoded in place.
//   - fnapi: the runner's side of the Fn API, which runs bundles on workers.
//   - jobfile: the file in which a cluster stores and distributes a job.
//   - jobservice: the Job API, with which clients prepare, run and monitor jobs.
//   - metric: the metrics that workers report, and how they are merged.
//   - stage: the operators that execute a plan, and their graph.
//   - statecache: an optional state cache for Go SDK workers.
//   - translate: validation, expansion and fusion of a pipeline into stages.
//   - urn: Beam's URNs for transforms, coders, environments and so on.
//   - window: the windows, triggers and panes of GroupByKey, as a pure state machine.
//
// The protocol messages come from github.com/apache/beam/sdks/v2/go/pkg/beam/model.
package beam
