package sqlserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/weirflow/weir/api"
)

// Command says how to start the child.
type Command struct {
	// Program is the path of weir.
	Program string
	// Dir is the child's working directory, and holds its temporary files.
	Dir string
	// User is nil for the agent's own user.
	User *syscall.Credential
	// Env has further variables, as NAME=value.
	Env []string
}

// Process is a running child. Its methods may be called from any goroutine.
type Process struct {
	cmd               *exec.Cmd
	clients, requests *net.UnixConn
	sending           sync.Mutex // keeps one message from extending the deadline of another
	frozen            atomic.Bool
}

const (
	// stopWithin is how long the child may take to close its databases.
	stopWithin = 5 * time.Second
	// passWithin is how long the child may leave its queue of sockets full.
	passWithin         = 10 * time.Second
	maxFailure         = 4 << 10
	heartbeatsPerLease = 6
	// frozenAfter is the number of seconds without an answer to a heartbeat after which the child is killed.
	frozenAfter = 10
)

// inherited are the prefixes of the agent's environment variables that the child gets: the settings of Go and the
// system, and the credentials for object storage.
var inherited = []string{"PATH=", "HOME=", "TZ=", "LANG=", "GOMAXPROCS=", "GODEBUG=", "SSL_CERT_", "HTTP_PROXY=", "HTTPS_PROXY=", "NO_PROXY=",
	"AWS_", "AZURE_", "GOOGLE_", "HADOOP_", "STORAGE_EMULATOR_HOST="}

// InheritedEnv returns the variables of this process that a child gets.
func InheritedEnv() []string {
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return !slices.ContainsFunc(inherited, func(prefix string) bool { return strings.HasPrefix(variable, prefix) })
	})
}

// Start starts the child. The caller must call [Process.Run].
func Start(c Command) (*Process, error) {
	clients, theirClients, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer theirClients.Close()
	requests, theirRequests, err := socketPair()
	if err != nil {
		return nil, errors.Join(err, clients.Close())
	}
	defer theirRequests.Close()
	cmd := exec.Command(c.Program, "sql-server") // The argument is for people who list processes.
	cmd.Dir = c.Dir
	cmd.Stderr = os.Stderr
	cmd.ExtraFiles = []*os.File{theirClients, theirRequests}
	cmd.Env = append(InheritedEnv(), Env+"=1", "TMPDIR="+c.Dir)
	cmd.Env = append(cmd.Env, c.Env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Credential: c.User} // Ctrl-C is for the agent.
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(err, clients.Close(), requests.Close())
	}
	return &Process{cmd: cmd, clients: clients, requests: requests}, nil
}

func socketPair() (ours *net.UnixConn, theirs *os.File, err error) {
	syscall.ForkLock.RLock() // Not every system has SOCK_CLOEXEC.
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	theirs = os.NewFile(uintptr(fds[1]), "socket")
	conn, err := adopt(fds[0])
	if err != nil {
		return nil, nil, errors.Join(err, theirs.Close())
	}
	return conn.(*net.UnixConn), theirs, nil
}

// adopt returns the connection of a socket, and closes the descriptor.
func adopt(fd int) (net.Conn, error) {
	f := os.NewFile(uintptr(fd), "socket")
	defer f.Close()
	return net.FileConn(f)
}

// PID returns the child's process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Run configures the child and answers its requests until it exits, and returns why it did. It calls ready when the
// child accepts orders, and stops the child when ctx ends.
func (p *Process) Run(ctx context.Context, config Config, a Agent, ready func()) error {
	defer p.clients.Close()
	defer p.requests.Close()
	var stopping sync.WaitGroup
	defer stopping.Wait()
	exited := make(chan struct{})
	defer close(exited)
	stopping.Go(func() { p.stop(ctx, exited) })
	stopping.Go(func() { p.sendHeartbeats(min(config.Lease/heartbeatsPerLease, time.Second), exited) })
	stopping.Go(p.watch)
	config.AnswerHeartbeats = true
	failure := p.answer(config, a, ready)
	_ = p.cmd.Process.Kill() // It has exited already, unless it broke the protocol.
	err := p.cmd.Wait()
	_ = p.clients.CloseRead() // It ends watch.
	if p.frozen.Load() {
		return fmt.Errorf("its process has not responded for %d s, and was killed", frozenAfter)
	} else if failure == "" && err != nil {
		return fmt.Errorf("its process has exited: %w", err)
	} else if failure == "" {
		return errors.New("its process has stopped")
	}
	return errors.New(api.Shorten(failure, maxFailure))
}

func (p *Process) sendHeartbeats(every time.Duration, exited <-chan struct{}) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		_ = p.send(clientSocket, heartbeat, nil) // A child that has exited needs none.
		select {
		case <-exited:
			return
		case <-tick.C:
		}
	}
}

// watch kills a child that has stopped answering heartbeats. It counts single seconds, so that a pause of the whole host counts as
// only one. The first answer has no deadline, because the program of release 0.3.0 sends none.
func (p *Process) watch() {
	answers := make([]byte, 64)
	for silent := 0; silent < frozenAfter; {
		switch _, err := p.clients.Read(answers); {
		case err == nil:
			silent = 0
		case errors.Is(err, os.ErrDeadlineExceeded):
			silent++
		default:
			return
		}
		_ = p.clients.SetReadDeadline(time.Now().Add(time.Second)) // It fails only if the socket is closed.
	}
	p.frozen.Store(true)
	_ = p.cmd.Process.Kill() // It may have exited meanwhile.
}

func (p *Process) stop(ctx context.Context, exited <-chan struct{}) {
	select {
	case <-exited:
		return
	case <-ctx.Done():
	}
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // It may have exited meanwhile.
	select {
	case <-exited:
	case <-time.After(stopWithin):
		_ = p.cmd.Process.Kill()
	}
}

// Pass gives the child a client's socket, from which nothing has been read. The caller closes its own copy.
func (p *Process) Pass(socket syscall.Conn) error { return p.pass(socket, clientSocket, "") }

// Dial returns a new connection to the child, for a client at an address whose traffic the caller has decrypted.
func (p *Process) Dial(from string) (net.Conn, error) {
	return p.dial(clientSocket, cmp.Or(from, "unknown"))
}

// DialPeer returns a new connection for the child of another server. It gives access to all data, so the caller must have
// authenticated that server.
func (p *Process) DialPeer() (net.Conn, error) { return p.dial(peerSocket, "") }

func (p *Process) dial(kind socketKind, from string) (net.Conn, error) {
	conn, err := p.connect(kind, from)
	if err != nil {
		return nil, err
	}
	return conn, nil
}

func (p *Process) connect(kind socketKind, from string) (*net.UnixConn, error) {
	ours, theirs, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer theirs.Close()
	if err := p.pass(theirs, kind, from); err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	return ours, nil
}

func (p *Process) pass(socket syscall.Conn, kind socketKind, from string) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) { err = p.send(kind, from, syscall.UnixRights(int(fd))) })
	return errors.Join(controlErr, err)
}

func (p *Process) send(kind socketKind, from string, control []byte) error {
	var origin [originSize]byte
	copy(origin[:], from)
	origin[originSize-1] = byte(kind)
	p.sending.Lock()
	defer p.sending.Unlock()
	err := p.clients.SetWriteDeadline(time.Now().Add(passWithin))
	if err == nil {
		_, _, err = p.clients.WriteMsgUnix(origin[:], control, nil)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) { // The child is hung, and only a new one can serve clients.
		_ = p.cmd.Process.Kill()
	}
	return err
}
