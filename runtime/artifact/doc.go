// Package artifact is a content-addressed store of job programs on an agent's disk.
//
//	Put (upload) ──┐  hash while writing          ┌── Use: path of a file that can be executed
//	               ├─► tmp-N ─ fsync ─ rename ─► HEX
//	Fetch (agent) ─┘                              └── Get: its bytes, for another agent
//
// A [Hash] is the SHA-256 of a program, written as "sha256:" and 64 hex digits. A program is pinned from Use until its
// release, wanted while a known job references it (Want), and recent for Options.Keep after its last use.
//
// Invariants:
//
//  1. A file that is named by a hash is complete, because it was synced under a temporary name. Later corruption is
//     detected at the first Use in each process, before the program is executed.
//  2. No path comes from outside: file names are derived from the 32 bytes of a Hash.
//  3. An incomplete write leaves no file, whether it ends with an error, a full disk or a crash (Open cleans up).
//  4. Pinned, wanted and recent programs are not collected. A program that does not fit into the rest of the budget is
//     rejected.
//  5. Concurrent fetches of one program share a transfer, and the number of transfers is bounded.
//
// All methods may be called from any goroutine. A fetch runs on a goroutine of the Store, which is cancelled when no
// caller waits for it any more; Close waits for all of them.
package artifact
