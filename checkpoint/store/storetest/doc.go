// Package storetest provides test support for checkpoint storage: the conformance suite for all storages ([Run]), a
// fencing test with competing attempts ([Attempts]), a fault-injecting storage ([Faulty]), a minimal S3 server
// ([NewS3]), and servers of the three clouds that verify temporary credentials ([NewClouds]).
//
// Invariants: all randomness comes from a seed, and every operation that a Faulty acknowledges was performed.
// Everything is safe for concurrent use. The only goroutines started are those of the servers, which end when they are closed.
package storetest
