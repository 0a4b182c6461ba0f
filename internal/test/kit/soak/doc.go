// Package soak lets a job live for long under a steady load, and wants its last epochs to cost
// what its first did: in CPU time, memory, open files and disk.
//
// The job is the example clickstream on a cluster of real agents, over a folder that never ends.
// Each epoch that is committed brings one more file, of a minute of clicks; so an epoch has the
// same work whatever else the machine does. Of its users some never go away, most come and go.
//
//	make soak                  an hour; what rises slowly shows after that
//	make soak SOAK_TIME=4m     shows that the harness works
//
// A second soak, make stream-soak, does the same for stream storage: a broker serves transactions, a consumer group and a
// share group while it applies retention, compacts and offloads. Its topics are read back and checked at each sample.
//
// [Judge] compares two windows of what was measured. It knows neither clock nor processes.
package soak
