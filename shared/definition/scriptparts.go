package definition

import "time"

// Limits for a script with checkpoints.
const (
	MaxScriptParts     = 1000
	ShortestScriptPart = 3 * time.Second
)

// IsScriptInParts reports whether the definition is that of "consort run --checkpoint". Its run limit applies to each
// part, all files that a part has written go to the next one, and Checkpoint.Files only show the progress.
func (d *Definition) IsScriptInParts() bool { return d.Script != nil && d.Checkpoint != nil }

// ScriptNotice returns how long before the end of a part a script is interrupted.
func ScriptNotice(limit time.Duration) time.Duration {
	usual := min(max(limit/10, 10*time.Second), 5*time.Minute)
	return min(usual, limit/3).Truncate(time.Second)
}

func (l *lint) checkScriptParts(d *Definition) {
	c := d.Checkpoint
	if d.Script == nil {
		if l.where.Has("checkpoint.parts") {
			l.add("checkpoint.parts", "is only for scripts started with consort run")
		}
		return
	}

	if c.Parts < 1 || c.Parts > MaxScriptParts {
		l.add("checkpoint.parts", "must be from 1 to %d", MaxScriptParts)
	}
	if c.Signal != "INT" || c.Exit != 0 {
		l.add("checkpoint", `must have signal = "INT" and no exit code for a script`)
	}

	site := d.OwnSite()
	isJobScript := d.JobScript() != nil || site.Slurm != nil
	if isJobScript || site.InPlace != nil || site.Results != "" {
		l.add("checkpoint", "cannot be used with a job script, with a job that runs in place, or with results "+
			"kept at the site")
	}
}
