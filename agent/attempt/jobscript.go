package attempt

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/sbatch"
)

// scriptCommand returns a command that starts a script in its directory, and as its #SBATCH lines say. The shell reads
// none of the arguments.
func scriptCommand(shell string, d *definition.Definition, argv []string) []string {
	switch b := d.JobScript(); {
	case b != nil:
		line := `cd "./$1" && export SLURM_SUBMIT_DIR="$PWD" SLURM_JOB_NAME="$2" && shift 2 && exec "$@"`
		if b.Output != "" && cmp.Or(b.Error, b.Output) == b.Output {
			line += " 2>&1"
		}
		return slices.Concat([]string{shell, "-c", line, "consort", d.Script.Directory, b.JobName}, argv)
	case d.Script != nil && d.Script.Directory != "":
		return slices.Concat([]string{shell, "-c", `cd "./$1" && shift && exec "$@"`, "consort", d.Script.Directory}, argv)
	}
	return argv
}

// ownArguments completes the paths in the command of a script that is bound to this site.
func (a *Attempt) ownArguments(d *definition.Definition, argv []string) error {
	if d.OwnSite().Name == "" {
		return nil
	}
	for i := range argv {
		argv[i] = a.withHome(argv[i])
	}
	if info, err := os.Stat(argv[0]); err == nil && filepath.IsAbs(argv[0]) && info.Size() < maxSearchedInput {
		if text, _ := os.ReadFile(argv[0]); bytes.Contains(text, []byte("\n#SBATCH")) {
			return failf(definition.ClassDefinition, "%s has #SBATCH lines, which are read only from a file on your machine", argv[0])
		}
	}
	return nil
}

// copyLogs writes the files of --output and --error. During the job, the log is where its owner can follow it.
func (a *Attempt) copyLogs(d *definition.Definition) {
	b, facts := cmp.Or(d.JobScript(), new(definition.ScriptBatch)), a.facts()
	for pattern, log := range map[string]string{b.Error: stderrFile, b.Output: stdoutFile} {
		if pattern == "" || pattern == os.DevNull {
			continue
		}
		name, _ := sbatch.FileName(pattern, facts.BatchID, b.JobName, accountName(), facts.Node) // the client has checked it
		if err := a.copyLog(log, d, name); err != nil {
			a.notef("the log could not be written to %s: %v", name, err)
		}
	}
}

func (a *Attempt) copyLog(log string, d *definition.Definition, name string) error {
	from, _, err := a.dir.open(a.dir.metaFile(log))
	if err != nil {
		return err
	}
	defer from.Close()
	var to *os.File
	if filepath.IsAbs(name) && d.OwnSite().Name != "" {
		to, err = os.Create(name)
	} else {
		to, err = a.createInWork(filepath.Join(d.Script.Directory, name))
	}
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close())
}

func (a *Attempt) createInWork(name string) (*os.File, error) {
	work, err := jobfile.OpenFolder(string(a.dir), a.dir.work())
	if err != nil {
		return nil, err
	}
	defer work.Close()
	_, _ = work.MkdirAll(filepath.Dir(name), 0o777), work.Remove(name) // the next line reports what matters
	return work.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
}
