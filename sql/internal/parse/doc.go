// Package parse reads SQL: text to tree.
//
// The language is PostgreSQL's, with what Flink has for streams: tables with watermarks and connectors, windows as table functions,
// joins with a table as of a time. A name without quotes folds to lower case. A table may be named by the path of its files:
//
//	SELECT page, count(*) FROM 'clicks/*.jsonl' GROUP BY page
//
// Words: a statement is what ends in a semicolon; a query gives rows; a place is line and column in the text, from 1.
//
// Invariants:
//
//  1. No text makes it panic. A text has [MaxSize] bytes at most, and what nests in it [MaxDepth] levels.
//  2. What it refuses is an [*Error], which says where, which word, and what to write in its place.
//  3. The text that a tree prints as is parsed to the same tree.
//
// The tree says nothing of what names and types mean: that is the planner's part. Nothing here keeps a state; any goroutine may call it.
package parse
