// Package differential sends the same seeded scripts of requests to Weir and to a real Kafka broker, and compares the
// fields of the replies. A difference fails the test unless docs/reference/kafka-protocol.md lists it.
//
//	scripts/with kafka go test -tags integration ./streamlog/internal/differential
//
// WEIR_STREAM_SEEDS is the number of seeds of each script.
package differential
