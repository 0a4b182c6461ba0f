package netns

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
)

// Bridge joins hosts by veth pairs and a bridge of the kernel. Unlike [Net], it has no rules, and this process carries no
// packets, which suits measurements of throughput. A host's link is its device eth0. A Bridge starts no goroutine.
type Bridge struct {
	name        string
	subnet      byte
	reservation net.Listener
	// undo has the commands that remove what has been made.
	undo []string
}

// OpenBridge makes hosts 1 to n. The prefix is as for [Open].
func OpenBridge(prefix string, n int) (*Bridge, error) {
	if err := possible(); err != nil {
		return nil, err
	}
	if err := sweep(prefix); err != nil {
		return nil, err
	}
	subnet, reservation, err := reserveSubnet(os.Getpid())
	if err != nil {
		return nil, err
	}
	b := &Bridge{name: fmt.Sprint(prefix, os.Getpid()), subnet: subnet, reservation: reservation}
	for host := range n + 1 {
		if err := b.add(host); err != nil {
			return nil, errors.Join(fmt.Errorf("netns: make host %d: %w", host, err), b.Close())
		}
	}
	return b, nil
}

// namespace returns the name of a host's namespace. Host 0 needs none, so the bridge is in that one.
func (b *Bridge) namespace(host int) string { return fmt.Sprintf("%s-%d", b.name, host) }

func (b *Bridge) add(host int) error {
	namespace := b.namespace(host)
	if err := ip("netns", "add", namespace); err != nil {
		return err
	}
	b.undo = append(b.undo, "netns del "+namespace)
	atBridge := "-n " + b.namespace(0)
	atHost := "-n " + namespace
	link := "eth0"
	first := atHost + " link set lo up"
	if host == 0 {
		atHost = ""
		link = namespace
		first = atBridge + " link add name switch up type bridge"
		b.undo = []string{"link del " + link, b.undo[0]} // It would go with the namespace, but only some time later.
	}
	for _, command := range []string{
		first,
		fmt.Sprintf("%s link add %s type veth peer name port%d netns %s", atHost, link, host, b.namespace(0)),
		fmt.Sprintf("%s link set port%d master switch up", atBridge, host),
		fmt.Sprintf("%s addr add %s/24 dev %s", atHost, b.Addr(host), link),
		fmt.Sprintf("%s link set %s up", atHost, link),
	} {
		if err := ip(strings.Fields(command)...); err != nil {
			return err
		}
	}
	return nil
}

// Addr returns a host's address.
func (b *Bridge) Addr(host int) string { return fmt.Sprintf("10.%d.0.%d", b.subnet, host+1) }

// Wrap returns the command in front of one that is to run on a host, which must not be 0.
func (b *Bridge) Wrap(host int) []string { return []string{"ip", "netns", "exec", b.namespace(host)} }

// Cap limits the bytes per second that a host sends, including headers, with a token bucket. A packet that would wait for
// more than 100 ms is dropped.
func (b *Bridge) Cap(host, rate int) error {
	return ip(strings.Fields(fmt.Sprintf("netns exec %s tc qdisc replace dev eth0 root tbf rate %dbit burst 32kb latency 100ms", b.namespace(host), 8*rate))...)
}

// Uncap removes the limit of a host that has one.
func (b *Bridge) Uncap(host int) error {
	return ip("netns", "exec", b.namespace(host), "tc", "qdisc", "del", "dev", "eth0", "root")
}

// Close removes the hosts, whose processes must have ended.
func (b *Bridge) Close() (err error) {
	for _, command := range b.undo {
		err = errors.Join(err, ip(strings.Fields(command)...))
	}
	return errors.Join(err, b.reservation.Close())
}
