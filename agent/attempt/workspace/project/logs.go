package project

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/shared/definition"
	"consort/shared/sbatch"
)

// This file has the logs that a script with #SBATCH lines expects under their names, also where Slurm does not write them.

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
