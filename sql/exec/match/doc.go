// Package match implements MATCH_RECOGNIZE. Package timeorder orders the rows of each partition, and package pattern
// finds the matches. This package evaluates the conditions and the measures, and stores the partial matches.
//
// The rows of a match are not stored. Its summary has one register for each value that DEFINE or MEASURES reads: an
// accumulator, or the few values that FIRST or LAST can still return. A long match therefore takes no more state, and no
// more time per row, than a short one.
//
// [Build] is called while the graph is built. An operator belongs to its task.
package match
