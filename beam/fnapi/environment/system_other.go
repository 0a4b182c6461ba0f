//go:build unix && !linux

package environment

import "syscall"

// attributes make the process the leader of a new process group.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// wait waits for the process to exit, and kills its group.
func (p *process) wait() error {
	err := p.cmd.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.killLocked()
	p.mu.reaped = true
	return err
}

// binaryDirs is implemented only on Linux.
func binaryDirs(int) []string { return nil }
