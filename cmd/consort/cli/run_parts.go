package cli

import (
	"fmt"
	"slices"
	"time"

	"consort/shared/definition"
	"consort/shared/userapi"
)

const defaultParts = 20

func (r *scriptRun) addPartFlags() {
	flags := r.cmd.Flags()
	flags.StringArrayVar(&r.asked.Parts.Patterns, "checkpoint", nil,
		"continue after the time limit while files that match this `pattern` change; repeatable")
	flags.IntVar(&r.asked.Parts.Most, "max-parts", defaultParts, "with --checkpoint: the greatest `number` of parts")
}

// readPartFlags needs the job's settings.
func (r *scriptRun) readPartFlags() error {
	parts := &r.asked.Parts
	if parts.Patterns == nil {
		if r.cmd.Flags().Changed("max-parts") {
			return usageError(r.cmd, "--max-parts needs --checkpoint PATTERN")
		}
		return nil
	}

	parts.Limit = time.Hour
	if seconds := r.job.Settings.RunLimit; seconds != nil {
		parts.Limit = time.Duration(*seconds) * time.Second
	}

	switch {
	case r.attach != "":
		return usageError(r.cmd, "--checkpoint cannot be added to a job that exists")
	case parts.Most < 1 || parts.Most > definition.MaxScriptParts:
		return usageError(r.cmd, "--max-parts must be from 1 to %d", definition.MaxScriptParts)
	case parts.Limit < definition.ShortestScriptPart:
		return usageError(r.cmd, "with --checkpoint, --duration is the limit of each part, and must be at least %s",
			definition.ShortestScriptPart)
	}
	return nil
}

// refuseOlderForParts returns an error if the server or the agents are too old for --checkpoint.
func (r *scriptRun) refuseOlderForParts(answers *userapi.SiteAnswers, err error) error {
	switch {
	case r.asked.Parts.Patterns == nil:
		return nil
	case isTooNewForServer(err):
		return fmt.Errorf("--checkpoint needs an upgrade of the server, which has answered: %w", err)
	case err != nil || slices.ContainsFunc(answers.Sites, mayRun):
		return nil
	}

	if i := slices.IndexFunc(answers.Sites, needsNewerAgent); i >= 0 {
		return fmt.Errorf("--checkpoint needs an upgrade of the agent of %s, and no other site can run the job", answers.Sites[i].Site)
	}
	return nil
}
