// Package sqllogic reads files in the sqllogictest format, compares results with those that the files expect, and counts the
// outcomes. The tests of sql/session and database/pgwire use it to run the suites of other projects.
//
// The unit of counting is a statement or query record, identified by its file and line:
//
//   - A record that runs several times, because its file is included several times, counts once, and must pass each time.
//   - Records that are meant for another engine (onlyif, skipif) are not run.
//   - Settings, FLUSH, ANALYZE, VACUUM, CREATE INDEX and DROP INDEX are [Record.Auxiliary]. They never count.
//   - A record that expects an error and gets one is counted apart, since an engine that rejected everything would pass it.
//   - The directives let and system are not run, and their variables are not substituted.
package sqllogic
