package project

import (
	"errors"
	"io/fs"
	"path"

	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/shared/definition"
	"consort/shared/script"
)

// saveStdout makes the whole standard output the file of definition.Script.Stdout. It must come after collectAbove.
func saveStdout(e *workspace.Ended, s *definition.Script) {
	log, size, err := e.Dir.Open(e.Dir.MetaFile(jobdir.Stdout))
	if errors.Is(err, fs.ErrNotExist) { // the script has not started
		return
	}
	if err == nil {
		log.Close()
		err = placeStdout(e, s.Stdout, size)
	}

	const problem = "the standard output is only in the log, and not in %.200q: %v"
	if errors.Is(err, errOwnFile) {
		e.Notes.Add(problem, script.ResultPath(s.Directory, s.Stdout), err)
	} else if err != nil {
		e.Lacks(problem, script.ResultPath(s.Directory, s.Stdout), err)
	}
}

var errOwnFile = errors.New("the script has written that file itself")

func placeStdout(e *workspace.Ended, stored string, size int64) error {
	work, err := e.Dir.OpenFolder(e.Work())
	if err != nil {
		return err
	}
	defer work.Close()

	if info, err := work.Lstat(stored); err == nil && info.Size() > 0 {
		if size == 0 || size == info.Size() { // nothing is lost, or this is the copy of an earlier call
			return nil
		}
		return errOwnFile
	}
	if err := work.MkdirAll(path.Dir(stored), 0o700); err != nil {
		return err
	}
	dir, err := work.OpenRoot(path.Dir(stored) + "/.") // a named pipe would block
	if err != nil {
		return err
	}
	defer dir.Close()
	return writeLog(e, jobdir.Stdout, dir, path.Base(stored))
}
