package pbs

import (
	"consort/agent/batch"
	"consort/shared/lazyregexp"
)

// WayOut tries a submit. PBS proves a user with the setuid program pbs_iff, or with munge.
var WayOut = batch.WayOut{
	Commands:  []string{`id=$(echo true | qsub -h -o /dev/null -j oe) && { qdel "$id" || :; }`},
	Variables: []string{"PBS_CONF_FILE", "PBS_SERVER", "PBS_DEFAULT"},
	Refusal:   lazyregexp.New(`(?i)pbs_iff|munge|authenticat|No Permission|Unauthorized|Invalid credential`),
}
