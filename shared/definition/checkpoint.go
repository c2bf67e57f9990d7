package definition

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"consort/shared/config"
)

// CheckpointOutput is the output name of all files in the manifest of a checkpoint. No real output can have it.
const CheckpointOutput = ".checkpoint"

// MaxCheckpointFiles limits the files and listed folders of a checkpoint, because a lease names each.
const MaxCheckpointFiles = 1000

// CheckpointSignals are the signals that can ask a code to save its state.
var CheckpointSignals = []string{"USR1", "USR2", "TERM", "INT", "HUP", "XCPU"}

// Checkpoint says how a code saves its state, so that its job can run in several parts.
type Checkpoint struct {
	Files  []string        `toml:"files" json:"files"`         // files, folders and patterns in the working directory
	Signal string          `toml:"signal" json:"signal"`       // one of CheckpointSignals
	Notice config.Duration `toml:"notice" json:"notice"`       // from the signal to the end of the part
	Exit   int             `toml:"exit" json:"exit,omitempty"` // means "saved, not finished"; 0: a success can mean that

	Parts int `toml:"parts" json:"parts,omitempty"` // the greatest number; only for a script
}

// ShortestPart returns the least wall time in which a code works for as long as it may need to save. It is 0 for a code
// without checkpoints.
func (d *Definition) ShortestPart() time.Duration {
	if d.Checkpoint == nil {
		return 0
	}
	if d.Script != nil { // the number of its parts is limited, so each needs its whole time
		return d.Duration.Max.Std()
	}
	return 2 * d.Checkpoint.Notice.Std()
}

// LeastWallTime returns the wall time that a site must allow for a job with a run limit. shortestPart is the result of
// Definition.ShortestPart, in the same unit.
func LeastWallTime[T ~int64](runLimit, shortestPart T) T {
	if shortestPart > 0 {
		return min(runLimit, shortestPart)
	}
	return runLimit
}

// checkCheckpoint fills in the defaults of [checkpoint], and validates it.
func (l *lint) checkCheckpoint(d *Definition) {
	c := d.Checkpoint
	if c == nil {
		return
	}
	if d.Format < 2 {
		l.add("checkpoint", "needs format = 2")
	}
	l.checkCheckpointFiles(d)

	if c.Signal = strings.TrimPrefix(strings.ToUpper(c.Signal), "SIG"); c.Signal == "" {
		l.add("checkpoint.signal", "must be set to the signal that makes the code save its state and exit, such "+
			`as "USR1"`)
	} else {
		l.checkEnum("checkpoint.signal", c.Signal, CheckpointSignals)
	}

	if !l.where.Has("checkpoint.notice") {
		c.Notice = config.Duration(5 * time.Minute)
	}
	if notice := c.Notice.Std(); notice < time.Second || notice > 12*time.Hour || notice%time.Second != 0 {
		l.add("checkpoint.notice", "must be a whole number of seconds, from 1s to 12h")
	}

	l.checkScriptParts(d)

	switch exit := d.Run.Exit; {
	case !l.where.Has("checkpoint.exit"):
	case c.Exit < 1 || c.Exit > 125:
		l.add("checkpoint.exit", "must be from 1 to 125; leave it out if the code exits with 0 after saving its state")
	case slices.Contains(slices.Concat(exit.OK, exit.User, exit.Transient), c.Exit):
		l.add("checkpoint.exit", "exit code %d has another meaning in run.exit; choose a different code", c.Exit)
	}
}

func (l *lint) checkCheckpointFiles(d *Definition) {
	files := d.Checkpoint.Files
	if len(files) == 0 || len(files) > MaxCheckpointFiles {
		l.add("checkpoint.files", "must name 1 to %d files, folders or patterns in which the code saves its state",
			MaxCheckpointFiles)
		return
	}
	given := newMatcher(d, WorkFolder{})
	for i := range files {
		key := fmt.Sprintf("checkpoint.files[%d]", i)
		files[i] = strings.TrimSuffix(strings.TrimPrefix(files[i], "./"), "/")
		if problem := patternProblem(files[i]); problem != "" {
			l.add(key, "%s", problem)
		} else if d.Format >= 2 && given.skipGiven(candidate{path: files[i]}, new(Match)) {
			l.add(key, "%q cannot be a checkpoint file: it is one of the definition's files, or an input without "+
				"writable = true", clip(files[i]))
		}
	}
}

// MatchCheckpoint finds the files of the checkpoint in the working directory, by the rules of MatchOutputs. A file can
// be in several matches.
func (d *Definition) MatchCheckpoint(work WorkFolder) ([]Match, error) {
	saved := *d
	saved.Outputs = nil
	for _, pattern := range d.Checkpoint.Files {
		saved.Outputs = append(saved.Outputs,
			Output{Name: CheckpointOutput, File: pattern, Multiplicity: Multiplicity{0, Unbounded}})
	}
	return saved.MatchOutputs(work, Values{})
}

// CheckCheckpointPaths returns an error for a path that MatchCheckpoint cannot have found. So no checkpoint replaces a
// file of the code. endings is as in WorkFolder.
func (d *Definition) CheckCheckpointPaths(paths []string, endings map[string]string) error {
	given := newMatcher(d, WorkFolder{Endings: endings})
	for _, p := range paths {
		p = strings.TrimSuffix(p, "/")
		if d.Checkpoint == nil || !d.Checkpoint.Covers(p) || given.skipGiven(candidate{path: p}, new(Match)) {
			return fmt.Errorf("%q is not one of the definition's checkpoint files", clip(p))
		}
	}
	return nil
}

// Covers reports whether an entry of Files matches a path, or one of its folders.
func (c *Checkpoint) Covers(p string) bool {
	return slices.ContainsFunc(c.Files, func(entry string) bool { return covers(entry, p) })
}

// Unmatched returns the entries of Files of which a checkpoint with these paths has nothing.
func (c *Checkpoint) Unmatched(paths []string) []string {
	return slices.DeleteFunc(slices.Clone(c.Files), func(entry string) bool {
		return slices.ContainsFunc(paths, func(p string) bool { return covers(entry, p) })
	})
}

func covers(pattern, p string) bool {
	return matchesStart(strings.Split(pattern, "/"), strings.Split(strings.TrimSuffix(p, "/"), "/"))
}

// matchesStart reports whether the parts of a pattern match a path, or one of its folders.
func matchesStart(pattern, names []string) bool {
	if len(pattern) == 0 {
		return true
	}
	if pattern[0] == "**" {
		return matchesStart(pattern[1:], names) || len(names) > 0 && matchesStart(pattern, names[1:])
	}
	if len(names) == 0 {
		return false
	}
	matches, _ := path.Match(pattern[0], names[0])
	return (matches || pattern[0] == names[0]) && matchesStart(pattern[1:], names[1:])
}
