// Package spark tests the lake connectors and the ORC reader against Apache Spark.
//
// One Spark session writes tables with the features that no Python library can write, and reads the tables that Weir has
// updated and altered. The command weir must read the same rows as Spark.
//
// The test needs the build tag integration. WEIR_SPARK is the directory in which scripts/spark/sql keeps its jars; make
// integration sets it. WEIR_BINARY replaces the command that the test builds.
package spark
