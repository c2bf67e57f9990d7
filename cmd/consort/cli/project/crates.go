package project

// The endings of the default names of a crate, and of the directory with the results of its reproduction.
const (
	CrateEnding      = ".crate.zip"
	ReproducedEnding = "-reproduced"
)
