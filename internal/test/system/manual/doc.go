// Package manual runs the walk-throughs of the manual as a reader types them: each test takes the commands and files
// from the page itself, runs them in one shell, and compares the output that the page shows.
//
// The tests that need kcat, psql or Python have the build tag integration.
package manual
