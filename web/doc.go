// Package web is the HTTP API of a cluster.
//
// Terms: a [Backend] is the cluster that the API serves; a route is one method and path, with the role that it
// requires; the caller is the owner of the request's token; the audit log has an entry for each request that changes
// something, runs SQL, reads data or is rejected.
//
// Invariants:
//
//  1. What a request may ask for is known before it reaches the Backend: method, path, query,
//     size and form are checked here, and the role of the caller. Names and hashes are
//     of a form that is no path.
//  2. Every error has one shape, [api.ErrorBody]. What is not an [api.Error] is written to the
//     log and told as "internal" with the number of the request.
//  3. Memory is bounded: bodies, headers, connections, requests at one time, uploads, streams, and
//     who is counted for rate limits. Every read and write has a deadline.
//  4. Without TLS and tokens a listener is on loopback, see [Exposure]; there requests of other
//     sites' pages and names are refused, so that a browser on the same host is no way in.
//  5. The routes and the types of api are all there is in openapi.yaml, and nothing else: a
//     test makes it from them.
//  6. The role read sees no text that a job's program has produced, because it may quote records: see redact.go.
//
// A [Server]'s methods may be called from any goroutine. Serve returns when all that it
// started has ended.
package web
