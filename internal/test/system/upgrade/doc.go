// Package upgrade tests what a new version promises to the users of every release: their programs still compile, and
// their jobs resume.
//
// testdata has a folder for each release, named by its commit and written by make released. It holds the release's
// exported declarations, and archives of jobs that the release was killed in, each with its input, state and output.
// The integration tests also build each release from the git history, and run it beside today's version.
//
// Invariants:
//
//  1. This package and command job call only what the first release has, because they are built with every release.
//  2. The results of [Build] depend on [Config.Events] alone, not on how records interleave.
package upgrade
