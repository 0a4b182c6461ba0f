// Package exec runs queries: it makes a graph of a plan, whose operators are those of the engine.
//
// Columns within a chain, rows between chains. What flows along an edge within a task is a [table.Chunk]: some thousand rows, column by
// column. A filter only names the rows that it chooses, an expression is a loop over vectors, and no value is boxed. Where rows are to meet by a
// key, a row becomes a record of a type that all queries share: its key and the rest, each packed into bytes. By these the engine does there what it does for any
// pipeline: the router finds a row's task by the hash of its key, records under way are saved and dealt out anew one by one, state lies in
// key groups and moves with them, on disk where there is one, and books count rows. None of it knows of SQL.
//
// A bounded join with a small build side needs no such exchange. That side is broadcast to one hash table in each
// process, which the other side probes within its chain. See buildStage.
//
// The next thing to try would be chunks in exchanges as well. Their rows belong to many keys: a chunk would have to be cut into one for each key
// group, as nobody knows the parallelism of who reads a saved one, and such parts have a few rows each. Or rows of structs that are made at run
// time (reflect.StructOf): each query would compile codecs, and each operator handle memory by addresses. Groups are combined before the exchange, so
// that what goes through it is little as a rule.
//
// Words: a program is a compiled expression, a choice a compiled condition. A partial is what is known of an aggregate of some rows, and can be added to another.
//
// Invariants:
//
//  1. A chunk that was sent does not change, as its receivers share it.
//  2. Keys that are equal in SQL have equal bytes: 1.0 and 1.00, both zeros, all NaNs.
//  3. Nothing is held back over a barrier but in the engine's state. What is sent at the end of the input is out of it then, so that a job which goes on
//     behind that end sends nothing twice. What needs the whole of its input sends nothing where the job is stopped before.
//
// A graph's operators belong to their tasks. [Build] and [Result] may be called by any goroutine.
package exec
