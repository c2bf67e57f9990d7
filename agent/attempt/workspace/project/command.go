package project

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/shared/definition"
)

// enterCommand returns workspace.Ready.Enter: a command that starts a script in its directory, and as its #SBATCH lines
// say. The shell reads none of the arguments.
func enterCommand(r *workspace.Ready, start string) []string {
	shell, run := r.Permission.Setup.Shell(), r.Exports+`exec "$@"`
	b := r.Bundle.Definition.JobScript()
	if b == nil {
		return []string{shell, "-c", `cd "$1" && shift && ` + run, "consort", start}
	}

	line := `consort_meta=${PWD%/*}/meta && cd "$1" && export SLURM_SUBMIT_DIR="$PWD" SLURM_JOB_NAME="$2" && shift 2 && ` +
		linkLog(b.Error, jobdir.Stderr, b, r.Argv) + linkLog(b.Output, jobdir.Stdout, b, r.Argv) + run
	if b.Output != "" && cmp.Or(b.Error, b.Output) == b.Output {
		line += " 2>&1"
	}
	return []string{shell, "-c", line, "consort", start, b.JobName}
}

// maxScript is the size in bytes up to which a file is searched for #SBATCH lines.
const maxScript = 1 << 20

// checkBatchLines refuses a command that starts a job script of the site, whose #SBATCH lines would be ignored.
func checkBatchLines(r *workspace.Ready) error {
	d := r.Bundle.Definition
	if own := d.OwnSite(); own.Name == "" || own.Spooled != "" {
		return nil
	}
	for i, word := range r.Argv {
		info, err := os.Stat(word)
		if !filepath.IsAbs(word) {
			info, err = os.Stat(filepath.Join(r.Work(), d.Script.Directory, word))
		}
		if startsOthers.MatchString(filepath.Base(word)) || i > 0 && (err != nil || !info.Mode().IsRegular()) {
			continue
		}
		if err == nil && filepath.IsAbs(word) && info.Size() < maxScript {
			if text, _ := os.ReadFile(word); bytes.Contains(append([]byte("\n"), text...), []byte("\n#SBATCH")) {
				return job.Failf(definition.ClassDefinition, "the #SBATCH lines in %s are ignored unless the script "+
					"runs in place; add --chdir, or use consort sbatch", word)
			}
		}
		break // that was the script
	}
	return nil
}

var startsOthers = regexp.MustCompile(`^([a-z]{0,2}sh|env|nice|time|timeout|python[\d.]*|Rscript|julia|perl)$`)

// spoolScript writes a job script that only the definition has, and puts its path into the command.
func spoolScript(j *job.Job, b *definition.Bundle, argv []string) error {
	name := b.Definition.OwnSite().Spooled
	if name == "" {
		return nil
	}
	i := slices.Index(argv, name)
	if i < 0 || b.File(name) == nil {
		return job.Failf(definition.ClassDefinition, "the job script %s is missing from the definition", name)
	}

	text, err := b.File(name).Bytes()
	if err != nil {
		return err
	}
	argv[i] = j.Dir.OwnFile("script/" + filepath.Base(name))
	_ = j.Dir.Remove(argv[i]) // of an earlier preparation; the next line reports what matters
	return job.PreparationFailure(j.Dir.WriteNew(argv[i], text, 0o700))
}
