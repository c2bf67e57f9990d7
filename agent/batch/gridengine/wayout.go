package gridengine

import (
	"consort/agent/batch"
	"consort/shared/lazyregexp"
)

// WayOut tries a submit. Grid Engine believes every process of a submit host, so the nodes must not be such hosts.
var WayOut = batch.WayOut{
	Commands:  []string{`id=$(qsub -terse -h -b y -o /dev/null -j y /bin/true) && { qdel "$id" || :; }`},
	Variables: []string{"SGE_ROOT", "SGE_CELL", "SGE_QMASTER_PORT"},
	Refusal:   lazyregexp.New(`(?i)no submit host|not a submit host|neither submit nor admin host|munge|certificate`),
}
