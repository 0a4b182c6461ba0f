package gossip

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

const (
	// maxSeeds bounds the number of resolved seed addresses.
	maxSeeds = 64
	// maxSeedFile bounds a file of seeds, in bytes.
	maxSeedFile = 64 << 10
)

// Resolver is the subset of net.Resolver that resolves seeds.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
}

// resolveSeeds resolves seeds to distinct addresses. If some seeds fail, it returns an error and the other addresses.
//
//	10.0.0.1:7401, [::1]:7401, host:7401   an address, or all addresses of a name
//	10.0.0.1, host                         the same, at the default port
//	srv:_weir._tcp.example.org             hosts and ports from SRV records
//	file:/etc/weir/seeds                   one of the above per line; # begins a comment
func resolveSeeds(ctx context.Context, seeds []string, port int, r Resolver) (list []string, err error) {
	var errs []error
	add := func(found []string, err error) {
		if err != nil {
			errs = append(errs, err)
		}
		for _, a := range found {
			if !slices.Contains(list, a) && len(list) < maxSeeds {
				list = append(list, a)
			}
		}
	}
	for _, seed := range seeds {
		name, isFile := strings.CutPrefix(seed, "file:")
		if !isFile {
			add(resolveSeed(ctx, seed, port, r))
			continue
		}
		lines, err := readSeeds(name)
		add(nil, err)
		for _, line := range lines {
			add(resolveSeed(ctx, line, port, r))
		}
	}
	return list, errors.Join(errs...)
}

// readSeeds reads a seed file. The file is read on every attempt, because it may change.
func readSeeds(name string) (lines []string, err error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("gossip: seeds: %w", err)
	}
	defer f.Close()
	in := bufio.NewScanner(io.LimitReader(f, maxSeedFile))
	for in.Scan() {
		line, _, _ := strings.Cut(in.Text(), "#")
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "file:") {
			return nil, fmt.Errorf("gossip: seeds: %s refers to another file, %.100q, which is not supported: copy its lines into this one", name, line)
		}
		if line != "" && len(lines) < maxSeeds {
			lines = append(lines, line)
		}
	}
	if err := in.Err(); err != nil {
		return nil, fmt.Errorf("gossip: seeds: read %s: %w", name, err)
	}
	return lines, nil
}

func resolveSeed(ctx context.Context, seed string, port int, r Resolver) (list []string, err error) {
	if record, ok := strings.CutPrefix(seed, "srv:"); ok {
		_, hosts, err := r.LookupSRV(ctx, "", "", record)
		if err != nil {
			return nil, fmt.Errorf("gossip: seed %s: %w", seed, err)
		}
		var errs []error
		for _, h := range hosts[:min(len(hosts), maxSeeds)] {
			found, err := resolveHost(ctx, strings.TrimSuffix(h.Target, "."), int(h.Port), r)
			list = append(list, found...)
			errs = append(errs, err)
		}
		return list, errors.Join(errs...)
	}
	host, text, err := net.SplitHostPort(seed)
	if err != nil {
		host = strings.Trim(seed, "[]")
	} else if port, err = strconv.Atoi(text); err != nil || port < 1 || port > 65535 {
		return nil, fmt.Errorf("gossip: seed %.200q: %.20q is not a port", seed, text)
	}
	if host == "" || strings.ContainsAny(host, "/ \t") {
		return nil, fmt.Errorf("gossip: seed %.200q must be an address, a host name, srv:NAME or file:PATH", seed)
	}
	return resolveHost(ctx, host, port, r)
}

func resolveHost(ctx context.Context, host string, port int, r Resolver) (list []string, err error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []string{netip.AddrPortFrom(ip.Unmap(), uint16(port)).String()}, nil
	}
	ips, err := r.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, fmt.Errorf("gossip: seed %s: %w", host, err)
	}
	for _, ip := range ips {
		list = append(list, netip.AddrPortFrom(ip.Unmap(), uint16(port)).String())
	}
	return list, nil
}
