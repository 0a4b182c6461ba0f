// Package parse parses SQL text into syntax trees, and prints them.
//
// The dialect is PostgreSQL's, with Flink's extensions for streams: tables with watermarks and connectors, windowing
// table functions and temporal joins. An unquoted name is folded to lower case. A path in single quotes names a table
// of files:
//
//	SELECT page, count(*) FROM 'clicks/*.jsonl' GROUP BY page
//
// Invariants:
//
//  1. No input causes a panic. The text has at most [MaxSize] bytes and [MaxDepth] levels of nesting.
//  2. Every error is an [*Error], with the position, the offending token and a remedy.
//  3. Parsing the printed form of a tree gives the same tree.
//
// The binder gives names and types their meaning. This package has no state, so any goroutine may use it.
package parse
