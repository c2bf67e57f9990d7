// Sourcevet makes the checks of "go vet" on the source of the packages and of all that they import. Unlike "go vet",
// it compiles nothing, so it is fast for a platform whose packages are not in Go's cache.
package main

import (
	"golang.org/x/tools/go/analysis/multichecker"
	"golang.org/x/tools/go/analysis/suite/vet"
)

func main() { multichecker.Main(vet.Suite...) }
