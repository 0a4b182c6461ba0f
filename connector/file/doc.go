// Package file reads and writes text, CSV, JSON Lines, Avro and Parquet files, uncompressed or compressed with gzip or
// zstd. It also reads ORC and bzip2.
//
// A path may be the URL of a directory in a bucket, in the form that package checkpoint/store/object accepts:
// s3://bucket/folder. A program supports the schemes whose packages it imports: checkpoint/store/s3, which sdk/run
// imports, checkpoint/store/cloud (gs, azblob) and connector/file/hdfs.
//
// A path names a file, a directory or a glob, in which ** matches any number of directories. The enumerator lists the
// path and divides large files into splits, and the readers read the splits. With [Watch] the listing is repeated
// indefinitely, so that files that appear later are read too. With [Follow] the source tails files that grow, such as
// logs.
//
// Terms: a split is a range of one file, or the whole file. A cursor reads one split in one format. A block is a piece
// of a file in memory from which lines are taken. For text and CSV a block is never overwritten once one of its lines
// has been returned, so lines are substrings and need no allocation. A part is an in-progress file of a sink.
//
// The source reads all files that the path matches, except for names that begin with '.' or '_' or end in .tmp or
// .inprogress, which are assumed to be incomplete. It also skips the contents of directories with such names, unless
// the path names them explicitly. A directory such as "_year=2025" is a partition, and is read.
//
// Unless it is tailed, a file must stay as it was when it was discovered. If it is deleted, shrinks, grows or is
// overwritten before it has been read to the end, the source fails with an error that gives the position, because it is
// then unknown which contents were read.
//
// Compression is detected from the first bytes of a file. A corrupt gzip file may yield wrong records before the
// corruption is detected, because the checksum is at the end of the file. zstd likewise has one checksum per frame. A
// compressed file is a single split and is read by one subtask; after a restart it is decompressed again up to the
// saved position.
//
// Invariants:
//
//  1. However a file is divided into splits, each record is read exactly once, and a reader that is restored from a
//     snapshot reads exactly the records that the original reader had not returned.
//  2. A record that cannot be read is passed to ReaderContext.Bad with its position and its first bytes; none is
//     dropped silently. The same holds for an Avro block that is skipped and for the end of a truncated compressed
//     file. A problem with a file as a whole, such as its format or its header, fails the source regardless of the
//     bad-record policy, because all records of the file would be missing.
//  3. A sink's data is at its final path only after Commit, and from then on survives a power failure. Until then it
//     has a hidden name.
//  4. Memory is bounded: a line by MaxRecord, the open parts by MaxOpen, and the files that a watching source tracks by
//     MaxFiles.
//
// Only readers and writers of buckets start goroutines, and Close waits for them. Readers and writers belong to their
// task's goroutine; enumerators and committers belong to the goroutine that calls them.
package file
