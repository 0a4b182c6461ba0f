// Package inspect defines the requests and responses of the HTTP API with which the web UI looks into a cluster: its
// addresses, its lineage, the objects of its databases, and the decoded records of its streams.
package inspect

// Endpoints has the addresses at which clients reach the server that has answered.
type Endpoints struct {
	// HTTP is the URL of the HTTP API.
	HTTP string `json:"http"`
	// Kafka is the bootstrap address. It is absent if the server stores no streams.
	Kafka string `json:"kafka,omitempty"`
	// Postgres is the address of the SQL server, if there is one.
	Postgres string `json:"postgres,omitempty"`
	// TLS reports that clients must use TLS.
	TLS bool `json:"tls,omitempty"`
	// Tokens reports that clients need a token.
	Tokens bool `json:"tokens,omitempty"`
}

// MaxLinks is the number of links in a [Lineage].
const MaxLinks = 20_000

// Lineage lists the jobs and database objects that read and write streams. The catalog has the dependencies among the objects.
type Lineage struct {
	// Links has at most 20,000 elements.
	Links []Link `json:"links"`
	// Gaps says which links may be missing, and why.
	Gaps []string `json:"gaps,omitempty"`
}

// Link connects a stream to either a job or an object of a database.
type Link struct {
	Stream string `json:"stream"`
	// Writes is false for a reader.
	Writes   bool   `json:"writes,omitempty"`
	Job      string `json:"job,omitempty"`
	Database string `json:"database,omitempty"`
	// Object is the object's id in the catalog.
	Object string `json:"object,omitempty"`
}

// AskInputs asks a coordinator for the IDs of the streams that its job reads, as a JSON array.
const AskInputs = "inputs"

// Object has the columns of an object of a database, and the operators of its job.
type Object struct {
	// Columns requires the role data.
	Columns []Column `json:"columns"`
	// Operators has at most 1,000 elements. It is empty if no job has run for the object since the SQL server started.
	Operators []Operator `json:"operators"`
}

// Column is a column of a relation.
type Column struct {
	Name    string `json:"name"`
	Type    string `json:"type"`
	NotNull bool   `json:"not_null,omitempty"`
	Comment string `json:"comment,omitempty"`
}

// Operator is an operator of the job of a source, materialized view or sink. Its counters start with the job.
type Operator struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Arguments are those that EXPLAIN shows. They require the role data.
	Arguments string `json:"arguments,omitempty"`
	// Inputs has the ids of the upstream operators.
	Inputs      []string `json:"inputs"`
	Parallelism int64    `json:"parallelism"`
	RowsIn      int64    `json:"rows_in"`
	RowsOut     int64    `json:"rows_out"`
	StateBytes  int64    `json:"state_bytes"`
}
