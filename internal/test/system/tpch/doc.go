// Package tpch runs the queries of TPC-H on real agents, as INSERT jobs on a cluster and as materialized views under changes and
// kills, and compares their output with the rows that DuckDB returns. Its tests need the build tag integration.
package tpch
