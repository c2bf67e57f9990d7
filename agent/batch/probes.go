package batch

import _ "embed"

// Files in an attempt's directory with which the wrapper tests access times on the compute node, if they exist.
const (
	ReadProbe   = "probe-read"
	CopyProbe   = "probe-copy"
	UnreadProbe = "probe-unread"
	ProbedFile  = "probed"      // the wrapper's copy of CopyProbe
	ProbedType  = "probed-type" // the type in statfs(2) that the directory has on the compute node, in hexadecimal
)

// ProbesScript defines the shell function use_probes, for the directory $dir.
//
//go:embed probes.sh
var ProbesScript string

// WatcherFile is the name of the program in Program.WatcherDir.
const WatcherFile = "consort-watcher"

// WatcherScript defines the shell functions start_read_watcher and end_read_watcher, for $dir, $watcher_dir and $nodes.
//
//go:embed readwatch.sh
var WatcherScript string
