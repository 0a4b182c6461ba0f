// Package fnapi is the runner's side of Beam's Fn API. It runs bundles on SDK harnesses over the five gRPC streams that
// a harness opens: control, data, state, logging and status.
//
// Terms:
//
//   - A worker is one SDK harness, identified by the worker_id in its gRPC metadata.
//   - A descriptor (ProcessBundleDescriptor) lists a bundle's transforms and its input and output streams.
//   - A bundle is one execution of a descriptor over some input: a ProcessBundle instruction.
//   - A [Stream] is a logical stream on the data channel: a bundle's bytes for one transform or timer family.
//   - A chunk is a part of such a stream, as the worker sent it.
//
// [Services] serves the workers of all jobs on one port. [Services.Add] registers a worker before package environment
// starts it. [Worker.Begin] starts a bundle; the caller sends input with [Bundle.SendTo] and receives output in a [Sink].
//
// Invariants:
//
//  1. No call blocks on a worker, and no Sink method may block, except Spill. Slow operations complete with a call to
//     the Sink or to a callback.
//  2. A bundle succeeds once its response, the last chunk of each output stream, and the metadata of each reported
//     metric have arrived. Sink.Done is called once, and is the last call to the Sink.
//  3. Whatever a worker sends, at worst that worker and its bundles fail. The [Error] names the job, environment,
//     worker and instruction. Other workers are not affected.
//  4. Unreleased data from a worker is limited to Options.Inbound plus one message. If nothing is released for
//     Options.SpillAfter, the worker's bundles are asked to spill. After Options.Stall the bundle that holds the most
//     fails, so that one stuck consumer cannot block the others for ever. Data queued for a worker is limited by
//     backpressure: SendTo tells the sender when to pause.
//  5. Elements are opaque bytes. This package never decodes them.
//
// Services and Worker are safe for concurrent use. The sending methods of a Bundle belong to one goroutine. A Sink is
// called from the goroutines of the worker's streams, and its Output and Timers from one at a time. No lock is held
// during a callback.
//
// The protocol is defined in Beam's beam_fn_api.proto and at https://s.apache.org/beam-fn-api.
package fnapi
