package cli

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

const defaultParts = 20

func (r *scriptRun) addPartFlags() {
	flags := r.cmd.Flags()
	flags.StringArrayVar(&r.asked.Parts.Patterns, "checkpoint", nil,
		"`pattern` of the files in which the script saves its state; the script is restarted after each time "+
			"limit, as long as these files change; repeatable")
	flags.IntVar(&r.asked.Parts.Most, "max-parts", defaultParts, "with --checkpoint: the maximum `number` of "+
		"parts (runs of the script)")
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
		return usageError(r.cmd, "--checkpoint cannot be added to an existing job")
	case parts.Most < 1 || parts.Most > definition.MaxScriptParts:
		return usageError(r.cmd, "--max-parts must be from 1 to %d", definition.MaxScriptParts)
	case parts.Limit < definition.ShortestScriptPart:
		return usageError(r.cmd, "with --checkpoint, --duration is the time limit of each part, and must be at "+
			"least %s",
			definition.ShortestScriptPart)
	}
	return nil
}

const rowsStartAfresh = "A row that runs again starts from the beginning. To continue a row, copy its checkpoint " +
	"files into the working directory, and run the script as a single job with that row's values."

// adviceAfterParts says how to go on after a script with checkpoints was aborted.
func adviceAfterParts(job *userapi.Job, origin *receive.Origin) string {
	text := "To continue from the checkpoint files, run the same command again."
	switch {
	case origin.Results != origin.Here:
		text = fmt.Sprintf("The same command would start from the beginning. To continue, copy the checkpoint "+
			"files from %s into the working directory, and add them with --with.", origin.Shown(origin.Results))
	case origin.IsRepeatable:
		text = "To continue, submit a new job, and add the checkpoint files with --with."
	}
	if lost := lostCheckpoints(job, origin); lost != nil {
		text = fmt.Sprintf("The same command may start from the beginning, because this was not delivered: %s. If the "+
			"script needs it to find its state, create it again before you submit a new job.", project.Some(lost))
		if origin.Results != origin.Here || origin.IsRepeatable {
			text += " Add it and the checkpoint files with --with."
		}
	}

	switch {
	case job.ReasonCode != siteapi.FailureRunLimit:
		return text
	case max(1, lastAttempt(job).Part) < job.MaxParts:
		return "Check that the script saves the files that --checkpoint names, or give each part more time with --duration.\n" + text
	}
	return text + " A higher --max-parts or --duration gives a job more time."
}

var quotedPath = lazyregexp.New(`"(?:[^"\\]|\\.)*"`)

// lostCheckpoints returns the paths that the next part would have found, and that a new job lacks: checkpoint files, and
// links to directories, such as ck/latest.
func lostCheckpoints(job *userapi.Job, origin *receive.Origin) (lost []string) {
	for _, note := range job.Notes {
		for _, p := range leftOutBy(note, origin) {
			if strings.HasPrefix(note, siteapi.LinkNotePrefix) || origin.Checkpoints.Cover(p) {
				lost = append(lost, p)
			}
		}
	}
	return lost
}

// leftOutBy returns the outputs that a note of a job names as not collected.
func leftOutBy(note string, origin *receive.Origin) (paths []string) {
	if !strings.HasPrefix(note, siteapi.LeftOutNotePrefix) {
		return nil
	}
	for _, quoted := range quotedPath.FindAllString(note, -1) {
		if stored, err := strconv.Unquote(quoted); err == nil {
			paths = append(paths, script.ResultPath(origin.Directory, stored))
		}
	}
	return paths
}

// doubtsOfParts returns the doubts about earlier parts, because the results build on the files of these parts.
func doubtsOfParts(job *userapi.Job) (warnings []string) {
	parts := map[string][]string{}
	for _, t := range job.Attempts {
		for _, note := range siteapi.JoinNotes(t.Notes, t.NoteCodes) {
			if t.Stopped != "" && note.Is(siteapi.NoteDoubt) && !slices.Contains(job.Notes, note.Text) {
				parts[note.Text] = append(parts[note.Text], fmt.Sprint("part ", t.Part))
			}
		}
	}

	for _, text := range slices.Sorted(maps.Keys(parts)) {
		warnings = append(warnings, project.Some(parts[text])+": "+text)
	}
	return warnings
}
