// Package pgwire serves a [database.Server] over PostgreSQL's frontend/backend protocol, versions 3.0 and 3.2.
//
// One goroutine serves a connection: it reads a message, runs it and appends the answer to a buffer. A round trip of
// small messages therefore costs one read and one write system call. Package pgproto3 decodes and encodes the messages,
// except for rows, which are written straight from vectors. Framing is done here, because pgproto3 allocates the size
// that a message claims before any of it has arrived.
//
// Invariants:
//
//  1. Only the connection's goroutine writes to the client, and it holds no lock while it does. A slow client blocks
//     nobody else.
//  2. Every error aborts the transaction, whether it comes from the database or from this package.
//  3. Memory for a message is allocated as its bytes arrive.
//
// docs/reference/postgres-protocol.md lists the types, messages, COPY options and limits.
package pgwire
