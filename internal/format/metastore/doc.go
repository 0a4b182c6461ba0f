// Package metastore is a client of the Hive Metastore's Thrift API, for the connectors of Hive and Iceberg tables.
//
// The binary protocol is that of apache/thrift. Hive publishes no Go bindings of hive_metastore.thrift, and generated
// bindings would drop the fields of a newer server when a table is read and then altered. Messages are therefore
// decoded to a [Struct], which keeps all fields, and this package knows the ids of those that it uses.
//
// Invariants:
//
//  1. A call waits at most for the timeout to borrow a connection, and as long for each server. It ends with its context.
//  2. A response is rejected before it takes more than maxMessage bytes of memory.
//  3. A request that changes something is sent again only if the server has rejected it. After an error other than an
//     [Exception], its outcome is unknown.
//
// A [Client] belongs to one goroutine, and starts none. The clients of a process share their connections.
package metastore
