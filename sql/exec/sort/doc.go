// Package sort implements ORDER BY, and the ranking functions of jobs without checkpoints.
//
// Rows are sorted as bytes: a normalised key of package sortkey, with the encoded row as its value. For a global order,
// each task sorts its rows into runs (partialSort), and one task merges them (mergeSort). With a limit, a task drops most
// rows after computing only their key. For an order within partitions, the rows are exchanged by their partition, and
// each task sorts its share with a [PartitionSorter], which package window uses too. Both forms spill when the memory
// pool refuses them, and emit their rows at the end of the input.
//
// [Build] is called while the graph is built. An operator or a PartitionSorter belongs to one task.
package sort
