// Package ports reserves ports for the servers that a test starts in other processes.
//
// A port that is found by listening on port 0 can be given to any outgoing connection before the server has bound
// it, or while the server is down. Reserved ports are below the range that systems use for outgoing connections.
//
// Invariant: a block of ports belongs to the process that listens on the port before it, so a reservation holds
// between processes and checkouts, and ends with its process.
//
// All functions may be called from any goroutine.
package ports

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
)

// Block is the number of consecutive ports in a reservation.
const Block = 7

const (
	lowest, highest = 10_000, 32_000
	tries           = 1000
)

// Reserve returns the first of [Block] ports that are free on host, for TCP and UDP. Closing the reservation releases them.
func Reserve(host string) (first int, reservation io.Closer, err error) {
	for range tries {
		lock := lowest + (Block+1)*rand.IntN((highest-lowest)/(Block+1))
		var listener net.Listener
		if listener, err = net.Listen("tcp", address(host, lock)); err != nil {
			continue
		}
		if err = free(host, lock+1); err == nil {
			return lock + 1, listener, nil
		}
		err = errors.Join(err, listener.Close())
	}
	return 0, nil, fmt.Errorf("ports: there are no free ports on %s: %w", host, err)
}

// test is the part of testing.TB that Address needs. Programs that import this package do not link testing.
type test interface {
	Fatal(args ...any)
	Cleanup(func())
}

// Address returns an address on 127.0.0.1 that is reserved until the test ends.
func Address(t test) string {
	port, reservation, err := Reserve("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = reservation.Close() })
	return address("127.0.0.1", port)
}

func address(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// free returns an error if any port of the block is in use.
func free(host string, first int) error {
	for port := first; port < first+Block; port++ {
		tcp, err := net.Listen("tcp", address(host, port))
		if err != nil {
			return err
		}
		udp, err := net.ListenPacket("udp", address(host, port))
		if err == nil {
			err = udp.Close()
		}
		if err := errors.Join(err, tcp.Close()); err != nil {
			return err
		}
	}
	return nil
}
