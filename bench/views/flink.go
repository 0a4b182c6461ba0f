//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"

	"github.com/twmb/franz-go/pkg/kgo"
)

// flink measures Flink SQL on the topic that [rig.nexmark] reads. The CPU time includes the broker's, as it does there.
func (r *rig) flink(query string, events int64, options []string) error {
	s, client, err := r.startEventStream()
	if err != nil {
		return err
	}
	if err := r.produceEvents(client, events); err != nil {
		return err
	}
	if err := client.EndTransaction(r.ctx, kgo.TryCommit); err != nil {
		return err
	}
	args := []string{query, fmt.Sprint(events), "broker=" + s.kafka, fmt.Sprint("broker-pid=", s.pid)}
	cmd := exec.CommandContext(r.ctx, "bench/peers/flink/run", append(args, options...)...)
	cmd.Stderr = os.Stderr
	result, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("running %s on Flink: %w", query, err)
	}
	if err := json.Unmarshal(result, r); err != nil {
		return fmt.Errorf("the result of %s on Flink: %w", query, err)
	}
	return nil
}
