// Package streams tests the stream storage of real agents with unmodified Kafka clients. Its tests need the build tag
// integration, and WEIR_KAFKA_CLIENTS and WEIR_POSTGRES as make integration sets them. WEIR_STREAM_KILLS is the number of
// times that TestKills kills the agent, and WEIR_BINARY replaces the command that the tests build.
package streams
