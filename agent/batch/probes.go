package batch

import _ "embed"

// Files in an attempt's directory with which the wrapper tests access times on the compute node, if they exist.
const (
	ReadProbe  = "probe-read"
	CopyProbe  = "probe-copy"
	ProbedFile = "probed"      // the wrapper's copy of CopyProbe
	ProbedType = "probed-type" // the type in statfs(2) that the directory has on the compute node, in hexadecimal
)

// ProbesScript defines the shell function use_probes, for the directory $dir.
//
//go:embed probes.sh
var ProbesScript string
