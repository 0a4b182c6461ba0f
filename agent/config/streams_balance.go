package config

import "time"

// StreamBalance configures the balancer, which runs on the leader.
type StreamBalance struct {
	Enabled   bool     `yaml:"enabled" about:"moves partitions between brokers by their load"`
	Threshold int      `yaml:"threshold" about:"percentage by which the load of a broker must exceed the mean before partitions move"`
	Delay     Duration `yaml:"delay" about:"how long a broker must stay above the threshold before partitions move"`
	Rest      Duration `yaml:"rest" about:"how long the balancer leaves a partition alone after it has moved"`
}

var defaultStreamBalance = StreamBalance{Enabled: true, Threshold: 25, Delay: Duration(30 * time.Second), Rest: Duration(10 * time.Minute)}

func (b *StreamBalance) check(wrong func(key, format string, args ...any)) {
	if !b.Enabled {
		return
	}
	if b.Threshold < 1 {
		wrong("streams.balance.threshold", "%d must be a percentage of at least 1", b.Threshold)
	}
	if b.Delay < Duration(time.Second) {
		wrong("streams.balance.delay", "%s must be at least 1s", b.Delay)
	}
	if b.Rest < Duration(time.Second) {
		wrong("streams.balance.rest", "%s must be at least 1s", b.Rest)
	}
}
