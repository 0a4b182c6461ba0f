// Package upgrade tests what a new version promises to the users of every release: their programs still compile, their
// jobs resume, and their streams and databases open.
//
// testdata has a folder for each release, named by its commit and written by make released. It holds the release's
// exported declarations, and archives of what the release was killed in: jobs with their input, state and output,
// streams in each kind of storage, and a database. The tests open the archives of every release.
//
// The integration tests also build the latest release from the git history, and run it beside today's version: they
// upgrade clusters and roll them back, and resume CDC and REPLICATE jobs on live servers. WEIR_ALL_RELEASES=1 selects all
// releases, and WEIR_CACHE names a directory that keeps their programs.
//
// Invariants:
//
//  1. This package and command job call only what the first release has, because they are built with every release.
//  2. The results of [Build] depend on [Config.Events] alone, not on how records interleave.
//  3. An archive opens in any directory, on any ports and at any later time.
package upgrade
