// Package ownscript is the part of "consort run" that needs no server. It turns a command and the current folder into
// the definition of a script. Package selection chooses its files.
//
// Paths are relative to the working directory, with "/", and can begin with "..". They mean the same at a site. A stored
// path is relative to the uploaded directory, which is the highest one that the command names; see project.go.
//
//   - arguments.go: the paths that arguments name; files.go: the call of package selection; list.go: the stored list
//   - hashes.go, gitchanges.go: how unchanged files stay unread; steps.go: what earlier jobs have made
//   - sources.go, commit.go: where the files come from; history.go: what is recorded about them
//   - onlynamed.go: a step of a pipeline; modules.go: the code that it loads
//   - program.go: how the script is started, and what is its code; definition.go: its definition
//   - ignored.go: the decisions on files that git ignores
//   - foreign.go: programs for other systems; lfs.go: Git LFS; language.go: scripts that need no Python
//   - parts.go: the option --checkpoint; streams.go: its standard input and output
//   - dependencies.go: which list it uses; lock.go: its lock; listreport.go: the messages; listpaths.go: lists are code
//   - listsecrets.go: keys and variables in lists
//   - variables.go, pythonpath.go, secrets.go: its environment; notebook.go: how a notebook is executed
//   - rows.go: what varies in a sweep; stored.go: whether it has changed; requests.go: what is signed for each row
//   - site.go: what it uses of a personal site; inplace.go: a job in a directory there
//   - header.go: the options of sbatch; ownslurm.go: at the user's Slurm; jobscript.go: elsewhere; array.go, export.go
//   - shell.go: whether a job script gets the environment of this shell; original.go: what "consort dev" hides
package ownscript

import (
	"context"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/cmd/consort/cli/selection"
	"consort/shared/definition"
	"consort/shared/sbatch"
	"consort/shared/script"
	"consort/shared/shellword"
	"consort/shared/userapi"
)

// Command is what a user has asked for.
type Command struct {
	*news.Reporter

	Dir                  string   // the current folder, as the shell calls it
	Words                []string // the script and its arguments
	With, Without, Fetch []string
	ProjectWithout       []string // those of Without that come from consort.toml, and need not match a file
	Ignored              Ignored
	Software             []string
	Packages             string // a file with their list, "current" or NoPackages; empty: it is looked for
	Image                string // a SIF file, in place of packages
	Results              string // a folder; empty: Dir, or the name of a sweep
	Key                  string // public
	Sweep                string // its name
	Rows                 Rows
	Parts                Parts
	Own                  []fs.FileInfo // files that belong to the command and not to the script, such as its log
	Secret               []fs.FileInfo // keys and tokens, which are never sent
	Account              *Account
	AllSites             []userapi.Site    // that the user may use
	Resources            map[string]string // by definition.ResourceKeys; #SBATCH lines add to them

	StdinFile, StdoutFile string // the absolute paths of the files that the shell has connected, or ""
	IsDetached            bool   // the command does not wait for the job

	Env         []string                         // each is NAME or NAME=VALUE
	SecretNames []string                         // of variables
	LookupEnv   func(name string) (string, bool) // nil: the user has no variables

	Sbatch         []sbatch.Option          // of the command line
	IsJobScript    bool                     // even without #SBATCH lines
	Text           []byte                   // of a script that is no file
	JobName        string                   // the default, for a command without a script
	SubmitDir      string                   // SITE:/path if the job runs in place by default
	Environ        []string                 // the user's variables, as NAME=VALUE
	SweepOfArray   func(id string) string   // for an array of this machine; otherwise ""
	LoginVariables func() map[string]string // of a new login on this machine; it and its result may be nil
	Shell          Shell                    // nil: no job gets the environment of this shell

	StateDir     string // has the client's records; empty: none are kept
	OnlyNamed    bool   // only the script, its modules and the named files are uploaded
	IsConfirmed  bool   // see selection.Request
	IsRepeatable bool   // the same command again must find the same job, so it gets no newer products

	// SkipsNotebooks is for a caller that may be a notebook, which Jupyter saves at any time. A kernel does not know its
	// file, so all notebooks are uploaded only by name, and are protected like code.
	SkipsNotebooks bool
}

// Script is a Command with its files.
type Script struct {
	Command
	Origin receive.Origin
	Folder script.Folder

	// Earlier is the stored version of the sweep that the command continues, or nil. A default that this version has
	// not used stays off, so that an upgrade of the client is no edit.
	Earlier *definition.Bundle
	// IsEarlierOwn means that this machine is known to have signed Earlier. Otherwise no content may be taken from that
	// definition, because it comes from the server, and the user would sign it.
	IsEarlierOwn bool
	// Outdated is set if the script has the folder of Earlier, although the project has changed since.
	Outdated *Changes

	SecretValues map[string]string // by the names of their variables

	// From its #SBATCH lines.
	Batch    *definition.ScriptBatch
	RunLimit int64 // seconds
	Label    string
	Array    *sbatch.Array
	After    []string // see setting.Values
	// For an array: whether its script fails unless Slurm knows the array, and the warnings for that case.
	NeedsSlurmArray   bool
	WithoutSlurmArray []string

	Switches map[string]bool // the options that are about the command sbatch, such as "wait"

	job            jobScript
	runsOnce       bool
	givenSite      definition.ScriptSite // before the #SBATCH lines are obeyed
	givenResources map[string]string     // likewise
	inPlace        definition.InPlace    // for a job or a sweep that is new
	receipt        *definition.Receipt

	main     string // its path; empty if the command is only a program of the site
	stdin    string // see Stdin
	argv     []string
	given    []string // what the arguments name in all rows
	platform string
	chained  []definition.Input
	source   map[string][]byte

	runsNotebook bool
	notebookCode []byte // the Python in its cells

	variables       map[string]string // of Env, as a definition has them
	pythonPath      []string          // the entries of the user's PYTHONPATH inside the project
	wholePythonPath []string          // with the paths of the site that Env adds
	namesPythonPath bool              // Env has it

	dependencies    dependencies
	image           history.Content
	listedVariables map[string]string // set by the file with the dependencies
	editablePaths   []string          // from which Python imports the project's own packages

	unfitPlace error // why the job can get only named files

	names    []selection.Name
	rowFiles []string
	isNamed  map[string]bool // the paths of both that are to be sent
	selected *selection.List
	files    *selection.List // that the job gets; a stored sweep can have fewer than are selected
	notes    news.Notes

	resolved map[string]string        // see withoutLinks
	realDirs map[string]realDir       // see withoutLinks
	received map[string]history.Input // by local path; set by Sources
	tooNew   []string                 // the stored sweep does not have these files
	aside    []string                 // see Continue
}

// Read finds and reads all files of a command.
func Read(ctx context.Context, c Command) (*Script, error) {
	here, err := filepath.EvalSymlinks(c.Dir)
	if err != nil {
		return nil, err
	}
	s := &Script{
		Command: c, isNamed: map[string]bool{}, notes: news.Notes{}, source: map[string][]byte{},
		Origin: receive.Origin{Here: here, Started: time.Now(), Fetch: c.Fetch, Sent: map[string]string{}, Code: map[string]bool{}},
	}
	s.resolved = map[string]string{}
	s.realDirs = map[string]realDir{}
	s.Origin.OnlyNamed = c.OnlyNamed
	s.Origin.SkipsNotebooks = c.SkipsNotebooks
	s.Origin.IsRepeatable = c.IsRepeatable
	s.Origin.Results = s.local(s.relative(c.Results))
	s.Origin.ProjectLevels = project.Around(here).Levels
	s.Origin.Hashes = hashindex.Open(c.StateDir, project.Of(here))
	defer s.Origin.Hashes.Save()

	err = runSteps(ctx, s.checkProject, s.openProducts, s.checkImage, s.readSiteColumns,
		s.readHeader, s.readOwnOptions, s.readPlace, s.readVariables, s.readArray, s.readExports)
	if err != nil {
		return nil, err
	}

	if s.Account.InPlace != nil {
		err = runSteps(ctx, s.readCommandInPlace, s.readWith, s.checkEdits, s.spool, s.bindJobScript,
			s.selectFiles, s.notePrivateEdits, s.readSecrets, s.findDependencies)
	} else {
		err = runSteps(ctx, s.checkOptions, s.findProgram, s.identifyMain, s.readWith, s.readArguments, s.readShellWords,
			s.bindOptions, s.spool, s.bindJobScript, s.nameRowFiles, s.readCheckpoints, s.readStreams, s.chooseDirectory,
			s.selectFiles, s.reportOutdated, s.readSecrets, s.findDependencies, s.warnOfKeys, s.checkPointers)
	}
	if err != nil {
		return nil, err
	}
	if err := s.checkParts(); err != nil {
		return nil, err
	}
	s.report()
	return s, nil
}

func runSteps(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Line returns the command as the user would type it.
func (s *Script) Line() string { return shellword.Join(s.Words) }

func (s *Script) dir() project.Dir {
	return project.Dir{Here: s.Origin.Here, Alias: s.Dir, Levels: s.Origin.ProjectLevels}
}

func (s *Script) relative(typed string) string { return s.dir().Relative(typed) }

func (s *Script) local(p string) string { return s.Origin.Local(p) }

func (s *Script) stored(p string) string { return s.Origin.Stored(p) }

func (s *Script) exists(p string) bool { return s.dir().Exists(p) }

func (s *Script) isFile(typed string) bool { return s.dir().IsFile(typed) }

func (s *Script) note(topic, p string) { s.notes.Add(news.Topic{Text: topic}, p) }

// detail is note for what only --dry-run shows.
func (s *Script) detail(topic, p string) { s.notes.Add(news.Detail(topic), p) }

func (s *Script) report() {
	maps.Copy(s.notes, s.files.Notes())
	s.SayAll(s.notes)
	for _, pattern := range s.files.IdlePatterns() {
		if !slices.Contains(s.ProjectWithout, pattern) {
			s.Notef("Warning: --without %s matches no file.", shellword.Quote(pattern))
		}
	}
}

func (s *Script) openProducts(context.Context) error {
	if err := s.Origin.Begin(s.StateDir, s.Line()); err != nil {
		s.Notef("Warning: %v", err)
	}
	return nil
}
