package inspect

import "github.com/weirflow/weir/api/streams"

// Limits of a [Search].
const (
	MaxSearchRecords = 1000
	MaxFilterBytes   = 1000
)

// Search is a request for the decoded records of a stream that match a filter.
type Search struct {
	// ID is the ID of the stream. If it is set, the request fails for a later stream with the same name.
	ID string `json:"id,omitempty"`
	// Ranges are searched in turns. Their offsets are limited to those of the retained and committed records.
	Ranges []Range `json:"ranges"`
	// Backward starts at the end of each range.
	Backward bool `json:"backward,omitempty"`
	// Filter is a text that the key, the value or a header must contain, regardless of case. A filter such as
	// customer.city=Oslo also selects the records whose key or value has this field with exactly this value.
	Filter string `json:"filter,omitempty"`
	// Limit is the maximum number of records, up to 1000; default 100. A response also ends after about 1 MiB or one second.
	Limit int `json:"limit,omitempty"`
}

// Range is the offsets of a partition from start up to, but not including, end.
type Range struct {
	Partition int32 `json:"partition"`
	Start     int64 `json:"start"`
	End       int64 `json:"end"`
}

// Found is the result of a search.
type Found struct {
	Matches []Match `json:"matches"`
	// Searched is the number of records that were compared with the filter.
	Searched int64 `json:"searched"`
	// Rest has the ranges for the next request. It is empty when the search is complete.
	Rest []Range `json:"rest"`
}

// Match is a record, with the decoded form of a key or value that begins with a schema id.
type Match struct {
	Record streams.Record `json:"record"`
	Key    *Decoded       `json:"key,omitempty"`
	Value  *Decoded       `json:"value,omitempty"`
}

// Decoded is a key or value as JSON, or the reason why it could not be decoded.
type Decoded struct {
	SchemaID int `json:"schema_id"`
	// Type is AVRO, PROTOBUF or JSON. It is absent if the registry lacks the schema.
	Type  string `json:"type,omitempty"`
	JSON  string `json:"json,omitempty"`
	Error string `json:"error,omitempty"`
}
