// Package warehouse tests the SQL server in real agents: examples/warehouse, access control, kills of the SQL server's
// process and of its agent, and the loss of disks.
//
// TestFaults runs clusters in network namespaces, with everything stored in weir://. Clients on every agent record a
// history (workload_test.go), while a seed chooses faults and the moments of backups (faults_test.go). Each backup is
// restored to another cluster (restored_test.go), and counts as one read of everything. checker_test.go checks the history.
package warehouse
