package page

import (
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
)

// SigningCommand returns the command that signs the jobs of a script or a reproduction.
func SigningCommand(d *definition.Definition) string {
	if d.Reproduction != nil {
		return "consort reproduce"
	}
	return "consort run"
}

// WhyNotAgain returns why a page cannot repeat a job of a script or a reproduction, or "".
func WhyNotAgain(p auth.Principal, version *definitions.Published) string {
	switch d := version.Definition; {
	case !ids.IsScriptOf(d.Name, p.Owner()):
		return "Only its owner can run this script."
	case d.OwnSite().InPlace != nil:
		return "A job that runs in place is signed for one run, so this page cannot repeat it."
	case d.Script != nil && len(d.Script.Secrets) > 0:
		return "This script needs secrets, which this page cannot sign."
	case len(version.Record.Folder) == 0:
		return Sentence(state.ScriptExpired)
	}
	return ""
}
