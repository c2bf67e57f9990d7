package htcondor

import (
	"consort/agent/batch"
	"consort/shared/lazyregexp"
)

// submitHeld submits a job that never starts, and removes it. Its arguments select the schedd.
const submitHeld = `try() {
	id=$(condor_submit "$@" -terse -disable executable=/bin/true initialdir=/ hold=true should_transfer_files=no \
		-queue 1 -file /dev/null) || return
	condor_rm "$@" "${id%%.*}" || :
}
`

// WayOut tries the schedd of the node, and that of the agent.
var WayOut = batch.WayOut{
	Commands: []string{
		submitHeld + `try`,
		submitHeld + `try -addr "$found"`,
	},
	Lookup:    `head -n 1 "$(condor_config_val SCHEDD_ADDRESS_FILE)" || condor_status -schedd -af MyAddress | head -n 1`,
	Variables: []string{"CONDOR_CONFIG"},
	Refusal:   lazyregexp.New(`(?i)authenticat|authoriz|DENIED|address of local schedd`),
}
