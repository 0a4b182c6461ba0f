package cdc

import (
	"errors"
	"io"
	"slices"
	"sync"
)

// Lane returns the next row of one connection, which is valid until the next call, or [io.EOF]. A nil value is NULL.
type Lane func() ([][]byte, error)

// A lane reads up to blocksAhead blocks ahead. A block ends with the row that makes it reach blockBytes. A much larger one is
// followed by empty blocks, which take up its share of the queue.
const (
	blockBytes  = 256 << 10
	blocksAhead = 32
	valueBytes  = 24 // the memory of a slice
)

type block struct {
	values [][]byte
	width  int
	err    error // follows the rows
}

// Merge reads several lanes concurrently. If ordered is set, the result has their rows one lane after the other. stop waits for the
// goroutines, so the caller must first interrupt the connections of unfinished lanes.
func Merge(lanes []Lane, ordered bool) (merged Lane, stop func()) {
	if len(lanes) == 1 {
		return lanes[0], func() {}
	}
	var work sync.WaitGroup
	var queues []chan block
	stopped := make(chan struct{})
	for _, lane := range lanes {
		queue := make(chan block, blocksAhead)
		queues = append(queues, queue)
		work.Go(func() { lane.readAhead(queue, stopped) })
	}
	var b block
	at := 0
	merged = func() ([][]byte, error) {
		for len(b.values) == 0 {
			switch {
			case errors.Is(b.err, io.EOF) && len(queues) > 1:
				queues = slices.Delete(queues, at, at+1)
			case b.err != nil:
				return nil, b.err
			case !ordered:
				at++
			}
			at %= len(queues)
			b = <-queues[at]
		}
		row := b.values[:b.width]
		b.values = b.values[b.width:]
		return row, nil
	}
	return merged, sync.OnceFunc(func() {
		close(stopped)
		work.Wait()
	})
}

func (l Lane) readAhead(queue chan<- block, stopped <-chan struct{}) {
	for b := (block{}); b.err == nil; {
		b = block{values: make([][]byte, 0, len(b.values))}
		data := make([]byte, 0, blockBytes)
		for len(data)+valueBytes*len(b.values) < blockBytes {
			var row [][]byte
			if row, b.err = l(); b.err != nil {
				break
			}
			b.width = len(row)
			for _, v := range row {
				if v != nil {
					data = append(data, v...)
					v = slices.Clip(data[len(data)-len(v):])
				}
				b.values = append(b.values, v)
			}
		}
		next := b
		for range max(len(data)/blockBytes, 1) {
			select {
			case queue <- next:
			case <-stopped:
				return
			}
			next = block{}
		}
	}
}
