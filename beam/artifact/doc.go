// Package artifact implements Beam's artifact staging and retrieval services. A client stages the dependencies of its
// pipeline's environments, and the job's workers retrieve them.
//
// Terms:
//
//   - A dependency is an ArtifactInformation of an environment: a type (file, URL, embedded bytes) and a role (what the
//     worker does with it), each with a payload.
//   - A session is the staging of one job, under a token that only its client knows.
//   - A blob is the content of a dependency, stored per job under its SHA-256.
//
// The client opens a stream and sends its token. For each environment the service then asks the client to resolve the
// dependencies, and to send the content of each. Workers see every dependency as a file that is identified by its hash.
//
// Invariants:
//
//  1. No name or path from a client reaches this host's file system. Blobs are stored under a token that the service
//     generated, and under their hash. A staged name, which a worker uses as a path, is rejected if it escapes its
//     directory.
//  2. A staged artifact is complete, and matches the hash in the pipeline if there is one.
//  3. A failed staging leaves no data, and may be retried. Repeating a successful one requests nothing.
//  4. Storage is limited per artifact, per job and in total. A client that sends nothing for Options.Stall fails.
//  5. A worker can retrieve only the artifacts of its own job.
//
// All methods are safe for concurrent use. Each open staging stream has two goroutines, for which Close waits.
//
// The protocol is defined in Beam's beam_artifact_api.proto.
package artifact
