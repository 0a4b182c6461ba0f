// Package flink has the texts that Flink runs in the benchmarks, so that Weir runs the same ones.
package flink

import "embed"

// Texts are sql/views.sql, which defines the views over the table of events, and a file for each query of Nexmark, such
// as sql/q5.sql.
//
//go:embed sql/*.sql
var Texts embed.FS
