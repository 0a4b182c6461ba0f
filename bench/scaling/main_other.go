//go:build !linux

package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "scaling: network namespaces require Linux")
	os.Exit(1)
}
