package ownscript

import (
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path"

	"consort/cmd/consort/cli/project"
	"consort/shared/lazyregexp"
	"consort/shared/notebook"
	"consort/shared/script"
	"consort/shared/shellword"
)

// The program that executes a notebook travels in a variable. So it is signed and part of a crate, needs nothing of the
// agent, and is neither among the job's files nor in its command line.
const runnerVariable = script.RunnerVariable

//go:embed execute_notebook.py
var runner string

// startRunner keeps the working directory out of sys.path, where a file such as signal.py would break nbclient.
const startRunner = `import os, sys; sys.path = [p for p in sys.path if p]; exec(os.environ.pop("` + runnerVariable + `"))`

// notebookRunner returns the value of runnerVariable. A sweep keeps its own, so that an upgrade is no edit.
func (s *Script) notebookRunner() string {
	if s.Earlier != nil && s.IsEarlierOwn {
		if earlier, found := s.Earlier.Definition.Run.Environment[runnerVariable]; found {
			return earlier
		}
	}
	if !mayExit.MatchString(string(s.notebookCode)) {
		return escape(releasedRunner())
	}
	return escape(runner)
}

var (
	mayExit    = lazyregexp.New(`(?i)exit`)
	exitBlocks = lazyregexp.New(`(?s) *# begin sys\.exit.*?# end sys\.exit\n`)
)

// releasedRunner is for the notebooks that do not call sys.exit. They keep the digests by which --reuse and --key find
// their jobs.
func releasedRunner() string { return exitBlocks.ReplaceAllString(runner, "") }

// notPython matches a cell in another language, and the lines with shell commands or magics of IPython.
var notPython = lazyregexp.New(`\A\s*%%(bash|sh|script|html|latex|markdown|writefile|file)\b(?s:.*)|(?m:^[ \t]*[!%].*)`)

// readNotebook returns the words that come before the path of a notebook.
func (s *Script) readNotebook(typed string) ([]string, error) {
	if len(s.Words) > 1 {
		return nil, fmt.Errorf("a notebook takes no arguments, but %s is followed by %s; put options of consort run before "+
			"the notebook, and pass values with --env NAME=VALUE", typed, shellword.Join(s.Words[1:]))
	}
	data, err := os.ReadFile(s.local(s.main))
	if err != nil {
		return nil, err
	}

	n, err := notebook.Parse(data)
	switch {
	case errors.Is(err, notebook.ErrTooLarge):
		s.Notef("Warning: %s is too large to be searched for the modules that it imports; clear its outputs.", typed)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", typed, err)
	case n.Language() == "python":
		for _, cell := range n.Cells {
			if cell.Type == "code" {
				s.notebookCode = fmt.Appendln(s.notebookCode, notPython.ReplaceAllString(string(cell.Source), ""))
			}
		}
	}

	s.runsNotebook = true
	s.Origin.NotebookDir = path.Dir(s.main)
	return []string{project.Interpreters[".py"], "-c", startRunner}, nil
}
