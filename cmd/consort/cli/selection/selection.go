// Package selection decides which files of a project a job receives. Select returns a List, which has the reason for
// each path and never changes. Paths are those of package project.
//
//   - reasons.go: the reasons and their messages; list.go: the List, and the lists that are derived from it
//   - walk.go: the project and the named paths; rules.go: what is left out everywhere
//   - git.go: what git ignores; ignored.go: the user's decisions on that; search.go: the paths that stay out
//   - produced.go: outputs of earlier jobs; largest.go: what makes a project large
//   - modules.go: the code that a script loads; checkpoints.go: saved state; hashes.go: the content
//   - packages.go: what the build of a Python package sees
//
// Extras are the paths that a job gets although they are neither named nor ordinary files of the working directory: the
// rest of the project, and ignored files. A stored sweep can lack them.
package selection

import (
	"context"
	"io/fs"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/shared/filelist"
)

// Request is what a command says about its files.
type Request struct {
	project.Dir
	Directory string // the stored path of the working directory
	Results   string // the absolute directory for the outputs

	Names      []Name   // in the order of the command, which begins with the script
	Rows       []string // the files of rows; other rows do not get them, unless they are also among Names
	Imported   []string // the code that the script loads
	PythonPath []string
	OutputDirs []string // the job gets these directories even if they do not exist here
	Without    []string // patterns

	Decisions history.Decisions
	Wanted    []string // those of their patterns that this command has asked for, and that must match
	// Decide returns all decisions after the user has answered, or nil if the files stay out for now.
	Decide func([]Undecided) (*history.Decisions, error)

	Script      string // may be empty
	Image       string // travels as a package
	Stdout      string // the file that gets the job's standard output; the shell has emptied it
	Sweep       string // its name
	Checkpoints project.Checkpoints

	Own    []fs.FileInfo // files that belong to the command and not to the script, such as its log
	Secret []fs.FileInfo // keys and tokens, which are never sent

	OnlyNamed      bool // the rest of the project is not searched
	SkipsNotebooks bool // notebooks are sent only by name
	IsConfirmed    bool // all files are sent if git cannot say which it ignores
	IsRepeatable   bool // the same command again must find the same job, so it gets no newer outputs

	Produced  history.Produced
	CommandID string // as in history.Grant
	Main      string // likewise

	Hashes *hashindex.Index // nil: no file is read; then Produced must be empty
	News   *news.Reporter   // for what must be said at once
}

// Name is a path in a command. It need not exist, because the script may write it. If the reason is one for leaving it
// out, the list only records that.
type Name struct {
	Path   string
	Reason Reason
}

// WorkingDir is the Name for the ordinary files of the working directory.
var WorkingDir = Name{".", InWorkingDir}

// walk builds a List. Nothing else writes to one.
type walk struct {
	*List
	ctx context.Context

	names       map[Name]bool          // Names and Rows
	visited     map[string]bool        // named paths
	ignored     map[string]ignoredPath // by the gitName of the absolute path
	pending     []*skippedPath
	inArguments []*skippedPath  // ignored, but matched by an argument
	patterns    map[string]bool // that ignore a path
	undecided   []Undecided
	suppliers   map[string]bool // see findSuppliers
	keptBack    map[string]bool // undecided patterns with outputs that the job does not get
	doubt       error           // git could not say what it ignores
	links       []string        // among the sent paths
}

func newWalk(ctx context.Context, r Request) *walk {
	list := &List{
		Request: r, sent: map[string]File{}, leftOut: map[string]Reason{}, remarks: news.Notes{},
		declined: map[string]bool{}, emptyMetadata: map[string]File{},
	}
	names := map[Name]bool{}
	for _, name := range r.Names {
		names[name] = true
	}
	for _, p := range r.Rows {
		names[Name{p, OfRow}] = true
	}
	return &walk{
		List: list, ctx: ctx, names: names,
		visited: map[string]bool{}, ignored: map[string]ignoredPath{}, patterns: map[string]bool{},
		suppliers: r.findSuppliers(), keptBack: map[string]bool{},
	}
}

// Select returns the files of a command.
func Select(ctx context.Context, r Request) (*List, error) {
	w := newWalk(ctx, r)
	steps := []func() error{
		w.addNames, w.addRows, w.addCheckpoints, w.addModules, w.addOutputDirs, w.addRestOfProject, w.addIgnored,
		w.checkGit, w.checkArguments, w.checkLinkedDirs, w.settleCheckpoints,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}

	if w.undecided != nil {
		decisions, err := r.Decide(w.undecided)
		if err != nil {
			return nil, err
		}
		if decisions != nil {
			r.Decisions = *decisions
			return Select(ctx, r)
		}
	}

	if err := w.checkWanted(); err != nil {
		return nil, err
	}
	if len(w.sent) > filelist.MaxFiles && len(w.files()) > filelist.MaxFiles && w.Rows == nil {
		return nil, w.errTooMany()
	}
	if err := w.hashFiles(); err != nil {
		return nil, err
	}
	w.checkLinks()
	w.warnOfKeptBack()
	return w.List, nil
}

// IsVariation reports whether the command is one of several independent runs, each with its own directory for results.
func (r *Request) IsVariation() bool { return r.Sweep != "" || r.Results != r.Here }
