package table

// Version is a point in a table's history that can be read again, together with the position where later changes begin.
// Examples are a snapshot of a lakehouse table with the offsets of the topic that it was written from, and a database
// snapshot with its position in the WAL or binlog.
type Version struct {
	// ID is the connector's identifier for the version.
	ID string `msgpack:"id"`
	// After is the position where the later changes begin.
	After Position `msgpack:"after"`
}

// Position is a position in a changelog stream, with one entry for each partition of the stream, such as a topic's
// partitions with their offsets. An unpartitioned stream has the single key "". The connector defines the format of the
// values, which are passed to its own readers.
type Position map[string]string
