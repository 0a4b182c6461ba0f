// Package storetest provides test support for checkpoint storage: the conformance suite for all storages ([Run]), a
// fencing test with competing attempts ([Attempts]), a fault-injecting storage ([Faulty]), and a minimal S3 server
// ([NewS3]).
//
// Invariants: all randomness comes from a seed, and every operation that a Faulty acknowledges was performed.
// Everything is safe for concurrent use. The only goroutines started are those of the S3 server, which its Close ends.
package storetest
