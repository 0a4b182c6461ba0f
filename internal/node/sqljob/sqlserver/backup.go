package sqlserver

import "net"

// DialBackup returns a connection on which the child takes part in a backup.
func (p *Process) DialBackup() (net.Conn, error) { return p.dial(backupSocket, "") }
