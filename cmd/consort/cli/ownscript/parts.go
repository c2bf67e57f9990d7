package ownscript

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/shellword"
)

// Parts describes how a script continues after its time limit. Without Patterns, it does not.
type Parts struct {
	Patterns []string // of the checkpoint files, as they were typed
	Most     int
	Limit    time.Duration // of each part
}

// checkParts refuses the kinds of job that cannot run in parts.
func (s *Script) checkParts() error {
	switch {
	case s.Parts.Patterns == nil:
		return nil
	case s.Account.InPlace != nil:
		return errors.New("--checkpoint cannot be used for a job that runs in place, because such a job starts only once; " +
			"its files stay in its directory, so submit it again to continue")
	case s.Batch != nil || s.Account.Slurm != nil:
		return errors.New("--checkpoint cannot be used with a job script, whose time limit and signals follow Slurm's rules; " +
			"replace the #SBATCH lines by options such as --cores and --duration")
	case s.Account.Results != "":
		return errors.New("--checkpoint cannot be used with -d SITE:PATH, because the server stores the files of each part")
	}
	return nil
}

// readCheckpoints sets Origin.Checkpoints.
func (s *Script) readCheckpoints(context.Context) error {
	for _, typed := range s.Parts.Patterns {
		p := s.relative(typed)
		isAboveHere := p != "." && project.IsAncestor(p)
		if typed == "" || isAboveHere || project.LevelsUp(p) > max(s.Origin.ProjectLevels, project.LevelsUp(typed)) {
			return fmt.Errorf("--checkpoint %s must name files that the script writes, relative to the working directory",
				shellword.Quote(typed))
		}
		if p == "." {
			p = "**"
		}
		p = s.Rows.forAnyRow(p)
		s.Origin.Checkpoints = append(s.Origin.Checkpoints, p)

		mayContinue := s.Sweep == "" && s.Origin.Results == s.Origin.Here && !s.IsRepeatable && project.IsSpecific(p)
		if levels := project.LevelsUp(p); mayContinue && levels > s.Origin.ProjectLevels {
			s.Origin.Named = append(s.Origin.Named, project.Up(levels))
		}
	}
	return nil
}

var markedColumns = lazyregexp.New(`\**\x00[*\x00]*`)

// forAnyRow replaces the placeholders of columns in a pattern by wildcards.
func (r *Rows) forAnyRow(pattern string) string {
	for _, c := range r.columns {
		name := "{" + c.name + "}"
		hasPaths := slices.ContainsFunc(c.cells, func(cell string) bool { return strings.Contains(cell, "/") })
		if hasPaths && strings.HasPrefix(pattern, name) {
			pattern = "**/" + pattern
		}
		pattern = strings.ReplaceAll(pattern, name, "\x00")
	}
	return markedColumns.ReplaceAllString(pattern, "*") // {a}{b} must not become **
}

var escapePattern = strings.NewReplacer("[", "[[]", "*", "[*]", "?", "[?]")

// checkpointTable returns the table [checkpoint], whose patterns match stored paths.
func (s *Script) checkpointTable() table {
	var patterns []string
	for _, p := range s.Origin.Checkpoints {
		patterns = append(patterns, project.Stored(escapePattern.Replace(s.Origin.Directory), p))
	}
	slices.Sort(patterns)

	return table{
		"files": slices.Compact(patterns), "parts": s.Parts.Most,
		"signal": "INT", "notice": inSeconds(definition.ScriptNotice(s.Parts.Limit)),
	}
}

func inSeconds(d time.Duration) string { return fmt.Sprint(int64(d.Seconds()), "s") }
