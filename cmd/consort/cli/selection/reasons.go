package selection

import (
	"maps"
	"slices"

	"consort/cmd/consort/cli/news"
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

	Elsewhere // in the project, but outside the working directory
	Admitted  // git ignores it, and the user has decided to send it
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

	Ignored
	Hidden
	Special
	Secret
	OfCommand
	Environment
	Home
	Snapshots
	Notebook
	InputsDir
	OwnOutput
	OtherRows
	MaybeProse
	Vanished
	PrivateModule
	Edited
	KeptBack
	SavedState
)

// IsSent reports whether the job gets the path.
func (r Reason) IsSent() bool { return InWorkingDir <= r && r <= Place }

// IsNamed reports whether the command asks for the path, or for a directory above it.
func (r Reason) IsNamed() bool { return Named <= r && r <= OfStoredRow }

// IsExtra reports whether the path is sent although nobody has asked for it.
func (r Reason) IsExtra() bool { return Elsewhere <= r && r <= Place }

// Message returns the text that precedes the paths with this reason. It is empty if there is nothing to say.
func (r Reason) Message() string { return topics[r].Text }

const (
	because = "Not uploaded, because "
	addIt   = "; if the job needs it, add it with --with"
)

var topics = map[Reason]news.Topic{
	Ignored:     news.Detail(because + "git ignores it"),
	Hidden:      news.Detail(because + "it is hidden"),
	Secret:      news.Detail(because + "it contains your key or a token"),
	OfCommand:   news.Detail(because + "consort run itself reads or writes it"),
	Environment: news.Detail(because + "it is a local conda or virtual environment"),
	Home:        news.Detail(because + "a job's home directory can contain credentials"),
	Snapshots:   news.Detail(because + "it holds snapshots of a running job"),
	Notebook:    news.Detail(because + "a notebook changes whenever it is saved"),
	OwnOutput:   news.Detail(because + "this command would write it again"),
	Vanished:    news.Detail(because + "it was removed meanwhile"),

	Special:   {Text: because + "it is a broken or circular symbolic link, a pipe or a device"},
	InputsDir: news.Urgent(because + "Consort puts the results of other jobs in this directory; move your files elsewhere"),
	MaybeProse: {Text: because + "this word in the shell command may not be a path; if it is a directory that the job " +
		"needs, write a / after its name"},
	OtherRows:     news.Urgent("Warning: the job does not get the rows in these directories that are named after URLs; if it reads them, add --with"),
	PrivateModule: news.Urgent(because + "git ignores this module or it is behind a symbolic link" + addIt),
	Edited:        news.Urgent(because + "git ignores it, and it has changed since a job produced it" + addIt),
	SavedState: news.Urgent("The rows start without these files, which match --checkpoint; if one of them is an input, add " +
		"it with --with"),
}

// Notes returns the messages about the list. Most of them are only for --dry-run.
func (l *List) Notes() news.Notes {
	notes := maps.Clone(l.remarks)
	for p, why := range l.leftOut {
		isSentAnyway := l.Has(p) && (l.sent[p].Reason.IsNamed() || !l.sent[p].Info.IsDir())
		if why.Message() != "" && !isSentAnyway {
			notes.Add(topics[why], p)
		}
	}
	return notes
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
