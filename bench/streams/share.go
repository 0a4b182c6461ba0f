//go:build unix

package main

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// share delivers one topic to three share groups in turn. The first warms up the broker.
func (r *rig) share() error {
	if err := r.start(); err != nil {
		return err
	}
	if _, _, err := r.fill("queue", 4); err != nil {
		return err
	}
	for round := range 3 {
		wall, cpu, err := r.drain(fmt.Sprint("group", round))
		if err != nil {
			return err
		} else if round > 0 {
			r.report("delivered and acknowledged", gigabytes()*1000/wall, "MB/s")
			r.report("broker CPU", cpu/gigabytes(), "s/GB")
		}
	}
	return nil
}

// drain accepts every record of the queue once. The measurement begins with the first delivery, after the member has joined.
func (r *rig) drain(group string) (wall, cpu float64, err error) {
	if err := r.beginAtEarliest(group); err != nil {
		return 0, 0, err
	}
	var unacknowledged atomic.Bool
	c, err := r.client(kgo.ShareGroup(group), kgo.ConsumeTopics("queue"), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		unacknowledged.CompareAndSwap(false, results.Error() != nil)
	}))
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	var n int
	var sum uint64
	poll := func() error {
		fetches := c.PollFetches(r.ctx)
		fetches.EachRecord(func(record *kgo.Record) {
			n++
			sum += binary.BigEndian.Uint64(record.Key)
		})
		c.MarkAcks(kgo.AckAccept)
		return fetches.Err()
	}
	if err := cmp.Or(poll(), r.syncInternal(c, "__share_group_state")); err != nil {
		return 0, 0, err
	}
	wall, cpu, err = r.timed(func() (err error) {
		for n < records && err == nil {
			err = poll()
		}
		return cmp.Or(err, c.FlushAcks(r.ctx))
	})
	if unacknowledged.Load() {
		err = errors.Join(err, errors.New("an acknowledgement has failed"))
	}
	return wall, cpu, cmp.Or(err, checkKeys(sum))
}

func (r *rig) beginAtEarliest(group string) error {
	c, err := r.client()
	if err != nil {
		return err
	}
	defer c.Close()
	resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}}).RequestWith(r.ctx, c)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}
