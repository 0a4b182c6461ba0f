// Package tpch runs the queries of TPC-H as INSERT jobs on a cluster of real agents, and compares their output with the
// rows that DuckDB returns. Its tests need the build tag integration.
package tpch
