package attention

import (
	"fmt"
	"strings"

	"consort/coordinator/sites"
	"consort/shared/definition"
	"consort/shared/userapi"
)

// silentFaults are what agents get wrong without a message. docs/reference/older-versions.md has them all.
var silentFaults = []struct {
	from, correctedAt int // the first levels of agents with the fault, and without it
	text              string
}{
	{definition.LevelFirstRelease, definition.LevelSecondRelease, "results are missing symbolic links, " +
		"directories, and files whose names are not UTF-8"},
	{definition.LevelFirstRelease, definition.LevelSecondRelease, "a code receives a DataLink response instead of " +
		"the file that it points to"},
	{definition.LevelSecondRelease, definition.LevelThirdRelease,
		"packed jobs share scratch directories that are named after the batch job"},
	{definition.LevelSecondRelease, definition.LevelThirdRelease, "checkpoints lose the modification times and " +
		"permissions of files"},
	{definition.LevelSecondRelease, definition.LevelThirdRelease, "an input can take the path of an output"},
	{definition.LevelSecondRelease, definition.LevelThirdRelease,
		"a data file that changes during a job goes unnoticed"},
	{definition.LevelThirdRelease, definition.LevelFourthRelease,
		"files that a script saves above its working directory or in its home directory are deleted"},
}

// oldAgentLines returns the line of a site whose agent has silent faults. It is never urgent: the site works, and
// chooses when it upgrades.
func oldAgentLines(site string, status *sites.Status) []userapi.Attention {
	var faults []string
	for _, fault := range silentFaults {
		if fault.from <= status.Level && status.Level < fault.correctedAt {
			faults = append(faults, fault.text)
		}
	}
	if len(faults) == 0 {
		return nil
	}

	return []userapi.Attention{{
		Kind: kindSiteAgent, Urgency: userapi.Soon, Site: site,
		Link:   "/help/reference/older-versions#what-old-agents-get-wrong",
		Title:  fmt.Sprintf("site %s has an old agent, version %s", site, oneLine(status.Version)),
		Effect: "Jobs run there, but some can complete with a wrong result: " + strings.Join(faults, "; ") + ".",
		Action: "Upgrade the agent at the site. Its jobs continue meanwhile.",
	}}
}
