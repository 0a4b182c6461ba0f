// Package warehouse tests the SQL server in real agents: examples/warehouse, access control, and kills of the SQL
// server's process and of its agent.
package warehouse
