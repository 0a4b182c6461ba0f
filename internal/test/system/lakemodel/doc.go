// Package lakemodel tests the Iceberg and Delta Lake connectors against a model, while another engine administers the
// table.
//
// A seed selects a kind of table and a script. One SQL job appends or upserts rows, and a second one follows the table
// or its change feed; both are stopped and killed. pyiceberg, DuckDB or deltalake meanwhile change the table's rows,
// schema, partitioning, references and properties, maintain it, and replace it. Weir itself alters and truncates it. The
// test knows no faults. It requires that:
//
//  1. Outside readers, Weir's own reader and the follower's output have the rows of the model, unless the job that would
//     cause a difference has stopped with a message that names the table and a remedy.
//  2. The job works again after that remedy.
//  3. No job stops unless an operation has given it a reason.
//  4. The table's schema, partitioning, properties and references are as the other engine left them, and the snapshots
//     that it retains can still be read and have their rows.
//
// The test needs the build tag integration, and WEIR_LAKE and WEIR_CATALOG as make integration sets them.
// WEIR_LAKE_SEEDS is the number of seeds, and WEIR_LAKE_SEED the first one. WEIR_BINARY replaces the command that the
// test builds.
package lakemodel
