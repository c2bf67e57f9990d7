package oar

import (
	"consort/agent/batch"
	"consort/shared/lazyregexp"
)

// WayOut tries a submit. OAR's commands are setuid programs, which get no rights in the sandbox.
var WayOut = batch.WayOut{
	Commands: []string{
		`said=$(oarsub --hold true 2>&1) || { echo "$said"; exit 1; }; oardel "${said##*OAR_JOB_ID=}" || :`,
	},
	Refusal: lazyregexp.New(`(?i)not permitted|permission denied|setuid|setgid|oardo`),
}
