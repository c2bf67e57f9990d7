package project

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/sbatch"
	"consort/shared/script"
	"consort/shared/shellword"
	"consort/shared/siteapi"
)

// This file has the command that starts a script: its directory, its last variables and secrets, and the logs that its
// #SBATCH lines name.

// enterCommand returns workspace.Ready.Enter: a command that starts a script in its directory, and as its #SBATCH lines
// say. The shell reads none of the arguments.
func enterCommand(r *workspace.Described, start string) []string {
	shell, run := r.Permission.Setup.Shell(), r.Exports+`exec "$@"`
	b := r.Bundle.Definition.JobScript()
	if s := r.Bundle.Definition.Script; s.Stdin != "" {
		run += " <" + shellword.Quote(script.ResultPath(s.Directory, s.Stdin))
	}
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
func checkBatchLines(r *workspace.Described) error {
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

var startsOthers = lazyregexp.New(`^([a-z]{0,2}sh|env|nice|time|timeout|python[\d.]*|Rscript|julia|perl)$`)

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

// defineEntry defines a shell function that prints a path for PYTHONPATH. That list cannot escape a colon, so such a
// path is replaced by a link in the job's temporary directory.
const defineEntry = `consort_entry() { case $1 in ` +
	`*:*) d=$(mktemp -d) && ln -s "$1" "$d/entry" && printf %s "$d/entry";; *) printf %s "$1";; esac; } && `

// exportVariables returns shell commands, each followed by "&&", that set the last variables of a script. They run in
// the script's directory, after the site's modules and inside the container. So no command line has a secret.
func exportVariables(s *definition.Script) (commands string) {
	var entries []string
	for _, dir := range s.PythonPath {
		if path.IsAbs(dir) {
			entries = append(entries, shellword.Quote(dir))
		} else {
			entries = append(entries, `$(consort_entry "$PWD"`+shellword.Quote("/"+dir)+")")
		}
	}
	if entries != nil {
		commands = defineEntry + "PYTHONPATH=" + strings.Join(entries, ":") + `${PYTHONPATH:+:$PYTHONPATH} && export PYTHONPATH && `
	}

	if len(s.Secrets) > 0 {
		commands += `. "$CONSORT_SECRETS" && unset CONSORT_SECRETS && `
	}
	return commands
}

// checkSecrets refuses the secrets of a script unless they are exactly those that its owner has signed.
func checkSecrets(d *definition.Definition, scope script.Scope, sent []siteapi.Parameter) error {
	for parameter, variable := range d.Script.Secrets {
		isSigned := func(p siteapi.Parameter) bool {
			secret, ok := script.ParseSecret(p.Values)
			return ok && p.Name == parameter && secret.IsSigned(d.Key, scope, variable)
		}
		if !slices.ContainsFunc(sent, isSigned) {
			return job.Failf(definition.ClassDefinition, "the secret %s is not signed for this version of the script; %s",
				variable, script.SecretAdvice)
		}
	}
	if len(sent) != len(d.Script.Secrets) {
		return job.Failf(definition.ClassDefinition, "the job has secrets that the script's owner has not signed; "+
			"submit it again with consort run")
	}
	return nil
}

// secretsText returns the content of the file of secrets, or nil. The shell of exportVariables reads it.
func secretsText(s *definition.Script, values definition.Values) (text []byte) {
	for parameter, variable := range s.Secrets {
		given, _ := values.Get(parameter)
		if secret, ok := script.ParseSecret(given); ok {
			text = fmt.Appendf(text, "export %s=%s\n", variable, shellword.Quote(secret.Value))
		}
	}
	return text
}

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
func copyLogs(e *workspace.Ended, d *definition.Definition, folderOf func(name string) (*os.Root, error)) {
	if d.JobScript() == nil {
		return
	}
	for _, log := range []string{jobdir.Stdout, jobdir.Stderr} {
		name := string(e.Dir.ReadStart(log+logName, unix.PathMax))
		if name == "" {
			continue
		}
		dir, err := folderOf(name)
		if err == nil {
			err = errors.Join(copyLog(e, log, dir, filepath.Base(name)), dir.Close())
		}
		if err != nil {
			e.Notes.Add("the log could not be written to %.200q: %v", name, err)
		}
	}
}

func folderOfLog(e *workspace.Ended, d *definition.Definition, name string) (*os.Root, error) {
	if filepath.IsAbs(name) && d.OwnSite().Name != "" {
		return os.OpenRoot(filepath.Dir(name))
	}
	work, err := e.Dir.OpenFolder(e.Work())
	if err != nil {
		return nil, err
	}
	defer work.Close()
	return work.OpenRoot(filepath.Join(d.Script.Directory, filepath.Dir(name)) + "/.") // a named pipe would block
}

func copyLog(e *workspace.Ended, log string, dir *os.Root, name string) error {
	if target, _ := dir.Readlink(name); target == "" { // the script has replaced or removed it
		return nil
	}
	return writeLog(e, log, dir, name)
}

// writeLog replaces a file by a whole copy of a log.
func writeLog(e *workspace.Ended, log string, dir *os.Root, name string) error {
	from, _, err := e.Dir.Open(e.Dir.MetaFile(log))
	if err != nil {
		return err
	}
	defer from.Close()
	part := definition.ReservedDir + "-" + e.Lease.Job + ".log"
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
