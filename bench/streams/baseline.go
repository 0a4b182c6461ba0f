//go:build unix

package main

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/internal/test/localcluster"
)

// Each broker of the case baseline receives the records in this many slices.
const baselineSlices = 10

// baseline compares the CPU time that two builds take for the same writes. Both brokers run at once and receive slices in
// turn, so that the load of the machine affects both alike.
func (r *rig) baseline() error {
	other := &rig{ctx: r.ctx, side: r.side, dir: filepath.Join(r.dir, "baseline"), stop: func() error { return nil }}
	err := errors.Join(r.start(), other.startWeir(localcluster.Options{Binary: baselineBinary, Streams: map[string]any{}}))
	for _, batchBytes := range []int32{16_384, 1_000_000} {
		if err == nil {
			err = r.compareWith(other, batchBytes)
		}
	}
	return errors.Join(err, other.stop())
}

func (r *rig) compareWith(other *rig, batchBytes int32) (err error) {
	topic := fmt.Sprint("topic", batchBytes)
	sides := [2]*rig{r, other}
	var clients [2]*kgo.Client
	for i, side := range sides {
		if clients[i], err = side.create(topic, 16, kgo.ProducerBatchMaxBytes(batchBytes)); err != nil {
			return err
		}
		defer clients[i].Close()
	}
	var total [2]float64
	var sum, squares float64
	for slice := range baselineSlices {
		var cpu [2]float64
		for _, i := range []int{slice % 2, 1 - slice%2} {
			if _, cpu[i], err = sides[i].timed(func() error {
				return r.produceRange(clients[i], slice*records/baselineSlices, records/baselineSlices)
			}); err != nil {
				return err
			}
			total[i] += cpu[i]
		}
		sum, squares = sum+cpu[0]-cpu[1], squares+(cpu[0]-cpu[1])*(cpu[0]-cpu[1])
	}
	what := fmt.Sprintf("batches of up to %d bytes: ", batchBytes)
	deviation := math.Sqrt((squares - sum*sum/baselineSlices) / (baselineSlices - 1))
	r.report(what+"broker CPU", total[0]/gigabytes(), "s/GB")
	r.report(what+"broker CPU of the baseline", total[1]/gigabytes(), "s/GB")
	r.report(what+"standard error of the difference", deviation*math.Sqrt(baselineSlices)/gigabytes(), "s/GB")
	return errors.Join(r.consume(topic), other.consume(topic))
}
