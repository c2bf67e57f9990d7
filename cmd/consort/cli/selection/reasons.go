package selection

import (
	"maps"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/shared/filelist"
)

// Reason says why a path is sent or left out.
type Reason int

// The reasons for sending a path.
const (
	InWorkingDir Reason = iota + 1 // or in a package that a step of a pipeline imports
	Parent                         // a directory above a named path, or an ignored one into which the script may write
	Created                        // a directory that exists only in the job

	Named
	With        // named by --with
	Matched     // named by a pattern in an argument
	OfRow       // only some rows get it
	OfStoredRow // the file of a row, which the stored sweep gives to all rows

	Tracked
	Produced
	Companion // the journal of a database, or the lock of a table
	Module
	Place // a directory among the extras
)

// The reasons for leaving a path out.
const (
	Excluded Reason = Place + 1 + iota // by --without
	Unneeded                           // nobody misses it in a job
	OwnRows
	NotInSweep // the stored sweep has no such file, or another version
	Refused    // by the server or a site
	Changing

	Ignored
	ExceptPackages // ignored, but packages are built from it; see ForMessages
	Untracked
	Hidden
	BadName
	Special
	Secret
	OfCommand
	Environment
	Home
	Snapshots
	Notebook
	InputsDir
	ResultsDir
	Log
	OtherRows
	MaybeProse
	Vanished
	PrivateModule
	Edited
	KeptBack
	SavedState
	TooMany
	TooLarge
)

// IsSent reports whether the job gets the path.
func (r Reason) IsSent() bool { return InWorkingDir <= r && r <= Place }

// IsNamed reports whether the command asks for the path, or for a directory above it.
func (r Reason) IsNamed() bool { return Named <= r && r <= OfStoredRow }

// IsExtra reports whether the path is sent although nobody has asked for it.
func (r Reason) IsExtra() bool { return Tracked <= r && r <= Place }

// Message returns the text that precedes the paths with this reason. It is empty if there is nothing to say.
func (r Reason) Message() string { return topics[r].Text }

const (
	because = "Not uploaded, because "
	addIt   = "; if the job needs it, add it with --with"
)

// omitted returns the topic of paths that few jobs miss. After a failure, Addable names them.
func omitted(text string) news.Topic {
	return news.Topic{Text: because + text, IsAside: true, IsOfUpload: true}
}

var topics = map[Reason]news.Topic{
	Ignored:    omitted("git ignores it" + addIt),
	Untracked:  omitted("it is above the working directory and not in git" + addIt),
	Hidden:     omitted("it is hidden" + addIt),
	Notebook:   omitted("a notebook changes whenever it is saved" + addIt),
	OtherRows:  news.Detail(because + "these are the results of another sweep; if the job needs them, add them with --with"),
	ResultsDir: news.Detail(because + "the results are saved there" + addIt),
	Log:        news.Detail(because + "a growing log file would count as a change to the sweep" + addIt),
	Home:       news.Detail(because + "a job's home directory can contain credentials" + addIt),
	Snapshots:  news.Detail(because + "it holds snapshots of a running job" + addIt),
	OfCommand:  news.Detail(because + "consort run itself reads or writes it; if the job needs it too, add it with --with"),

	ExceptPackages: news.Aside("Git ignores these directories, so only the packages of your dependency list are " +
		"uploaded from them"),

	Environment: news.Detail(because + "it is a local conda or virtual environment"),
	BadName:     {Text: because + "its name is not UTF-8, has control characters or is too long"},
	Special:     {Text: because + "it is a broken or circular symbolic link, a pipe or a device"},
	Secret:      {Text: because + "it contains your key or a token"},
	InputsDir:   {Text: because + "Consort puts the results of other jobs in this directory; move your files elsewhere"},
	Vanished:    {Text: because + "it was removed meanwhile, or cannot be read"},
	MaybeProse: {Text: because + "this word in the shell command may not be a path; if it is a directory that the job " +
		"needs, write a / after its name"},

	PrivateModule: news.Urgent(because + "git ignores this module or it is behind a symbolic link" + addIt),
	Edited: {
		Text:     because + "it has changed since a job produced it, and is not in git" + addIt,
		IsUrgent: true, IsHeld: true,
	},
	KeptBack: {
		Text:     because + "this script or a later step has produced it" + addIt,
		IsDetail: true, IsOfUpload: true,
	},
	SavedState: news.Urgent("The rows start without these files, which match --checkpoint; if one of them is an input, add " +
		"it with --with"),
	Changing: news.Urgent("Warning: left out, because another program is writing these files"),
	TooMany:  news.Urgent("Warning: not uploaded, because the job would have too many files"),
	TooLarge: news.Urgent("Warning: these parts of the project are large, so they are uploaded only with --yes"),
}

// toolSettings are hidden files for editors, linters and hosting services. No user expects a job to get them.
var toolSettings = []string{
	".editorconfig", ".clang-format", ".clang-tidy", ".flake8", ".pylintrc", ".pre-commit-config.yaml", ".mailmap",
	".readthedocs.yaml", ".readthedocs.yml", ".travis.yml", ".codecov.yml", ".zenodo.json", ".dockerignore", ".nojekyll",
}

// isOfCrate reports whether "consort crate" or "consort reproduce" has chosen the name of a path, or of its directory.
func isOfCrate(p string) bool {
	return strings.HasSuffix(p, project.CrateEnding) || strings.Contains(p+"/", project.ReproducedEnding+"/")
}

// Notes returns the messages about the list. isUsedHere selects the hidden files that do their work on this machine.
func (l *List) Notes(isUsedHere func(p string) bool) news.Notes {
	notes := maps.Clone(l.remarks)
	for p, why := range l.leftOut {
		switch {
		case why.Message() == "", l.sent[p].Reason.IsNamed(), filelist.IsHidden(p) && isUsedHere(p):
		case path.Base(p) == project.OptionsFile, topics[why].IsOfUpload && isOfCrate(p):
		case why == Hidden && slices.Contains(toolSettings, path.Base(p)):
		case why == TooMany || why == TooLarge:
			notes.Add(topics[why], group(p))
		default:
			notes.Add(topics[why], p)
		}
	}
	return notes
}

// Addable returns the paths that are left out by default, and that a failed job may have needed.
func (l *List) Addable(isUsedHere func(p string) bool) (paths []string) {
	for topic, named := range l.Notes(isUsedHere) {
		if topic.IsOfUpload {
			paths = append(paths, named...)
		}
	}
	slices.Sort(paths)
	return paths
}

// IdlePatterns returns the patterns of --without that match no file.
func (l *List) IdlePatterns() []string {
	idle := slices.Clone(l.Without)
	for p, why := range l.leftOut {
		if why == Excluded {
			idle = slices.DeleteFunc(idle, func(pattern string) bool { return l.Excludes([]string{pattern}, p) })
		}
	}
	return idle
}
