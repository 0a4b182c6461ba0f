//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/weirflow/weir/internal/test/kit/leaders"
)

// storedBytes is the size of the topic when a fourth broker joins.
const storedBytes = 32 * partitions * runLength * recordSize

// newcomer is a fourth broker.
type newcomer struct {
	address, dir string
	// join does all that an operator has to do.
	join func() error
}

// join starts a fourth agent, and leaves the rest to the balancer. Each round has a new cluster.
func (s *series) join(ctx context.Context) error {
	return s.repeat(func(int) error {
		return withWeir(ctx, 4, 1, func(b *brokers) error {
			n := b.weir.Workers()[0]
			return s.grow(ctx, b, "join", newcomer{n.Kafka, n.Data(), func() error { return n.Start(ctx) }})
		})
	})
}

// grow adds a broker while the links are capped, and the clients use about a quarter of them.
func (s *series) grow(ctx context.Context, b *brokers, topic string, n newcomer) error {
	mark := "a stored record of " + topic
	err := b.withTraffic(ctx, topic, 1, func(t *traffic) error {
		later := t.value
		t.value = valueOf(mark)
		if err := t.transfer(storedBytes); err != nil {
			return err
		}
		t.value = later
		return b.withCaps(func() error {
			return t.during(30*time.Millisecond, linkRate, func() error { return s.awaitShare(t.ctx, b, topic, n) })
		})
	})
	if err != nil {
		return err
	}
	copied, err := countInFiles(n.dir, []byte(mark))
	s.report("stored records copied to the new broker", float64(copied)*recordSize/1e6, "MB")
	return err
}

// awaitShare waits until the new broker leads what remains if each of the others is at most a tenth above the mean.
func (s *series) awaitShare(ctx context.Context, b *brokers, topic string, n newcomer) error {
	const share = partitions - 3*(partitions*11/10/4)
	started := time.Now()
	if err := n.join(); err != nil {
		return err
	}
	var led int
	err := await(ctx, func() error {
		p, err := leaders.Find(ctx, b.control, topic)
		led = p.Led(n.address)
		if err == nil && led < share {
			return fmt.Errorf("the new broker leads only %d partitions", led)
		}
		return err
	})
	s.report("time until the new broker carries its share", time.Since(started).Seconds(), "s")
	s.report("partitions that it then leads", float64(led), fmt.Sprint("of ", partitions))
	return err
}

// countInFiles counts a text in all files below a directory, whose owner may delete some meanwhile.
func countInFiles(dir string, text []byte) (n int, err error) {
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		// Kafka's index files are sparse, with 10 MB each.
		if err == nil && e.Type().IsRegular() && filepath.Ext(path) != ".index" && filepath.Ext(path) != ".timeindex" {
			var data []byte
			data, err = os.ReadFile(path)
			n += bytes.Count(data, text)
		}
		if path != dir && errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return n, err
}
