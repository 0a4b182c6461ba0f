// Package translate turns a Beam pipeline into an execution [Plan]. It is a pure function of the protos. An error says
// what is not supported, in which transform, and what to do.
//
// The phases: validate the pipeline's requirements against the runner's capabilities (unsupported.go, windowing.go);
// flatten composites into leaves, except those that the runner expands itself (expand.go: lifted combines, splittable
// DoFns); fuse leaves of the same environment into stages (fuse.go); build each stage's bundle descriptor (bundle.go).
//
// Terms:
//
//   - A node is a leaf transform. The runner executes Impulse, GroupByKey, Flatten, Reshuffle and TestStream; an SDK
//     executes all others in an environment.
//   - A stage is a set of nodes of one environment that a worker executes in one bundle. It has one main input, and
//     reads side inputs over the state channel.
//   - A step is a stage or a runner node. Each step becomes an operator.
//   - A collection is a PCollection that passes between steps in encoded form.
//
// Invariants:
//
//  1. Steps form a DAG, side inputs included, so they have a topological order.
//  2. All producers and consumers of a collection use the same encoding. If the pipeline's coders differ around a
//     runner node, a worker transcodes.
//  3. A stateful or splittable transform is the root of its stage.
//  4. A stage never produces its own side input, even indirectly. Elements reach the transform that reads a side input
//     in the windows in which they entered the stage, so the runner can buffer them until the side input is ready. In a
//     streaming pipeline this delays no other transform.
//  5. A step is named after a transform, and has the same name on every submission of the same pipeline, because a
//     savepoint identifies operators by name.
//
// A Plan is immutable after [New], and safe for concurrent use.
//
// Fusion follows Beam's greedy fuser, except for the rules on side inputs.
package translate
