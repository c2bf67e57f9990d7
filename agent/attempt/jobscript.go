package attempt

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/shared/definition"
	"consort/shared/sbatch"
)

// scriptCommand returns a command that starts a script in its directory, and as its #SBATCH lines say. The shell reads
// none of the arguments.
func (a *Attempt) scriptCommand(shell string, d *definition.Definition, argv []string) []string {
	if d.Script == nil {
		return argv
	}
	start := "./" + filepath.Join(scriptNest(d.Script), d.Script.Directory) // a container has another path to it
	if d.OwnSite().InPlace != nil {
		start = a.startDir(d)
	}
	run := exportVariables(d.Script) + `exec "$@"`
	if b := d.JobScript(); b != nil {
		line := `consort_meta=${PWD%/*}/meta && cd "$1" && export SLURM_SUBMIT_DIR="$PWD" SLURM_JOB_NAME="$2" && shift 2 && ` +
			linkLog(b.Error, jobdir.Stderr, b, argv) + linkLog(b.Output, jobdir.Stdout, b, argv) + run
		if b.Output != "" && cmp.Or(b.Error, b.Output) == b.Output {
			line += " 2>&1"
		}
		return slices.Concat([]string{shell, "-c", line, "consort", start, b.JobName}, argv)
	}
	return slices.Concat([]string{shell, "-c", `cd "$1" && shift && ` + run, "consort", start}, argv)
}

// ownArguments completes the paths in the command of a script that is bound to this site.
func (a *Attempt) ownArguments(d *definition.Definition, argv []string) error {
	if d.OwnSite().Name == "" {
		return nil
	}
	for i := range argv {
		argv[i] = a.withHome(argv[i])
	}
	if d.OwnSite().InPlace != nil {
		return nil
	}
	for i, word := range argv {
		info, err := os.Stat(word)
		if !filepath.IsAbs(word) {
			info, err = os.Stat(filepath.Join(a.work(), d.Script.Directory, word))
		}
		if startsOthers.MatchString(filepath.Base(word)) || i > 0 && (err != nil || !info.Mode().IsRegular()) {
			continue
		}
		if err == nil && filepath.IsAbs(word) && info.Size() < maxSearchedInput {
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

// logName ends the name of a file in meta, with the path that the job has given to a log.
const logName = "-name"

// linkLog returns commands that make the file of --output or --error a link to a log, because scripts read it.
func linkLog(pattern, log string, b *definition.ScriptBatch, argv []string) string {
	if pattern == "" || sbatch.IsDevice(pattern) || log == jobdir.Stderr && pattern == b.Output {
		return ""
	}
	name, _ := sbatch.FileName(pattern, b.JobName, argv) // the client has checked it
	return fmt.Sprintf(`(n=%s l=$consort_meta/%s; mkdir -p -- "$(dirname -- "$n")" && rm -f -- "$n" && `+
		`ln -s -- "$l" "$n" && printf %%s "$n" >"$l%s") && `, name, log, logName)
}

// copyLogs replaces those links by files.
func (a *Attempt) copyLogs(d *definition.Definition) {
	if d.JobScript() == nil {
		return
	}
	for _, log := range []string{jobdir.Stdout, jobdir.Stderr} {
		name := string(a.Dir.ReadStart(log+logName, unix.PathMax))
		if name == "" {
			continue
		}
		dir, err := a.folderOfLog(d, name)
		if err == nil {
			err = errors.Join(a.copyLog(log, dir, filepath.Base(name)), dir.Close())
		}
		if err != nil {
			a.Notes.Add("the log could not be written to %.200q: %v", name, err)
		}
	}
}

func (a *Attempt) folderOfLog(d *definition.Definition, name string) (*os.Root, error) {
	if d.OwnSite().InPlace != nil && !filepath.IsAbs(name) {
		name = a.startDir(d) + "/" + name
	}
	if filepath.IsAbs(name) && d.OwnSite().Name != "" {
		return os.OpenRoot(filepath.Dir(name))
	}
	work, err := a.Dir.OpenFolder(a.work())
	if err != nil {
		return nil, err
	}
	defer work.Close()
	return work.OpenRoot(filepath.Join(d.Script.Directory, filepath.Dir(name)) + "/.") // a named pipe would block
}

func (a *Attempt) copyLog(log string, dir *os.Root, name string) error {
	if target, _ := dir.Readlink(name); target == "" { // the script has replaced or removed it
		return nil
	}
	from, _, err := a.Dir.Open(a.Dir.MetaFile(log))
	if err != nil {
		return err
	}
	defer from.Close()
	part := definition.ReservedDir + "-" + a.Lease.Job + ".log"
	_ = dir.Remove(part) // the next line reports what matters
	to, err := dir.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	if err := cmp.Or(err, to.Close()); err != nil {
		return errors.Join(err, dir.Remove(part))
	}
	return dir.Rename(part, name)
}
